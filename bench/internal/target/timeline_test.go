package target

import (
	"testing"
	"time"

	"github.com/harepost/harepost/bench/internal/clock"
)

// The timeline has six seconds with 0, 30, 30, 10, 20 and 20 attempts.
func TestTimelineAboveARate(t *testing.T) {
	line := Timeline{Began: clock.Moment(time.Hour)}
	for _, n := range []uint32{0, 3, 3, 1, 2, 2} {
		for range StepsPerSecond {
			line.Attempts = append(line.Attempts, n)
		}
	}
	check := func(from time.Duration, rate, above float64, longest time.Duration) {
		t.Helper()
		at := line.Began + clock.Moment(from)
		if got := line.Above(at, rate); got != above {
			t.Errorf("from %s: %g above %g/s, want %g", from, got, rate, above)
		}
		if got := line.LongestAbove(at, rate); got != longest {
			t.Errorf("from %s: above %g/s for %s, want %s", from, rate, got, longest)
		}
	}
	// The first window starts one step after from.
	const after = 900 * time.Millisecond
	check(after, 30, 0, 0)
	check(after, 29, 2, 2*time.Second)
	check(after, 15, 40, 2700*time.Millisecond) // the last window reaches 0.7 s into the second with 10
	check(after, 9, 65, 5*time.Second)
	check(3900*time.Millisecond, 15, 10, 2*time.Second)
	check(time.Hour, 0, 0, 0)
}

func TestPeakIsTheBusiestWindow(t *testing.T) {
	l := Timeline{Began: 0, Attempts: []uint32{1, 1, 9, 1, 5, 5, 1}}
	check := func(from, to, window int, want float64) {
		t.Helper()
		step := clock.Moment(timelineStep)
		if got := l.Peak(clock.Moment(from)*step, clock.Moment(to)*step, window); got != want {
			t.Errorf("peak of %d steps from %d to %d is %g a second, want %g", window, from, to, got, want)
		}
	}
	check(0, 6, 1, 90)
	check(3, 6, 1, 50)
	check(0, 6, 2, 50)
	check(0, 6, 3, 50)
	check(0, 6, 10, 23) // longer than the timeline
	check(9, 12, 1, 0)
}
