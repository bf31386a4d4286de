package e2e

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/test/cmdtest"
)

// checkScenario runs a scenario from the command line against the real engine. Every send must arrive.
func checkScenario(t *testing.T, name string, rounds int, flags ...string) {
	file, page := filepath.Join(t.TempDir(), "report.json"), filepath.Join(t.TempDir(), "report.html")
	args := append([]string{"bench", name, "--quick", "--rounds", "1", "--warmup", "50ms", "--duration", "1s",
		"--dir", t.TempDir(), "--output", file, "--html", page}, flags...)
	r := runProcess(t, nil, args...)
	if r.Status != exitOK {
		t.Fatalf("status %d\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
	found, err := readReport(file)
	if err != nil {
		t.Fatal(err)
	}
	if found.Scenario != name || found.Versions.Harepost == "" || len(found.Rounds) != rounds || !slices.Contains(found.Command, name) {
		t.Errorf("%d rounds, want %d, of %s", len(found.Rounds), rounds, found.Scenario)
	}
	for _, r := range found.Rounds {
		v := r.Values
		exact := v[report.Arrived] == v[report.Accepted] && v[report.Duplicates] == 0
		if name == "cluster" && r.System != report.Engine { // a busy machine may trigger an election
			exact = v[report.Arrived] >= v[report.Accepted]
		}
		if v[report.Accepted] == 0 || !exact || v[report.Lost] > 0 {
			t.Errorf("%s, %s: %v, first failure %q", r.System, r.Load, v, r.FirstFailure)
		}
		if _, heap := v[report.HeapBytes]; r.System == report.Engine && (!heap || v[report.SyncRate] == 0 || v[report.EntriesPerSync] == 0) {
			t.Errorf("%s: engine metrics are missing from %v", r.Load, v)
		}
	}
	if !strings.Contains(r.Stdout, "delivered/s") || strings.Count(r.Stderr, "\n") <= rounds {
		t.Errorf("the table or the progress is missing:\n%s%s", r.Stdout, r.Stderr)
	}
	if html, err := os.ReadFile(page); err != nil || !strings.Contains(string(html), "</html>") {
		t.Errorf("the page: %v, %.200s", err, html)
	}
	if r := runProcess(t, nil, "bench", "compare", file, file); r.Status != exitOK {
		t.Errorf("a report compared with itself: status %d\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
}

func TestBenchThroughputRuns(t *testing.T) {
	t.Parallel()
	checkScenario(t, "throughput", 2, "--connections", "8", "--accounts", "2", "--hosts", "2", "--payload", "uniform:100-1000", "--repeat", "0.2", "--systems", "engine,direct")
}

func TestReleaseCheckBenchScenariosRun(t *testing.T) {
	check := func(name string, rounds int, flags ...string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkScenario(t, name, rounds, flags...)
		})
	}
	check("throughput", 3, "--connections", "4", "--sign", "--idempotency-keys")
	check("messages", 3, "--connections", "4", "--applications", "10")
	check("messages", 2, "--connections", "4", "--applications", "10", "--batch", "10", "--systems", "engine")
	check("tracing", 2, "--connections", "4")
	check("hostile-scripts", 2, "--script", "index-of", "--rate", "50", "--healthy-scripts")
	check("batch", 6, "--batch", "10", "--connections", "2", "--single-connections", "4")
	check("latency", 4, "--rate", "100..300", "--poisson", "--saturation", "1000", "--shares", "20")
	check("cluster", 4, "--connections", "8", "--rate", "100", "--failovers", "1")
	check("cluster", 3, "--connections", "8", "--entry-bytes", "16KiB", "--in-flight", "1,8")
	check("payload", 2, "--sizes", "100,65536", "--connections", "4", "--systems", "engine")
}

func TestBenchRejectsInvalidFlags(t *testing.T) {
	t.Parallel()
	check := func(want string, args ...string) {
		t.Helper()
		r := runProcess(t, nil, append([]string{"bench"}, args...)...)
		if r.Status == exitOK || !strings.Contains(r.Stderr, want) {
			t.Errorf("%q: status %d, %q; want an error with %q", args, r.Status, r.Stderr, want)
		}
	}
	check("payload sizes", "throughput", "--payload", "huge")
	check("rate", "latency", "--rate", "fast")
	for _, name := range []string{"throughput", "batch", "latency", "payload"} {
		check("--receiver-behaviour: ", name, "--receiver-behaviour", "delay=200")
	}
	check("is not a size", "cluster", "--entry-bytes", "big")
	check("--entry-bytes must be from 4096", "cluster", "--entry-bytes", "64KiB,1KiB")
	check("--in-flight must be from 1", "cluster", "--in-flight", "0")
	check("--aged-messages is 89, want at least 90", "messages", "--aged", "--aged-messages", "89")
	check("remove --systems", "messages", "--aged", "--systems", "log-only")
	check("separate experiments", "messages", "--inbox", "--polling")
	check("unknown system", "throughput", "--systems", "peer")
	check("API key", "throughput", "--url", cmdtest.RefusingURL())
	empty := filepath.Join(t.TempDir(), "empty.json")
	if err := os.WriteFile(empty, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	check("not a report", "compare", empty, empty)
}

func readReport(path string) (*report.Report, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return report.Read(bytes.NewReader(text))
}
