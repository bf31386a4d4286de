package engine

import (
	"testing"
	"time"
)

func TestIDsAscendUnlessTheClockIsSetFarBack(t *testing.T) {
	var ids idSource
	now := time.Date(2026, 6, 10, 14, 22, 10, 0, time.UTC)
	last := ids.next(now)
	for _, back := range []time.Duration{0, time.Millisecond, idsAhead / 2} {
		id := ids.next(now.Add(-back))
		if id.Sequence() <= last.Sequence() {
			t.Errorf("%s back: %s follows %s", back, id, last)
		}
		last = id
	}
	if early := now.Add(-2 * idsAhead); !ids.next(early).Time().Equal(early) {
		t.Error("an id is ahead of a clock that was set far back")
	}
}
