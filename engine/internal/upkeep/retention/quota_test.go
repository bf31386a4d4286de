package retention

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/must"
)

func TestOrdinaryRatePassesAboveTheLimitWhileHistoryCanMakeSpace(t *testing.T) {
	for name, c := range map[string]struct {
		finished, pending   int
		percent             int64 // of the limit, which the data has
		ofSends, isAccepted bool
	}{
		"after a burst":             {finished: 120, percent: 115, isAccepted: true},
		"beside pending ones":       {finished: 60, pending: 60, percent: 115, isAccepted: true},
		"too few finished messages": {finished: 4, pending: 116, percent: 115},
		"too few finished sends":    {finished: 8, pending: 112, percent: 115, ofSends: true},
		"no history":                {pending: 120, percent: 115},
		"far beyond the limit":      {finished: 120, percent: 130},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			a, st := coretest.NewAccount(t, s.core), coretest.State(s.core)
			finished, pending := message, pendingMessage
			if c.ofSends {
				finished, pending = canceledSend, pendingSend
			}
			s.fill(a, finished, c.finished)
			s.fill(a, pending, c.pending)
			must.NoError(t, st.Flush())
			q := New(s.core, Periods{}).NewQuota(state.LastingBytes(st)*100/c.percent, 1<<30, time.Hour, nil)
			used, _ := q.Measure(st)
			_, err := q.Trim(t.Context(), st, used)
			must.NoError(t, err)
			q.admitAt(used) // the drop has freed no space yet
			q.Charge(int(q.max / 200))
			must.Equal(t, "an ordinary rate is accepted", !q.IsFull(), c.isAccepted)
			q.Charge(int(q.max / 100))
			must.Equal(t, "a burst is refused", q.IsFull(), true)
		})
	}
}
