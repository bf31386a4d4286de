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
		if r.due(1, refusedHost{name: strconv.Itoa(i), restricted: true}, coretest.Start) {
			lines++
		}
	}
	if lines != refusalLines.Burst {
		t.Errorf("%d lines, want %d", lines, refusalLines.Burst)
	}
	if !r.due(1, refusedHost{name: "company"}, coretest.Start) || !r.due(2, refusedHost{name: "neighbour", restricted: true}, coretest.Start) {
		t.Error("the refusals of the company or of another account are not logged")
	}
	if !r.due(1, refusedHost{name: "0", restricted: true, byProxy: true}, coretest.Start) {
		t.Error("the guard's refusals keep the proxy's out of the log")
	}
}
