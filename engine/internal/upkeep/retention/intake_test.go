package retention

import (
	"testing"
	"time"
)

func TestLastingRatePassesAboveHighWaterAndABurstDoesNot(t *testing.T) {
	const mib, limit = 1 << 20, 1000 << 20
	for name, tc := range map[string]struct {
		seconds int
		used    int64
		passes  bool
	}{
		"a rate of three minutes":  {180, 1150 * mib, true},
		"a burst of five seconds":  {5, 1150 * mib, false},
		"that rate at the ceiling": {180, 1245 * mib, false},
	} {
		q, now := Quota{max: limit}, time.Now()
		var usual int64
		for range tc.seconds {
			now = now.Add(time.Second)
			usual = q.intake.add(10*mib, now)
		}
		if space := q.allowedWithHistory(tc.used, usual) - tc.used; space >= 10*mib != tc.passes {
			t.Errorf("%s: %d bytes may be accepted in the next second", name, space)
		}
	}
}
