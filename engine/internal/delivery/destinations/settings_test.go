package destinations

import (
	"errors"
	"testing"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/scheduler"
)

func TestPausedDestinationIsListedAndCountsAgainstLimit(t *testing.T) {
	c := coretest.New(t)
	s := New(c, coretest.Inspect(c, scheduler.New(scheduler.Options{})), noStats(c), 1)
	a := coretest.NewAccount(t, c)
	coretest.Accept(t, c, a, "x")
	pause := DestinationChange{Paused: new(true)}
	_, err := s.Change(t.Context(), a, DestinationRef{Host: coretest.Target.Host}, pause)
	if err != nil {
		t.Fatal(err)
	}
	list, _, err := s.List(a, DestinationQuery{State: PausedDestination, Limit: 10})
	if err != nil || len(list) != 1 || list[0].Name.Host() != coretest.Target.Host || list[0].Pending != 1 {
		t.Errorf("paused destinations: %+v, %v; want the target with 1 pending", list, err)
	}
	if _, err := s.Change(t.Context(), a, DestinationRef{FlowKey: "k"}, DestinationChange{Rate: new(1.0)}); !errors.Is(err, core.ErrTooMany) {
		t.Errorf("setting above the limit: %v, want ErrTooMany", err)
	}
	if _, err := s.Change(t.Context(), a, DestinationRef{FlowKey: "k"}, pause); err != nil {
		t.Errorf("pause above the limit: %v", err)
	}
}

func noStats(c *core.Core) *stats.Collector { return stats.New(c, nil, "", 0) }
