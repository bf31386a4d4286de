package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/test/harnesstest"
)

// The other build is a copy of this one.
func TestReleaseCheckBenchAgainstMeasuresBothBuilds(t *testing.T) {
	t.Parallel()
	dir, other := t.TempDir(), copyOfProgram(t)
	r, _ := runQuickScenario(t, "throughput", "--against", other, "--systems=engine", "--connections=8",
		"--warmup=100ms", "--duration=500ms", "--profile-dir", dir)
	rounds := wantRounds(t, r, 2)
	allArrived(t, rounds...)
	for i, system := range []string{report.Engine, report.Against} {
		if rounds[i].System != system {
			t.Errorf("round %d measured system %q, want %q", i, rounds[i].System, system)
		}
		for _, name := range []string{report.DeliveredRate, report.CPU, report.PeakRSS, report.SyncRate} {
			if rounds[i].Values[name] <= 0 {
				t.Errorf("%s of the %s is %g", name, system, rounds[i].Values[name])
			}
		}
		if profile, err := os.Stat(filepath.Join(dir, system+"-c8.prof")); err != nil || profile.Size() == 0 {
			t.Errorf("the profile of the %s: %v, %v", system, profile, err)
		}
	}
	if r.Against == nil || r.Against.Path != other || r.Against.Versions != r.Versions {
		t.Errorf("the other build is %+v, want %s with the versions %v", r.Against, other, r.Versions)
	}
	if !slices.ContainsFunc(r.Ratios(), func(ratio report.Ratio) bool {
		return ratio.System == report.Engine && ratio.Against == report.Against && ratio.Metric == report.DeliveredRate
	}) {
		t.Errorf("no ratio of the engine to the other build: %+v", r.Ratios())
	}
}

func TestBenchAgainstRejectsInvalidPrograms(t *testing.T) {
	harnesstest.Need(t, "go")
	t.Parallel()
	dir := t.TempDir()
	text, script := filepath.Join(dir, "text"), filepath.Join(dir, "script")
	for path, mode := range map[string]os.FileMode{text: 0o644, script: 0o755} {
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"), mode); err != nil {
			t.Fatal(err)
		}
	}
	goTool, err := exec.LookPath("go")
	if err != nil {
		t.Fatal(err)
	}
	check := func(path, want string) {
		t.Helper()
		r := runProcess(t, nil, "bench", "throughput", "--dir", dir, "--against", path)
		if r.Status != exitUsage || !strings.Contains(r.Stderr, path) || !strings.Contains(r.Stderr, want) {
			t.Errorf("--against %s: status %d, want %d and %q:\n%s", path, r.Status, exitUsage, want, r.Stderr)
		}
	}
	check(filepath.Join(dir, "missing"), "no such file")
	check(dir, "not an executable file")
	check(text, "not an executable file")
	check(script, "not a build of harepost")
	check(goTool, "not a build of harepost: it is built from cmd/go")
	check(harnesstest.Program(t), "the running program itself")
}

// copyOfProgram returns the path of a copy of harepost, which stands in for another build.
func copyOfProgram(t *testing.T) string {
	t.Helper()
	other := filepath.Join(t.TempDir(), "other")
	if text, err := exec.Command("cp", harnesstest.Program(t), other).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return other
}
