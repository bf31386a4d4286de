package jsonenc

import (
	"testing"
	"time"
)

func TestMillis(t *testing.T) {
	f := func(d time.Duration, want string) {
		t.Helper()
		if got := string(Append(nil, Millis(d))); got != want {
			t.Errorf("%s: %s, want %s", d, got, want)
		}
	}
	f(0, "0")
	f(-time.Second, "0")
	f(499*time.Nanosecond, "0")
	f(time.Microsecond, "0.001")
	f(80*time.Microsecond, "0.08")
	f(1250*time.Microsecond, "1.25")
	f(84*time.Millisecond, "84")
	f(12*time.Hour, "43200000")
}
