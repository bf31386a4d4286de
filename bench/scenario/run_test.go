package scenario

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// One send is lost and another arrives twice, so the totals alone would hide both.
func TestLossAndDuplicateAreCountedSeparately(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	o := smallThroughput(t, report.Engine)
	o.DrainWait = 5 * time.Second                      // it passes in full, because of the lost send
	o.EngineFlags = []string{"--drop=2", "--repeat=5"} // each of the 8 connections sends at least once
	var out bytes.Buffer
	o.JSON = true
	if err := bench.Run(t.Context(), o, &out); !errors.Is(err, bench.ErrLost) {
		t.Fatalf("Run returned %v, want ErrLost", err)
	}
	var found report.Report
	if err := json.Unmarshal(out.Bytes(), &found); err != nil {
		t.Fatal(err)
	}
	v := found.Rounds[0].Values
	if v[report.Lost] != 1 || v[report.Duplicates] != 1 || v[report.Unacknowledged] != 0 || v[report.Strangers] != 0 {
		t.Errorf("lost %g, duplicates %g, unacknowledged %g, strangers %g; want 1, 1, 0, 0",
			v[report.Lost], v[report.Duplicates], v[report.Unacknowledged], v[report.Strangers])
	}
	if v[report.Arrived] != v[report.Accepted]-1 {
		t.Errorf("%g sends arrived of %g accepted, want all but one", v[report.Arrived], v[report.Accepted])
	}
}

func TestKnownDelayIsReportedAsThatDelay(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	const reply, arrival = 100 * time.Millisecond, 200 * time.Millisecond
	o := smallThroughput(t, report.Engine)
	o.Duration = 3 * time.Second
	o.EngineFlags = []string{"--answer-delay=" + reply.String(), "--arrival-delay=" + arrival.String()}
	found, err := bench.Measure(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	r := found.Rounds[0]
	// A busy machine may add anything to most sends, so this checks the fastest tenth.
	check := func(name string, want time.Duration) {
		t.Helper()
		got := time.Duration(histogram.Quantile(r.Latencies[name], 10) * float64(time.Millisecond))
		if got < want-time.Millisecond || got > 2*want {
			t.Errorf("%s p10 is %s, want %s", name, got, want)
		}
	}
	check("answer", reply)
	check("arrival", arrival)
	// 8 connections, at most one send every 100 ms each, and one more that began in the warm-up.
	if rate := r.Values[report.AcceptedRate]; rate <= 0 || rate > 83 {
		t.Errorf("%.1f accepted/s, want about 80", rate)
	}
	if r.Values[report.Lost] != 0 {
		t.Errorf("%g lost: what arrives after the load is late, not lost", r.Values[report.Lost])
	}
}

// The forwarder runs twice as a real process, and its counts must be consistent.
func TestForwarderDeliversEverythingOnce(t *testing.T) {
	harnesstest.Long(t)
	o := smallThroughput(t, report.Forwarder, report.Forwarder)
	o.Hosts = 2
	o.ProfileDir = t.TempDir()
	var found *report.Report
	// On a busy machine a profile may have no sample of a short round.
	for d := time.Second; d < 20*time.Second && (found == nil || len(found.Findings) == 0); d *= 4 {
		o.Duration = d
		var err error
		if found, err = bench.Measure(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	if len(found.Rounds) != 2 {
		t.Fatalf("%d rounds, want one of each", len(found.Rounds))
	}
	for _, r := range found.Rounds {
		v := r.Values
		if v[report.Accepted] == 0 || v[report.Arrived] != v[report.Accepted] || v[report.Lost]+v[report.Duplicates]+v[report.Strangers]+v[report.Failed] > 0 {
			t.Errorf("%v, first failure %q", v, r.FirstFailure)
		}
		for _, name := range []string{report.DeliveredRate, report.CPU, report.PeakRSS, report.GeneratorCPU} {
			if v[name] <= 0 {
				t.Errorf("%s is %g", name, v[name])
			}
		}
		if histogram.Quantile(r.Latencies["arrival"], 50) <= 0 || len(r.Timeline) == 0 {
			t.Errorf("no latencies or no timeline: %+v", r)
		}
		for _, sample := range r.Timeline {
			if _, ok := sample.Values[report.DeliveredRate]; !ok {
				t.Errorf("a sample has no rate: %+v", sample)
			}
		}
	}
	if c := found.Ceiling; c == nil || c.RequestsPerSecond <= 0 || c.CPUSecondsPerMillion <= 0 {
		t.Errorf("the generator's ceiling is %+v", c)
	}
	profile, err := os.Stat(filepath.Join(o.ProfileDir, "forwarder-c8.prof"))
	if err != nil || profile.Size() == 0 {
		t.Errorf("the forwarder's profile: %v, %v", profile, err)
	}
	checkStages(t, found)
	left, err := os.ReadDir(o.Dir)
	if err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// checkStages checks that the forwarder's stages add up to its CPU per delivery.
func checkStages(t *testing.T, found *report.Report) {
	t.Helper()
	var costs []float64
	for _, r := range found.Rounds {
		costs = append(costs, r.Values[report.CPU])
	}
	sum, other := 0.0, 0.0
	for _, f := range found.Findings {
		if strings.HasPrefix(f.Name, "forwarder CPU: ") && f.Unit == "µs" && !strings.HasSuffix(f.Name, ", in the kernel") {
			sum += f.Value
		}
		if f.Name == "forwarder CPU: other" {
			other = f.Value
		}
	}
	if want := bench.Median(costs); math.Abs(sum-want) > 0.1 || other > want/2 {
		t.Errorf("the stages sum up to %g µs, %g of it unknown; a delivery costs %g: %+v", sum, other, want, found.Findings)
	}
}

func TestStartErrorIncludesSystemOutput(t *testing.T) {
	harnesstest.Long(t)
	o := smallThroughput(t, report.Engine)
	o.EngineFlags = []string{"--no-such-flag"}
	_, err := bench.Measure(t.Context(), o)
	if err == nil || !strings.Contains(err.Error(), "no-such-flag") {
		t.Errorf("Measure returned %v, want the system's output", err)
	}
}

func TestCanceledMeasureEnds(t *testing.T) {
	harnesstest.Long(t)
	o := smallThroughput(t, report.Forwarder)
	o.Duration = time.Hour
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := bench.Measure(ctx, o); err == nil {
		t.Error("a cancelled measurement reports success")
	}
}

func TestCeilingIgnoresRateAndBatch(t *testing.T) {
	harnesstest.Long(t)
	r := inSession(t, smallOptions(t, report.Forwarder), func(s *bench.Session) error {
		return s.MeasureCeiling(t.Context(), load.Options{Connections: 4, Payload: load.FixedSize(300), Batch: 10, Rate: load.ConstantRate(5)})
	})
	if c := r.Ceiling; c == nil || c.RequestsPerSecond < 100 || c.CPUSecondsPerMillion <= 0 || c.Connections != 4 {
		t.Errorf("ceiling is %+v", c)
	}
}

func TestMeasureCreatesMissingDir(t *testing.T) {
	o := smallOptions(t)
	o.Dir = filepath.Join(o.Dir, "new", "nested")
	inSession(t, o, func(*bench.Session) error {
		_, err := os.Stat(o.Dir)
		return err
	})
}

func TestReportFilesAreCheckedFirstAndKeptWithoutResults(t *testing.T) {
	o := smallOptions(t)
	o.Output, o.HTML = filepath.Join(o.Dir, "old.json"), filepath.Join(o.Dir, "absent", "new.html")
	must.NoError(t, os.WriteFile(o.Output, []byte("earlier"), 0o600))
	errLoad := errors.New("the load has failed")
	run := func() error {
		return bench.Run(t.Context(), &funcScenario{o, func(*bench.Session) error { return errLoad }}, new(bytes.Buffer))
	}
	if err := run(); errors.Is(err, errLoad) || !strings.Contains(err.Error(), "--html") {
		t.Errorf("with a missing directory: %v", err)
	}
	o.HTML = filepath.Join(o.Dir, "new.html")
	must.Equal(t, "the load's error", errors.Is(run(), errLoad), true)
	text, _ := os.ReadFile(o.Output)
	files, _ := os.ReadDir(o.Dir)
	must.Equal(t, "the old report, and the number of files", []any{string(text), len(files)}, []any{"earlier", 1})
}

// The send without a response makes the counts equal while an accepted send is still under way.
func TestDrainWaitsForTheAcceptedSendsThemselves(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	o := smallThroughput(t, report.Engine)
	o.Rate, o.EngineFlags = load.ConstantRate(50), []string{"--hang-up=2", "--late=5"}
	r, err := bench.Measure(t.Context(), o)
	must.NoError(t, err)
	v := r.Rounds[0].Values
	must.Equal(t, "unacknowledged, lost, duplicates", []float64{v[report.Unacknowledged], v[report.Lost], v[report.Duplicates]}, []float64{1, 0, 0})
}

func TestFailingReceiverDoesNotExcuseALoss(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	o := smallThroughput(t, report.Engine) // it forgets a send whose attempt has failed
	o.Rate, o.ReceiverBehaviour, o.DrainWait = load.ConstantRate(50), "fail=0.5:503", time.Second
	must.Equal(t, "ErrLost", errors.Is(bench.Run(t.Context(), o, new(bytes.Buffer)), bench.ErrLost), true)
}
