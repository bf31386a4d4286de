package customers

import (
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
)

// The survey of conditions calls laneOf for every endpoint.
func TestLaneOfAllocatesNothing(t *testing.T) {
	if n := testing.AllocsPerRun(10, func() { state.LaneOfEndpoint(1, fanout.ID{1}) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
