package scheduler

import (
	"testing"
	"time"

	"github.com/harepost/harepost/test/randtest"
)

// Attempts end in any way, at any time, also with a clock that is set back.
func TestControlStaysWithinBoundsWhateverAttemptsDo(t *testing.T) {
	rnd := randtest.Source(t)
	o := (&Options{}).withDefaults()
	for range randtest.Scaled(t, 200) {
		c, now, inFlight := newControl(&o, false), clock, []Time(nil)
		maxInFlight := int32(1 + rnd.IntN(100))
		refused, hangs := rnd.Float64(), rnd.Float64()/10
		for n := range 5000 {
			switch rnd.IntN(1000) {
			case 0:
				now -= Time(rnd.IntN(7_200_000))
			case 1:
				c.resumed(now)
			case 2:
				refused = rnd.Float64()
			}
			now = max(now+Time(rnd.IntN(20)), min(c.heldUntil(now), now+Time(rnd.IntN(30_000))))
			if c.heldUntil(now) <= now && int32(len(inFlight)) < c.concurrency(maxInFlight) {
				c.attemptStarted(Class(rnd.IntN(int(classes))), now)
				inFlight = append(inFlight, now)
			}
			if len(inFlight) > 0 && rnd.IntN(2) == 0 {
				e := Ended{Verdict: Healthy, Took: time.Duration(rnd.IntN(100)) * time.Millisecond}
				if rnd.Float64() < refused {
					e.Verdict = Verdict(rnd.IntN(int(Erred) + 1))
					if rnd.IntN(10) == 0 {
						e.RetryAfter = time.Duration(rnd.Int64N(int64(2 * time.Hour)))
					}
				} else if rnd.Float64() < hangs {
					e.Took = 30 * time.Second
				}
				f := finding{Ended: e}
				f.complete(&c, num(n))
				c.attemptEnded(num(n), inFlight[0], now, maxInFlight, &f, &o)
				inFlight = inFlight[1:]
			}
			p := &c.pacer
			if !(p.pace == 0 || p.pace >= minPace && p.pace < 1e9) || !(p.window >= 1 && p.window < 1e6) ||
				!(p.chance >= 0 && p.chance <= maxChance) || !(0 < p.test.low && p.test.low < p.test.high && p.test.high < 1) || int(c.inFlight) != len(inFlight) {
				t.Fatalf("attempt %d: %+v", n, c)
			}
		}
	}
}
