package destinations

import (
	"testing"
	"time"
)

// growingMinutes returns the first and the last minute in which a late backlog counts as growing.
func growingMinutes(backlogAt func(minute int64) int64) (first, last int64) {
	var trend backlogTrend
	for minute := range int64(300) {
		trend.note(backlogAt(minute), true, time.Unix(1_800_000_000+60*minute, 0))
		if trend.keepsGrowing() {
			first, last = minNonZero(first, minute), minute
		}
	}
	return first, last
}

func TestImportStopsGrowingLongBeforeItHasDrained(t *testing.T) {
	if first, last := growingMinutes(func(m int64) int64 { return 40 + 9*min(m, 60) - m }); first != 3 || last > 60+45 {
		t.Errorf("an import of an hour grows from minute %d to %d", first, last)
	}
}

func TestDrainedBurstDoesNotHideLaterGrowth(t *testing.T) {
	if first, last := growingMinutes(func(m int64) int64 { return 1000 - 10*m + max(m-80, 0)/5*70 }); first < 80 || first > 130 || last != 299 {
		t.Errorf("batches from minute 80 on grow it from minute %d to %d", first, last)
	}
}

func TestJobInTwoBatchesAndALaterBurstAreNoGrowth(t *testing.T) {
	if first, last := growingMinutes(func(m int64) int64 { return 200 + 200*min(m/5, 1) + 200*min(m/120, 1) - m }); first != 0 {
		t.Errorf("the backlog grows from minute %d to %d", first, last)
	}
}
