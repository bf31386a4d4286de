package flagvalue

import (
	"testing"
	"time"
)

func TestMomentParsesTimeOrDuration(t *testing.T) {
	now := time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	f := func(text string, ago, ahead time.Time) {
		t.Helper()
		var m Moment
		if err := m.UnmarshalText([]byte(text)); err != nil {
			t.Error(err)
		}
		if !m.Ago(now).Equal(ago) || !m.Ahead(now).Equal(ahead) {
			t.Errorf("%s: %s and %s, want %s and %s", text, m.Ago(now), m.Ahead(now), ago, ahead)
		}
	}
	at := time.Date(2026, 6, 10, 14, 30, 0, 0, time.UTC)
	f("2026-06-10T14:30:00Z", at, at)
	f("2026-06-10T16:30:00+02:00", at, at)
	f("2026-06-10 14:30:00+00", at, at)
	f("1781101800", at, at)
	f("PT90M", now.Add(-90*time.Minute), now.Add(90*time.Minute))
	f("90m", now.Add(-90*time.Minute), now.Add(90*time.Minute))
	local := time.Date(2026, 6, 10, 0, 0, 0, 0, time.Local)
	f("2026-06-10", local, local)
	if !(Moment{}).Ago(now).IsZero() {
		t.Error("an unset moment yields a time")
	}
	for _, wrong := range []string{"", "yesterday", "-1h", "0s", "2026-13-01", "06/10/2026", "2026-06-10 14:30:00 CST"} {
		if new(Moment).UnmarshalText([]byte(wrong)) == nil {
			t.Errorf("%q was accepted", wrong)
		}
	}
}
