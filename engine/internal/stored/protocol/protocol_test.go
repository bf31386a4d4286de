package protocol

import "testing"

func TestEveryStampNamesItsRelease(t *testing.T) {
	for version := Release0_3; version <= Newest; version++ {
		if s := StampOf(version); s.Version != version || s.Release == "" || s.Check() != nil {
			t.Errorf("version %d has the stamp %+v: add it to releases", version, s)
		}
	}
}
