package dispatch

import (
	"strconv"
	"testing"

	"github.com/harepost/harepost/engine/internal/coretest"
)

func TestCustomersRefusedHostsDoNotFloodTheLog(t *testing.T) {
	var r Refusals
	var lines int64
	for i := range 4 * maxRefusedHosts {
		if r.due(1, refusedHost{strconv.Itoa(i), true}, coretest.Start) {
			lines++
		}
	}
	if lines != refusalLines.Burst {
		t.Errorf("%d lines, want %d", lines, refusalLines.Burst)
	}
	if !r.due(1, refusedHost{"company", false}, coretest.Start) || !r.due(2, refusedHost{"neighbour", true}, coretest.Start) {
		t.Error("the refusals of the company or of another account are not logged")
	}
}
