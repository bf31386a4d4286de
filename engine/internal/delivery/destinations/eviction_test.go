package destinations

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/test/must"
)

// A fullAccount has as many flows as it may. The busy ones have used a part of their quota.
type fullAccount struct {
	*Service
	account     account.ID
	inspections int // how often the scheduler was asked
	added       int
}

func newFullAccount(t testing.TB, busy, idle int) *fullAccount {
	c := coretest.New(t)
	f := &fullAccount{account: coretest.NewAccount(t, c)}
	inspect := coretest.Inspect(c, scheduler.New(scheduler.Options{}))
	f.Service = New(c, func() *schedbridge.Inspector { f.inspections++; return inspect() }, noStats(c), busy+idle)
	for i := range busy + idle {
		set, _ := f.flowSetting(f.account, fmt.Sprint("old", i))
		set.Quota = lane.Quota{Limit: 10, Period: time.Hour}
		if i < busy {
			set.Used = lane.Usage{Period: 1, Since: c.Now().UnixMilli(), Attempts: 1}
		}
		coretest.Commit(t, c, command.AppendPutLane(nil, &set))
	}
	return f
}

// send checks the limits of a new flow as a single send does, and commits them.
func (f *fullAccount) send(t testing.TB) error {
	c := f.NewFlowChanges(f.account, f.core.Term())
	defer c.Close()
	f.added++
	if err := c.Add(&Flow{Key: fmt.Sprint("new", f.added), Rate: 1}); err != nil {
		return err
	}
	return c.Commit(t.Context())
}

// The clock stands still, so a search that has found few idle flows is not repeated.
func TestNewFlowsAtTheLimitShareOneSearch(t *testing.T) {
	const settings, sends = 1000, 100
	for idle, wantRefused := range map[int]int{0: sends, 3: sends - 3, settings: 0} {
		f, refused := newFullAccount(t, settings-idle, idle), 0
		for range sends {
			if err := f.send(t); errors.Is(err, core.ErrTooMany) {
				refused++
			} else {
				must.NoError(t, err)
			}
		}
		must.Equal(t, "the refusals and the settings", []int{refused, f.core.State().Directory().CountSettings(f.account)}, []int{wantRefused, settings})
		if f.inspections > 2*(settings+sends) {
			t.Errorf("with %d idle flows, %d sends have asked the scheduler %d times", idle, sends, f.inspections)
		}
	}
}

func TestFlowThatHasBecomeIdleMakesSpaceAfterARefusal(t *testing.T) {
	f := newFullAccount(t, 100, 0)
	must.Equal(t, "refused while all are in use", errors.Is(f.send(t), core.ErrTooMany), true)
	set, _ := f.flowSetting(f.account, "old7")
	set.Quota, set.Used, set.Rate = lane.Quota{}, lane.Usage{}, 1
	coretest.Commit(t, f.core, command.AppendPutLane(nil, &set))
	coretest.Advance(f.core, searchPause)
	must.NoError(t, f.send(t))
}

func TestFlowThatWasPausedAfterTheSearchIsKept(t *testing.T) {
	f := newFullAccount(t, 0, 2)
	must.NoError(t, f.send(t))
	for _, set := range f.core.State().Directory().Settings(f.account) {
		set.Paused = true
		coretest.Commit(t, f.core, command.AppendPutLane(nil, &set))
	}
	must.Equal(t, "refused", errors.Is(f.send(t), core.ErrTooMany), true)
}

// BenchmarkNewFlowAtTheLimit measures sends with new flows that arrive every millisecond.
func BenchmarkNewFlowAtTheLimit(b *testing.B) {
	for _, settings := range []int{1000, 10_000} {
		for name, busy := range map[string]int{"accepted": 0, "refused": settings} {
			b.Run(fmt.Sprint(name, "/settings=", settings), func(b *testing.B) {
				f := newFullAccount(b, busy, settings-busy)
				for b.Loop() {
					coretest.Advance(f.core, time.Millisecond)
					if err := f.send(b); (err != nil) != (busy > 0) {
						b.Fatalf("the send: %v", err)
					}
				}
			})
		}
	}
}
