//go:build linux

package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/internal/torture"
	"github.com/harepost/harepost/test/randtest"
)

func TestMain(m *testing.M) { cmdtest.MainLong(m) }

const (
	// isolatedVariable holds the program's path in a test process started by runIsolated.
	isolatedVariable = "HAREPOST_TORTURE_INSIDE"
	// kindsVariable holds a comma-separated list of event kinds.
	kindsVariable = "HAREPOST_TORTURE_KINDS"
)

// intVariable returns the value of an environment variable, or a default if it is not set.
func intVariable(t *testing.T, name string, byDefault uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return byDefault
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s is %q, want a number", name, text)
	}
	return n
}

// Without HAREPOST_TORTURE_N it plays a few short events.
func TestClusterLosesNothing(t *testing.T) {
	t.Parallel()
	testLosesNothing(t, 3)
}

// A standalone server gives the same guarantees while it runs.
func TestOneNodeLosesNothing(t *testing.T) {
	t.Parallel()
	testLosesNothing(t, 1)
}

// The node needs a snapshot, since the others have dropped the log entries that it lacks.
// It and the sender are killed in each phase of the transfer.
func TestNodeCatchesUpFromSnapshot(t *testing.T) {
	t.Parallel()
	o := newOptions(t, harnesstest.Program(t), t.TempDir())
	o.Away = int(intVariable(t, "HAREPOST_TORTURE_AWAY", 3000))
	o.Rate, o.MaxOutage = 100, catchUpOutage
	if os.Getenv("HAREPOST_TORTURE_AWAY") == "" {
		o.MaxOutage, o.MaxSends = busyOutage, busySends
		o.ElectionTimeout = 3 * time.Second // a busy machine causes fewer elections
	}
	o.RecoveryTimeout = 2*time.Minute + time.Duration(o.Away)*2*time.Millisecond
	if len(o.Kinds) == 0 {
		o.Kinds = []torture.Kind{torture.CatchUp, torture.KillDuringCatchUp}
	}
	o.Events = len(o.Kinds)
	runAndCheck(t, o)
}

const (
	// busyOutage is Options.MaxOutage and MaxRetry for short runs, which share the machine with other
	// work. It only ends a run that is stuck; the campaigns assert the times.
	busyOutage = 5 * time.Minute
	// busySends is Options.MaxSends for short runs. With more, retries can keep a slow cluster from recovering.
	busySends = 64
	// catchUpOutage is Options.MaxOutage for `make cluster-catchup`.
	catchUpOutage = 30 * time.Second
)

// testLosesNothing runs in namespaces of its own if that is possible.
func testLosesNothing(t *testing.T, nodes int) {
	program := os.Getenv(isolatedVariable)
	isolated := program != ""
	if !isolated {
		program = harnesstest.Program(t)
		err := torture.CheckIsolation()
		if err == nil {
			runIsolated(t, program, nodes)
			return
		}
		harnesstest.LeaveOut(t, "events that cut networks or damage disks: %v", err)
	}
	o := newOptions(t, program, newDir(t, isolated))
	if earlier := os.Getenv("HAREPOST_TORTURE_OTHER"); earlier != "" {
		o.Program, o.Other = earlier, program // it may not open a cluster that this build has set up
	}
	o.Nodes, o.Isolated = nodes, isolated
	o.Rate = int(intVariable(t, "HAREPOST_TORTURE_RATE", 0))
	o.Events = int(intVariable(t, "HAREPOST_TORTURE_N", 0))
	if o.Events == 0 {
		var kinds []torture.Kind
		if kinds, o.Events = quickEvents(nodes); len(o.Kinds) == 0 {
			o.Kinds = kinds
		}
		o.MaxFault, o.Rate = 1500*time.Millisecond, 200
		o.MaxOutage, o.MaxRetry, o.MaxSends = busyOutage, busyOutage, busySends
	}
	runAndCheck(t, o)
}

// quickEvents returns short kinds of events, and how many of them to play.
func quickEvents(nodes int) (from []torture.Kind, events int) {
	if nodes == 1 {
		return []torture.Kind{torture.KillLeader, torture.FailingDisk}, 2
	}
	return []torture.Kind{
		torture.KillLeader, torture.PauseLeader, torture.UnplugLeader, torture.OneWay, torture.PartialCut, torture.KillAll, torture.Transfer,
	}, 4
}

// newOptions returns the options common to all runs, read from the environment.
func newOptions(t *testing.T, program, dir string) torture.Options {
	t.Helper()
	o := torture.Options{
		Program: program, Dir: dir, Seed: randtest.Seed(t),
		LogDir: os.Getenv("HAREPOST_TORTURE_LOGS"), Progress: t.Output(),
	}
	for name := range strings.SplitSeq(os.Getenv(kindsVariable), ",") {
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		if !torture.Kind(name).Exists() {
			t.Fatalf("%s: there is no kind %q", kindsVariable, name)
		}
		o.Kinds = append(o.Kinds, torture.Kind(name))
	}
	return o
}

// runAndCheck calls Run and fails the test for every violation.
func runAndCheck(t *testing.T, o torture.Options) *torture.Record {
	t.Helper()
	r, err := torture.Run(t.Context(), o)
	if r != nil {
		if err := errors.Join(r.Write(t.Output()), writeJSON(r)); err != nil {
			t.Error(err)
		}
		for _, text := range r.Broken {
			t.Error(text)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// writeJSON writes the record to the file that HAREPOST_TORTURE_JSON names.
func writeJSON(r *torture.Record) error {
	file := os.Getenv("HAREPOST_TORTURE_JSON")
	if file == "" {
		return nil
	}
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(text, '\n'), 0o644)
}

// newDir returns a directory for the nodes. In an isolated run it contains mounts until this
// process exits, so the parent process removes it.
func newDir(t *testing.T, isolated bool) string {
	if !isolated {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// runIsolated runs the calling test in a process with its own namespaces.
func runIsolated(t *testing.T, program string, nodes int) {
	t.Helper()
	_, events := quickEvents(nodes)
	limit := 2*busyOutage + time.Duration(intVariable(t, "HAREPOST_TORTURE_N", uint64(events)))*2*time.Minute
	ctx, cancel := context.WithTimeoutCause(t.Context(), limit, fmt.Errorf("the isolated test timed out after %s", limit))
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=0")
	cmd.Env = append(os.Environ(), isolatedVariable+"="+program, "TMPDIR="+t.TempDir())
	torture.Isolate(cmd)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Fatal(errors.Join(err, context.Cause(ctx)))
	}
}
