package retention

import (
	"errors"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

func TestDropExpiredKeepsRecentAndPendingDeliveries(t *testing.T) {
	const day = 24 * time.Hour
	c := coretest.New(t)
	s := New(c, Periods{Finished: day, Dead: day, Idempotency: day})
	a := coretest.NewAccount(t, c)
	finished, pending := coretest.Accept(t, c, a, "x"), coretest.Accept(t, c, a, "y")
	coretest.Commit(t, c, command.AppendControl(nil, &command.Control{
		Kind: job.Cancel, Account: a, At: c.Now().UnixMilli(), IDs: []delivery.ID{finished},
	}))
	for pass, want := range []error{nil, state.ErrNotFound} {
		coretest.Advance(c, day-time.Hour)
		s.DropExpired(t.Context(), coretest.State(c))
		if _, err := coretest.State(c).Find(a, finished); !errors.Is(err, want) {
			t.Errorf("pass %d: finished delivery: %v, want %v", pass, err, want)
		}
		if _, err := coretest.State(c).Find(a, pending); err != nil {
			t.Errorf("pass %d: pending delivery: %v", pass, err)
		}
	}
}
