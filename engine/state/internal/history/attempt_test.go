package history

import (
	"testing"

	"github.com/harepost/harepost/engine/delivery"
)

// Release 0.2.0 refuses an attempt with the flag, and may read the state until protocol.Release0_3.
func TestRecordIsStoredOnlyFromViewsOn(t *testing.T) {
	made := firstAttempt(start, 308, nil)
	made.Timing.Resent, made.ResponseHeaders = true, []byte("Location: /\n")
	for _, mirrored := range []bool{false, true} {
		at := newAttempt(&Delivery{ID: delivery.ID{1}, Mirrored: mirrored}, testURL, &made)
		if flags := at.append(nil)[0] &^ attemptFailed; flags != flagIf(mirrored, attemptHasRecord|attemptHasDelivery) {
			t.Errorf("mirrored %t: the flags are %b", mirrored, flags)
		}
	}
}
