package timecheck

import (
	"errors"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/internal/clock"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/state"
)

const year = 365 * 24 * time.Hour

// afterLeap returns a Service whose state has n deliveries from a year ahead, in one lane.
func afterLeap(t *testing.T, n int) *Service {
	c := coretest.New(t)
	a := coretest.NewAccount(t, c)
	coretest.Advance(c, year)
	for range n {
		coretest.Accept(t, c, a, "x")
	}
	coretest.Advance(c, -year)
	return &Service{core: c}
}

// An earlier release leaves no record of its leaps.
func TestReplanMovesALongBacklogOfAnUnknownLeapOnce(t *testing.T) {
	const n = stepDeliveries + 10
	s := afterLeap(t, n)
	for _, want := range []int{n, 0} {
		if moved, err := s.replanAll(t.Context(), 1, clock.Leap{}); moved != want || err != nil {
			t.Fatalf("moved %d, want %d: %v", moved, want, err)
		}
	}
	err := coretest.State(s.core).Lanes(func(_ state.Lane, first state.Position) {
		if first.Due != coretest.Start.UnixMilli() {
			t.Errorf("the queue begins at %s", time.UnixMilli(first.Due))
		}
	})
	report, failure := coretest.State(s.core).Verify()
	if err := errors.Join(append(report.Findings, err, failure)...); err != nil {
		t.Error(err)
	}
}
