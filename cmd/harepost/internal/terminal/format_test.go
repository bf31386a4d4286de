package terminal

import (
	"testing"
	"time"

	"github.com/harepost/harepost/internal/phrase"
)

func TestDurationAndSizeFormatting(t *testing.T) {
	d := func(d time.Duration, want string) {
		t.Helper()
		if got := phrase.Duration(d); got != want {
			t.Errorf("%d: %q, want %q", d, got, want)
		}
	}
	d(0, "<1 ms")
	d(999*time.Microsecond, "<1 ms")
	d(time.Millisecond, "1 ms")
	d(999*time.Millisecond, "999 ms")
	d(1500*time.Millisecond, "1.5 s")
	d(90*time.Second, "1.5 min")
	d(13*time.Hour, "13.0 h")
	d(72*time.Hour, "3.0 days")
	b := func(n int64, want string) {
		t.Helper()
		if got := phrase.Bytes(n); got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
	b(0, "0 B")
	b(1023, "1023 B")
	b(1536, "1.5 KiB")
	b(64<<20, "64 MiB")
	b(3<<29, "1.5 GiB")
}

func TestCountTextSeparatesThousands(t *testing.T) {
	for n, want := range map[int64]string{0: "0", 999: "999", 1000: "1,000", 1234567: "1,234,567", -1000: "-1,000", -1: "-1"} {
		if got := phrase.Count(n); got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
}

func TestRelativeTimes(t *testing.T) {
	f := func(d time.Duration, want string) {
		t.Helper()
		if got := relativeText(d); got != want {
			t.Errorf("%s: %q, want %q", d, got, want)
		}
	}
	f(0, "now")
	f(-999*time.Millisecond, "now")
	f(-time.Second, "1 s ago")
	f(90*time.Second, "in 1 min")
	f(-47*time.Hour, "47 h ago")
	f(72*time.Hour, "in 3 days")
}
