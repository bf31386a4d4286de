package scenario

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/test/harnesstest"
)

// policiesOf lists the scheduling policies that the threads of a process have.
func policiesOf(t *testing.T, pid int) (policies []uint32) {
	t.Helper()
	tasks, err := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, task := range tasks {
		thread, err := strconv.Atoi(task.Name())
		if err != nil {
			t.Fatal(err)
		}
		attr, err := unix.SchedGetAttr(thread, 0)
		if errors.Is(err, unix.ESRCH) {
			continue // the thread has exited
		}
		if err != nil {
			t.Fatal(err)
		}
		policies = append(policies, attr.Policy)
	}
	slices.Sort(policies)
	return slices.Compact(policies)
}

// The policies are checked under load, when all threads exist. The measured system must not inherit
// SCHED_BATCH from this process.
func TestOnlyGeneratorAndReceiverHaveBatchPolicy(t *testing.T) {
	harnesstest.Long(t)
	if got := system.SetLoadPolicy(); got != report.BatchPolicy {
		harnesstest.Missing(t, "run where SCHED_BATCH can be set: %s", got)
	}
	for _, system := range []string{report.Forwarder, report.Engine} {
		o := smallOptions(t, system)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		st, err := bench.NewTestbed(t.Context(), o, bench.TestbedOptions{System: system, Receiver: target.Options{Targets: 1}, Workers: 8})
		if err != nil {
			t.Fatal(err)
		}
		g, err := st.StartLoad(ctx, load.Options{Connections: 8, Payload: load.FixedSize(100), Warmup: 100 * time.Millisecond, Duration: time.Hour})
		if err != nil {
			t.Fatal(errors.Join(err, st.Close()))
		}
		if err := g.WaitWarm(); err != nil {
			t.Error(err)
		}
		check := func(name string, pid int, want uint32) {
			t.Helper()
			if got := policiesOf(t, pid); !slices.Equal(got, []uint32{want}) {
				t.Errorf("threads of the %s have the policies %d, want %d", name, got, want)
			}
		}
		check(child.RoleGenerator, g.Process.PID(), unix.SCHED_BATCH)
		check(child.RoleReceiver, st.Receiver.PID(), unix.SCHED_BATCH)
		check(system, st.System.PID, unix.SCHED_NORMAL)
		stop()
		if _, err := g.Wait(); err == nil {
			t.Error("the load ended by itself")
		}
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	}
}
