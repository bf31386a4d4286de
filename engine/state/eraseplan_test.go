package state

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/must"
)

func TestErasureOfANewApplicationScansNoOlderRows(t *testing.T) {
	w := newListWorld(t, 1)
	w.now = time.Now().Add(-10 * 24 * time.Hour)
	began := w.now
	for range eraseStepScan + 1 {
		w.message(1, 1, "a", delivery.DeadLetter, 0)
	}
	w.now = w.now.Add(72 * time.Hour)
	w.apply()
	_, err := w.PlanDropHistory(1, HistoryCutoffs{Before: w.now.UnixMilli()}, func(c *command.DropHistory) error {
		w.add(command.AppendDropHistory(nil, c))
		return nil
	})
	must.NoError(t, err)
	w.apply()
	steps := func(createdAt time.Time) (n int) {
		next := PlanErase(w.State, 1, fanout.IDOf(delivery.FirstID(createdAt)), delivery.ID{}, delivery.ID{})
		for more := true; more; n++ {
			_, more, err = next()
			must.NoError(t, err)
		}
		return n
	}
	must.Equal(t, "the steps for an old and a new application", []int{steps(began), steps(w.now)}, []int{3, 2})
}
