package destinations

import (
	"testing"

	"github.com/harepost/harepost/engine/lane"
)

// A send that repeats the current limits costs no command.
func TestOnlyAChangeOfAFlowIsACommand(t *testing.T) {
	for _, c := range []struct {
		flow    Flow
		setting lane.Setting
		changes bool
	}{
		{Flow{Rate: 5}, lane.Setting{}, true},
		{Flow{Rate: 5}, lane.Setting{Rate: 5, Parallelism: 2}, false},
		{Flow{Rate: 5, Parallelism: 3}, lane.Setting{Rate: 5, Parallelism: 2}, true},
		{Flow{Rate: 6, Parallelism: 3}, lane.Setting{Rate: 5, PinnedRate: true, Parallelism: 3}, false},
		{Flow{Rate: 6, Parallelism: 3}, lane.Setting{PinnedRate: true, PinnedParallelism: true}, false},
	} {
		if s := c.setting; c.flow.applyTo(&s) != c.changes {
			t.Errorf("%+v of %+v: changes %t, want %t", c.flow, c.setting, !c.changes, c.changes)
		}
	}
}
