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
	for _, text := range []string{"P1DT12H", "pt36h", "P1.5D", "PT2160M", "1d 12h", "1 day, 12 hours", "36H", "2160 min", " 36h\r"} {
		f(text, 36*time.Hour)
	}
	f("500 ms", 500*time.Millisecond)
	f("1.5µs", 1500)
	for _, text := range []string{"", "7", "d", "1.2.3d", "P", "P1M", "P1Y", "1M", "1 month", "1y", "1 2h"} {
		if d, err := ParseDuration(text); err == nil {
			t.Errorf("%q: %s", text, d)
		}
	}
	var m Moment
	if err := m.UnmarshalText([]byte("7d")); err != nil || m.offset != 7*24*time.Hour {
		t.Errorf("--since 7d: %s, %v", m.offset, err)
	}
}
