package flagvalue

import (
	"testing"
	"time"
)

func TestDurationsHaveDaysAndWeeks(t *testing.T) {
	t.Parallel()
	f := func(text string, want time.Duration) {
		t.Helper()
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("%s: %s, %v, want %s", text, got, err, want)
		}
	}
	f("7d", 7*24*time.Hour)
	f("1d12h", 36*time.Hour)
	f("2w", 14*24*time.Hour)
	f("0.5d", 12*time.Hour)
	f("-1d", -24*time.Hour)
	f("1h30m", 90*time.Minute)
	for _, text := range []string{"", "7", "d", "7 days", "1.2.3d"} {
		if d, err := ParseDuration(text); err == nil {
			t.Errorf("%q: %s", text, d)
		}
	}
	var m Moment
	if err := m.UnmarshalText([]byte("7d")); err != nil || m.offset != 7*24*time.Hour {
		t.Errorf("--since 7d: %s, %v", m.offset, err)
	}
}
