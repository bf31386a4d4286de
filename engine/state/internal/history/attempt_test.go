package history

import "testing"

// Release 0.2.0 refuses an attempt with the flag, and may read the state until protocol.Views.
func TestResentIsStoredOnlyFromViewsOn(t *testing.T) {
	made := firstAttempt(start, 200, nil)
	made.Timing.Resent = true
	for _, mirrored := range []bool{false, true} {
		at := newAttempt(&Delivery{Mirrored: mirrored}, testURL, &made)
		if stored := at.append(nil)[0]&attemptResent != 0; stored != mirrored {
			t.Errorf("mirrored %t: the flag is %t", mirrored, stored)
		}
	}
}
