package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/internal/clock"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/test/must"
)

var errBroken = errors.New("broken")

// A node is a leader with a runner. It must be in a bubble.
type node struct {
	*Runner
	full  atomic.Bool
	ahead atomic.Int64 // of the system clock

	logMu sync.Mutex
	lines strings.Builder
}

type disk struct {
	core.Space
	short *atomic.Bool
}

func (d disk) IsShort() bool { return d.short.Load() }

func start(t *testing.T, tasks ...Task) *node {
	n := new(node)
	clk := clock.New(func() time.Time { return time.Now().Add(time.Duration(n.ahead.Load())) }, nil)
	n.Runner = New(core.New(nil, clk, slog.New(slog.NewTextHandler(n, nil)), nil))
	n.core.Space = disk{short: &n.full}
	n.core.SetTerm(1)
	n.Add(tasks...)
	n.Start()
	t.Cleanup(func() {
		n.core.Stop()
		n.Wait()
	})
	synctest.Wait()
	return n
}

func (n *node) Write(b []byte) (int, error) {
	n.logMu.Lock()
	defer n.logMu.Unlock()
	return n.lines.Write(b)
}

func (n *node) logged(text string) int {
	n.logMu.Lock()
	defer n.logMu.Unlock()
	return strings.Count(n.lines.String(), text)
}

func (n *node) setTerm(term uint64) {
	n.core.SetTerm(term)
	n.TermChanged()
	synctest.Wait()
}

func (n *node) metrics() string {
	var page strings.Builder
	n.WriteMetrics(&page)
	return page.String()
}

// causes returns the causes of the stalled tasks.
func (n *node) causes() (causes string) {
	b := condition.NewBoard(condition.Options{Now: n.core.Now})
	b.Register("tasks", condition.Node, n.Report)
	for _, c := range b.Local().Conditions {
		causes += c.Cause
	}
	return causes
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func failWith(err error) func(context.Context) error {
	return func(context.Context) error { return err }
}

func TestStepsRunWhenDueOrWokenWhileAnotherTaskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, wake := time.Now(), make(chan struct{})
		var at []time.Duration
		plan := []Next{Again, In(0), In(time.Hour), In(time.Second), Idle, Idle}
		n := start(t, Task{Name: "hangs", Every: time.Second, Step: Periodic(hang)},
			Task{Name: "works", Every: time.Minute, Wake: wake, Step: func(context.Context) (Next, error) {
				at = append(at, time.Since(began))
				return plan[len(at)-1], nil
			}})
		synctest.Sleep(10 * time.Minute)
		wake <- struct{}{}
		synctest.Sleep(90 * time.Second)
		must.Equal(t, "the steps", fmt.Sprint(at), "[1m0s 1m0s 1m0s 10m0s 10m1s 11m1s]")
		must.Equal(t, "the metric", n.metrics(), fmt.Sprintf("harepost_task_last_success_timestamp_seconds{task=\"works\"} %d\n", began.Add(at[5]).Unix()))
		must.Equal(t, "the condition", n.causes(), "The background task hangs has begun a step that has not returned.")
	})
}

func TestLeadersTaskRunsInEachTermAndOnlyThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var steps, ends atomic.Int32
		n := start(t, Task{Name: "hangs", Every: time.Second, Leader: true, Step: Periodic(hang)},
			Task{Name: "counts", Every: time.Hour, Leader: true, Step: Infallible(func() { steps.Add(1) }), EndTerm: func() { ends.Add(1) }})
		counts := func() string { return fmt.Sprint(steps.Load(), ends.Load()) }
		must.Equal(t, "steps and ends at the start", counts(), "1 0")
		n.setTerm(0)
		synctest.Sleep(5 * time.Hour)
		must.Equal(t, "as a follower", counts(), "1 1")
		must.Equal(t, "a follower's conditions and series", n.causes()+n.metrics(), "")
		n.setTerm(2)
		n.setTerm(3)
		must.Equal(t, "after two more terms", counts(), "3 2")
		n.core.Stop()
		n.Wait()
		must.Equal(t, "lines in the log", n.logged("\n"), 0)
	})
}

func TestFailingTaskIsLoggedOnceAndStalledAfterSeveralPeriods(t *testing.T) {
	for every, patience := range map[time.Duration]time.Duration{time.Second: time.Minute, 2 * time.Minute: 6 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			var mended atomic.Bool
			n := start(t, Task{Name: "work", Every: every, Leader: true, Step: Periodic(func(context.Context) error {
				if mended.Load() {
					return nil
				}
				return errors.Join(errBroken, errBroken)
			})})
			synctest.Sleep(patience - watchInterval)
			must.Equal(t, "early", n.causes(), "")
			synctest.Sleep(3 * watchInterval)
			must.Equal(t, "later", n.causes(), "The background task work keeps failing: broken; broken.")
			synctest.Sleep(time.Hour)
			mended.Store(true)
			synctest.Sleep(2 * every)
			must.Equal(t, "after a success", n.causes(), "")
			must.Equal(t, "failures, recoveries and lines", fmt.Sprint(n.logged("level=ERROR"), n.logged("works again"), n.logged("\n")), "1 1 2")
		})
	}
}

// A task that keeps failing or hangs is a condition. A task that advances, or waits on purpose, is not.
func TestOnlyTroubleStallsATask(t *testing.T) {
	var compacted atomic.Uint64
	advance := func(err error) func(context.Context) error {
		return func(ctx context.Context) error {
			return EachAccount(ctx, make([]account.ID, 20), func(account.ID) error {
				time.Sleep(30 * time.Second)
				return err
			})
		}
	}
	for name, c := range map[string]struct {
		step          func(context.Context) error
		progress      func() uint64
		full, stalled bool
	}{
		"long pass":                 {step: advance(nil)},
		"long pass that fails":      {step: advance(errBroken), stalled: true},
		"compaction":                {step: hang, progress: func() uint64 { return compacted.Add(1) }},
		"compaction that stands":    {step: hang, progress: func() uint64 { return 7 }, stalled: true},
		"wait on purpose":           {step: failWith(Waiting(errBroken))},
		"mixed cluster":             {step: failWith(&core.UpgradeError{Node: "n2"})},
		"data limit":                {step: failWith(core.ErrStorageFull)},
		"commit on a full disk":     {step: hang, full: true},
		"write on a full disk":      {step: failWith(syscall.ENOSPC), full: true},
		"no inodes":                 {step: failWith(syscall.ENOSPC), stalled: true},
		"other error, full disk":    {step: failWith(errBroken), full: true, stalled: true},
		"refusal in a lasting term": {step: failWith(core.ErrNotLeader), stalled: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := start(t, Task{Name: "work", Every: time.Second, Step: Periodic(c.step), Progress: c.progress})
				n.full.Store(c.full)
				synctest.Sleep(15 * time.Minute)
				must.Equal(t, "stalled", n.causes() != "", c.stalled)
				n.core.Stop()
				synctest.Sleep(time.Minute) // the clock of a bubble stops with its test
			})
		})
	}
}

func TestRefusalAtTheEndOfATermIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Task{Name: "work", Every: time.Second, Leader: true, Step: Periodic(failWith(core.ErrNotLeader))})
		synctest.Sleep(2 * time.Second)
		n.setTerm(0)
		synctest.Sleep(time.Hour)
		n.setTerm(2)
		must.Equal(t, "conditions", n.causes(), "")
		must.Equal(t, "lines in the log", n.logged("\n"), 0)
	})
}

func TestLeapOfTheClockAndPauseOfTheProcessStallNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, Task{Name: "work", Every: time.Second, Leader: true, Step: Periodic(hang)})
		n.ahead.Store(int64(24 * time.Hour))
		synctest.Sleep(2 * watchInterval)
		must.Equal(t, "after a leap", n.causes(), "")
	})
	synctest.Test(t, func(t *testing.T) {
		// The watch stands still in Progress, as it does in a paused process, while both clocks run.
		pause := sync.OnceFunc(func() { time.Sleep(time.Hour) })
		n := start(t, Task{Name: "work", Every: time.Second, Leader: true, Step: Periodic(hang), Progress: func() uint64 { pause(); return 0 }})
		synctest.Sleep(time.Hour + 3*watchInterval)
		must.Equal(t, "after a pause", n.causes(), "")
	})
}

func TestEachAccountContinuesAfterErrorsButNotAfterTheTerm(t *testing.T) {
	accounts, visited := []account.ID{1, 2, 3, 4, 5, 6}, 0
	err := EachAccount(t.Context(), accounts, func(account.ID) error { visited++; return errBroken })
	if visited != 6 || !errors.Is(err, errBroken) || strings.Count(err.Error(), "broken") != maxNamedErrors || !strings.Contains(err.Error(), accounts[0].String()) {
		t.Errorf("after %d accounts: %v", visited, err)
	}
	err = EachAccount(t.Context(), accounts, func(account.ID) error { visited++; return core.ErrNotLeader })
	if visited != 7 || err != core.ErrNotLeader {
		t.Errorf("after %d accounts: %v", visited-6, err)
	}
}

func TestRoundKeepsAnErrorUntilAWholeRoundHasNone(t *testing.T) {
	var r Round
	for i, want := range []error{nil, errBroken, errBroken, errBroken, errBroken, nil} {
		var err error
		if i == 1 {
			err = errBroken
		}
		must.Equal(t, fmt.Sprint("step ", i), r.Note(err, i%3 == 2), want)
	}
}
