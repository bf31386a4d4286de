package e2e

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/bench/scenario"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// An atSample receives a benchmark's progress, and acts at the nth sample of a round that has deliveries.
type atSample struct {
	round string
	n     int
	act   func()
}

func (a *atSample) Write(p []byte) (int, error) {
	if line := string(p); strings.Contains(line, a.round+",") && strings.Contains(line, "s left") && !strings.Contains(line, " 0 deliv") {
		if a.n--; a.n == 0 {
			a.act()
		}
	}
	return len(p), nil
}

// runDisturbed runs a scenario with the real program, and returns its report and its text.
func runDisturbed(ctx context.Context, t *testing.T, s bench.Scenario, at *atSample) (*report.Report, string, error) {
	t.Helper()
	o, program := s.Common(), harnesstest.Program(t)
	o.Quick, o.Dir, o.Warmup, o.Progress, o.Terminal = true, t.TempDir(), new(time.Duration(0)), at, true
	o.Engine, o.Child, o.Output = []string{program}, []string{program, "bench", "child"}, filepath.Join(o.Dir, "report.json")
	var text bytes.Buffer
	runErr := bench.Run(ctx, s, &text)
	r, err := readReport(o.Output)
	if err != nil || at.n > 0 {
		t.Fatalf("%v, %v; the disturbance has happened: %t", runErr, err, at.n <= 0)
	}
	return r, text.String(), runErr
}

func loadOfServer(t *testing.T, rounds int, flags ...string) (*serverProcess, *scenario.Throughput) {
	s := startServer(t, append(flags, "--dev", "--listen", harnesstest.Address(t))...)
	load := &scenario.Throughput{Connections: []int{4}}
	load.URL, load.Keys, load.Systems, load.Rounds, load.Duration = s.URL, []string{s.devKey()}, []string{report.Server}, rounds, 5*time.Second
	must.NoError(t, load.Rate.UnmarshalText([]byte("50")))
	return s, load
}

func TestBenchMeasuresARestartUnderLoad(t *testing.T) {
	t.Parallel()
	s, load := loadOfServer(t, 1)
	r, text, err := runDisturbed(t.Context(), t, load, &atSample{"round 1", 1, func() {
		s.Process.Kill()
		harnesstest.InjectDelay(2 * time.Second)
		s.launch()
	}})
	if v := r.Rounds[0].Values; !errors.Is(err, bench.ErrAway) || v[report.LongestPause] < 1000 || v[report.Failed] == 0 || v[report.Lost] > 0 {
		t.Errorf("%v, with %v", err, v)
	}
	wantBenchTexts(t, text, "nothing was accepted for", "every accepted send has arrived", "!INCOMPLETE")
}

func TestBenchReportsARunWhoseServerStaysAway(t *testing.T) {
	t.Parallel()
	s, load := loadOfServer(t, 3)
	load.AwayWait = 6 * time.Second // longer than a round
	r, text, err := runDisturbed(t.Context(), t, load, &atSample{"round 1", 1, s.Process.Kill})
	if err == nil || errors.Is(err, bench.ErrLost) || len(r.Rounds) != 1 || r.Rounds[0].Values[report.Accepted] == 0 {
		t.Errorf("%v, with %+v", err, r.Rounds)
	}
	wantBenchTexts(t, text, "INCOMPLETE", "has been away for 6s", "!LOST")
}

func TestBenchWarnsOfRefusalsAndAMissedRate(t *testing.T) {
	t.Parallel()
	_, load := loadOfServer(t, 1, "--rate-limit", "5")
	_, text, err := runDisturbed(t.Context(), t, load, &atSample{})
	must.NoError(t, err)
	wantBenchTexts(t, text, "of the sends were refused with 429", "sends a second that were asked for")
}

func TestBenchReportsAnInterruptedSoak(t *testing.T) {
	t.Parallel()
	soak := &scenario.Soak{Rate: 100, Hosts: 2}
	soak.Duration = 4 * time.Minute
	ctx, interrupt := context.WithCancel(t.Context())
	r, text, err := runDisturbed(ctx, t, soak, &atSample{"round 1", 4, interrupt})
	if round := r.Rounds[0]; !errors.Is(err, context.Canceled) || errors.Is(err, bench.ErrLost) || !round.Incomplete || round.Values[report.Failed] > 0 {
		t.Errorf("%v, with %v", err, round.Values)
	}
	wantBenchTexts(t, text, "soak (quick) (incomplete)", "it was interrupted", "RSS, growth an hour", "lost 0 ")
	var page strings.Builder
	must.NoError(t, r.WriteHTML(&page))
	wantBenchTexts(t, page.String(), "Line chart of arrival latency, max over time")
}

// A terminal sends the signal to the whole process group.
func TestBenchKeepsItsResultsAfterCtrlC(t *testing.T) {
	t.Parallel()
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "report.json")
	p, err := harness.Start(harness.Command{Group: true, Args: []string{harnesstest.Program(t), "bench", "throughput", "--quick",
		"--systems=engine", "--rate=50", "--connections=4", "--rounds=100", "--duration=1s", "--dir", dir, "--output", file}})
	must.NoError(t, err)
	defer p.Kill()
	must.NoError(t, harness.Poll(t.Context(), 300*time.Millisecond, func() (bool, error) {
		return strings.Contains(p.Stderr.String(), "round 1") || !p.Running(), nil
	}))
	must.NoError(t, syscall.Kill(-p.PID(), syscall.SIGINT))
	must.NoError(t, p.Wait(t.Context()))
	wantBenchTexts(t, p.Stdout.String()+p.Stderr.String(), "INCOMPLETE: it was interrupted", "sends accepted a second", "!LOST", "!last output")
	r, err := readReport(file)
	must.NoError(t, err)
	if left, _ := os.ReadDir(dir); p.ExitCode() != exitFailed || r.Incomplete == "" || r.Rounds[0].Incomplete || len(left) > 0 {
		t.Errorf("status %d; left are %v; the report is %+v", p.ExitCode(), left, r)
	}
}

func TestBenchModelsSlowAndFailingReceivers(t *testing.T) {
	t.Parallel()
	load := &scenario.Throughput{Connections: []int{16}}
	load.Rounds, load.Duration, load.Systems = 1, 5*time.Second, []string{report.Forwarder, report.Engine}
	load.EngineFlags, load.ReceiverBehaviour = []string{"--destination-concurrency=4"}, "delay=300ms,fail=0.3:400"
	r, text, err := runDisturbed(t.Context(), t, load, &atSample{})
	must.NoError(t, err)
	for _, round := range r.Rounds {
		v := round.Values
		if v[report.FailedAtReceiver] == 0 || v[report.FailedAtReceiver]+v[report.Arrived] != v[report.Accepted] || v[report.Lost] != 0 {
			t.Errorf("%s: %v", round.System, v)
		}
	}
	if accepted := r.Rounds[1].Values[report.Accepted]; accepted > 200 {
		t.Errorf("%g sends were accepted for a receiver that takes 13 a second", accepted)
	}
	wantBenchTexts(t, text, "--hosts", "!LOST")
}
