package scheduler

import (
	"fmt"
	"testing"
	"time"

	"github.com/harepost/harepost/test/randtest"
)

// These scenes have the default timeout and attempts. Some bounds only hold a known price of those defaults.

// wantAtMost checks the sends that have run twice or were not delivered, and the p90 of their arrival in seconds.
func (f sendFigures) wantAtMost(t *testing.T, scene string, twice, arrival float64) {
	t.Helper()
	if f.twice > twice || f.undelivered > 0 || f.arrival > arrival {
		t.Errorf("%s: %+v, want at most %v twice, and an arrival within %v s", scene, f, twice, arrival)
	}
}

// wantWaits checks the p90 wait of first attempts, and the median wait of good retries in the last fifth of a scene.
func (c *retryScene) wantWaits(scene string, first, retries time.Duration) {
	c.Helper()
	if f, r := quantileOf(c.firstWaits, 0.9), quantileOf(c.retryWaits, 0.5); f > first || r > retries {
		c.Errorf("%s, seed %d: first attempts wait %v and good retries %v, want at most %v and %v", scene, c.seed, f, r, first, retries)
	}
}

func TestSlowHandlersRunOnce(t *testing.T) {
	for _, k := range []struct {
		name           string
		handler        receiver
		sends          int
		every, arrival float64
	}{
		{"12 s, one send", steady(12 * time.Second), 1, 0, 13},
		{"12 s, 100 sends together", between(11*time.Second, 13*time.Second), 100, 0, 120},
		{"12 s, 600 sends in ten minutes", between(11*time.Second, 13*time.Second), 600, 1, 30},
		{"2 to 12 s, 600 sends in ten minutes", between(2*time.Second, 12*time.Second), 600, 1, 90},
	} {
		meanFigures(func(seed uint64) *retryScene {
			c := newRetryScene(t, seed, false, k.handler)
			for range k.sends {
				c.sendOne(false)
				c.run(k.every)
			}
			return c
		}).wantAtMost(t, k.name, 0, k.arrival)
	}
	meanFigures(func(seed uint64) *retryScene {
		c := newRetryScene(t, seed, false, nil)
		c.receiver = respondingFirst(workerPool(4, around(3*time.Second)))
		c.sendBurst(60)
		return c
	}).wantAtMost(t, "60 sends, 200 first, four workers of 3 s", 0, 50)
}

func TestBurstsWithIDsRepeatFewJobs(t *testing.T) {
	burstFigures(t, 100, true, 4, time.Second).wantAtMost(t, "100 to four workers of 1 s", 0, 30)
	burstFigures(t, 150, true, 4, 2*time.Second).wantAtMost(t, "150 to four workers of 2 s", 100, 150)
	skipIfShort(t)
	burstFigures(t, 2000, true, 1, 200*msec).wantAtMost(t, "2,000 to one worker of 200 ms", 500, 500)
	var all sendFigures
	for _, size := range []int{30, 100, 300, 1000} {
		for _, workers := range []int{1, 2, 4, 8} {
			for _, work := range []time.Duration{100 * msec, 200 * msec, 300 * msec, 500 * msec, time.Second} {
				f := burstFigures(t, size, true, workers, work)
				all.twice, all.undelivered = all.twice+f.twice, all.undelivered+f.undelivered
			}
		}
	}
	all.wantAtMost(t, "80 bursts of 28,600 sends", 2000, 0)
}

// failingBadSends fails the bad sends permanently, and one in 200 others by chance.
func failingBadSends(failure receiver) receiver {
	return picky(failure, sometimes(0.005, refuses(Erred, 0), around(workTime)))
}

func every(seconds float64) func() float64 { return func() float64 { return seconds } }

func TestHangingPayloadsDoNotDelayBatches(t *testing.T) {
	randtest.Each(t, 3, func(t *testing.T, seed uint64) {
		for _, k := range []struct {
			size          int
			every, length float64
			wait          time.Duration
		}{
			{20, 5, 600, time.Second}, {200, 5, 180, time.Second}, {400, 10, 600, time.Second},
			{200, 120, 1800, 30 * time.Second}, // the URL is forgotten between them, and begins with two attempts
		} {
			for _, hasIDs := range []bool{false, true} {
				c := newRetryScene(t, seed, hasIDs, failingBadSends(steady(endless)))
				c.sendBatches(k.size, every(k.every), k.length)
				c.wantWaits(fmt.Sprintf("%d every %v s, ids: %t", k.size, k.every, hasIDs), k.wait, 3*time.Second)
			}
		}
	})
}

func TestHangingPayloadsDoNotDelayGoodRetries(t *testing.T) {
	skipIfShort(t)
	randtest.Each(t, 2, func(t *testing.T, seed uint64) {
		for _, k := range []struct{ perSecond, length float64 }{{1, 3600}, {10, 5400}, {20, 1800}, {40, 525}, {40, 1800}, {100, 450}} {
			c := newRetryScene(t, seed, false, failingBadSends(steady(endless)))
			c.sendAtRandom(k.perSecond, k.length)
			c.wantWaits(fmt.Sprintf("%v a second for %v s", k.perSecond, k.length), time.Second, 3*time.Second)
		}
	})
}

func TestConfiguredParallelismCountsHangingAttempts(t *testing.T) {
	for perSecond, wait := range map[float64]time.Duration{1: time.Second, 2: 4 * time.Minute} {
		c := newRetryScene(t, 1, false, failingBadSends(steady(endless)))
		c.limit(c.simLane, LaneLimits{Parallelism: 8})
		c.sendAtRandom(perSecond, 3600)
		c.wantWaits(fmt.Sprint(perSecond, " a second"), wait, 15*time.Minute)
	}
}

func TestOutageWithoutEarlierHangsGetsOnlyTheWindow(t *testing.T) {
	c := newRetryScene(t, 1, false, outage(seconds(20), seconds(3600), steady(endless), around(workTime)))
	c.sendBurst(100_000)
	c.run(21)
	window := c.simLane.flights
	if c.run(5); c.simLane.flights > window+1 { // the tail may start one more
		t.Errorf("%d attempts hang, and the window had %d", c.simLane.flights, window)
	}
}

func TestEndlessStreamsDelayFewFirstAttempts(t *testing.T) {
	for perSecond, retries := range map[float64]time.Duration{1: 2 * time.Minute, 10: 21 * time.Minute} {
		c := newRetryScene(t, 1, false, failingBadSends(nil))
		c.receiver = picky(respondingFirst(steady(endless)), c.receiver)
		c.sendAtRandom(perSecond, 3600)
		c.wantWaits(fmt.Sprint(perSecond, " a second"), time.Second, retries)
	}
}

// A stream that is evicted has run in vain. So its URL waits for long slots, instead of losing every attempt.
func TestURLOfAnEvictedStreamWaitsForLongSlots(t *testing.T) {
	w := newSim(t, 1, Options{Slots: 64, LongSlots: 8})
	w.jobs(LaneKey{home.Account, home.Destination + 1}, steady(10*time.Minute), 8)
	w.run(120)
	l := w.lane(home, respondingFirst(steady(time.Minute)))
	l.url = 1
	for range 6 {
		w.send(l, Fresh, 0)
	}
	w.run(3600)
	if l.healthy != 6 || l.evicted == 0 || l.evicted > 6 {
		t.Errorf("%d of 6 streams have ended, after %d evictions", l.healthy, l.evicted)
	}
}

func TestThrottledPayloadsDoNotDelayGoodOnes(t *testing.T) {
	skipIfShort(t)
	for perSecond, seeds := range map[float64]uint64{1: 20, 3: 20, 10: 2} {
		for seed := range seeds {
			c := newRetryScene(t, seed+1, false, failingBadSends(refuses(Throttled, 0)))
			c.sendAtRandom(perSecond, 7200)
			c.wantWaits(fmt.Sprint(perSecond, " a second"), time.Second, time.Minute)
		}
	}
}

// Without any hanging, the batches wait for 6 s. A good retry waits behind the futile ones.
func TestHangingPayloadsDelayBatchesAtARateLimitBySeconds(t *testing.T) {
	for seed := range uint64(3) {
		c := newRetryScene(t, seed+1, false, picky(steady(endless), tokenBucket(20, 20, 0)))
		c.sendBatches(150, every(10), 1800)
		c.wantWaits("150 every 10 s, at a limit of 20 a second", 30*time.Second, 10*time.Minute)
	}
}

func TestSendOutlastsAHangOfAnHour(t *testing.T) {
	for length, delay := range map[float64]float64{20: 15, 60: 70, 120: 10, 300: 900, 3600: 1250} {
		c := newRetryScene(t, 1, false, outage(0, seconds(length), steady(endless), around(workTime)))
		c.sendOne(false)
		c.finish()
		if h := c.good[0]; h.deliveredAt == 0 || h.deliveredAt > seconds(length+delay) {
			t.Errorf("after a hang of %v s: %+v", length, h)
		}
	}
}

func TestBroadcastPassesCustomersThatHang(t *testing.T) {
	skipIfShort(t)
	meanFigures(func(seed uint64) *retryScene {
		c := newRetryScene(t, seed, false, picky(steady(endless), around(workTime)))
		for range 2 {
			for customer := range uint64(2000) {
				c.url = 1 + customer
				c.sendOne(customer < 1000)
			}
			c.run(90)
		}
		return c
	}).wantAtMost(t, "1,000 of 2,000 hang", 0, 150)
}

func TestServerThatStallsRecovers(t *testing.T) {
	skipIfShort(t)
	for _, k := range []struct {
		perSecond      float64
		stall          time.Duration
		twice, arrival float64
	}{{20, 40 * time.Second, 450, 35}, {30, 40 * time.Second, 700, 50}, {20, 120 * time.Second, 620, 130}} {
		meanFigures(func(seed uint64) *retryScene {
			c := newRetryScene(t, seed, true, workerPool(4, func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
				if l.starts >= 200 && l.starts < 204 {
					return Healthy, k.stall, 0
				}
				return around(100*msec)(w, l)
			}))
			for ; c.at < seconds(300); c.run(c.rnd.ExpFloat64() / k.perSecond) {
				c.sendOne(false)
			}
			return c
		}).wantAtMost(t, fmt.Sprintf("%v a second, a stall of %v", k.perSecond, k.stall), k.twice, k.arrival)
	}
}
