package scheduler

import (
	"testing"
	"time"

	"github.com/harepost/harepost/test/randtest"
)

// The scheduler finds a host's rate limit.
func TestBurstOutlastsTheLimitOfItsHost(t *testing.T) {
	inBothForms(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			receiver    receiver
			maxRequests int
		}{
			"20 a second":         {tokenBucket(20, 20, time.Second), 1300},
			"small bursts":        {tokenBucket(20, 2, time.Second), 1300},
			"100 a second":        {tokenBucket(100, 100, time.Second), 2000},
			"a window":            {fixedWindow(20, time.Second), 1300},
			"without Retry-After": {tokenBucket(20, 20, 0), 2500},
			// Here the evidence comes only after every first attempt.
			"a long Retry-After": {tokenBucket(20, 20, 10*time.Second), 2500},
			"100 a minute":       {fixedWindow(100, time.Minute), 2500},
		} {
			u := newOrdinaryURL(t, 1, c.receiver)
			u.burst(1000)
			u.drain()
			if u.healthy != u.sent || u.starts > c.maxRequests {
				t.Errorf("%s: %d dead letters after %d requests", name, u.sent-u.healthy, u.starts)
			}
		}
	})
}

// waitBesideRefusingURLs sends once to each of some refusing URLs and 200 healthy ones, for a few rounds.
// It returns the longest wait of the healthy ones.
func (u *ordinaryURL) waitBesideRefusingURLs(refusing int, retryAfter time.Duration, interval float64) (longest time.Duration) {
	u.receiver = picky(refuses(Throttled, retryAfter), steady(workTime))
	u.onStart = func(_ *simLane, d *simDelivery) {
		if !d.bad {
			longest = max(longest, time.Duration(u.at-d.added)*time.Microsecond)
		}
	}
	before := u.healthy
	for round := range 3 {
		for n, shuffled := range u.rnd.Perm(refusing + 200) {
			if round > 0 {
				n = shuffled
			}
			u.sendTo(uint64(1+n), Fresh, 0).bad = n < refusing
			u.run(interval)
		}
		u.run(float64(40 * (round + 1)))
	}
	if u.healthy-before != 3*200 {
		u.fail("%d were delivered", u.healthy-before)
	}
	return longest
}

// On a host such as Slack's, each URL belongs to another customer.
func TestRefusingURLsAreNotTakenForALimitOfTheirHost(t *testing.T) {
	for refusing, maxWait := range map[int]time.Duration{40: 2 * workTime, 100: 3 * time.Second} {
		for _, retryAfter := range []time.Duration{0, time.Second, 10 * time.Second, time.Hour} {
			for _, interval := range []float64{0, 0.002, 0.1} {
				if wait := newOrdinaryURL(t, 1, nil).waitBesideRefusingURLs(refusing, retryAfter, interval); wait > maxWait {
					t.Errorf("%d with Retry-After %v, %v s apart: a healthy URL waited %v", refusing, retryAfter, interval, wait)
				}
			}
		}
	}
}

func TestFoundLimitOfAHostDoesNotExplainEveryRefusal(t *testing.T) {
	for name, c := range map[string]struct {
		after      float64 // seconds since the limit was last met
		retryAfter time.Duration
		maxWait    time.Duration
	}{
		"the evidence has faded":    {100, time.Second, 2 * workTime},
		"a much longer Retry-After": {0, time.Hour, 15 * time.Second}, // the host's pace still applies
		"the same Retry-After":      {0, time.Second, 15 * time.Second},
		"no Retry-After":            {0, 0, 15 * time.Second},
	} {
		u := newOrdinaryURL(t, 1, tokenBucket(20, 20, time.Second))
		u.hasIDs = true
		u.burst(300)
		u.drain()
		if !u.s.lanes.at(u.s.byKey[laneID{home, false}]).firstRefusals.isFound() {
			t.Fatal("the limit was not found")
		}
		u.traffic(1, 1, c.after) // keeps the lane
		u.drain()
		if wait := u.waitBesideRefusingURLs(40, c.retryAfter, 0); wait > c.maxWait {
			t.Errorf("%s: a healthy URL waited %v", name, wait)
		}
	}
}

func TestBusyURLShowsWhetherALimitConcernsItsWholeHost(t *testing.T) {
	for name, c := range map[string]struct {
		receiver receiver
		isOfHost bool
	}{
		"other paths, per second": {picky(tokenBucket(20, 20, time.Second), steady(workTime)), false},
		"other paths, per minute": {picky(fixedWindow(100, time.Minute), steady(workTime)), false},
		"the host":                {tokenBucket(20, 20, time.Second), true},
	} {
		u := newOrdinaryURL(t, 1, c.receiver)
		u.url = 1
		var longest int64
		u.onStart = func(_ *simLane, d *simDelivery) {
			if !d.bad {
				longest = max(longest, u.at-d.added)
			}
		}
		u.traffic(2, 1, 10)
		for n := range uint64(1000) {
			u.sendTo(2+n, Fresh, 0).bad = true
		}
		u.traffic(2, 1, 300)
		u.drain()
		if dead := 1000 + u.sent - u.healthy; c.isOfHost && dead > 0 || !c.isOfHost && longest > seconds(3) {
			t.Errorf("a limit of %s: %d dead letters, and the busy URL waited %d ms", name, dead, longest/1000)
		}
	}
}

func TestRandomRefusalsAreNotTakenForALimitOfTheirHost(t *testing.T) {
	u := newOrdinaryURL(t, 1, sometimes(0.3, refuses(Throttled, time.Second), steady(workTime)))
	u.hasIDs = true
	u.traffic(100, 1, 120)
	if wait := u.longestWait(); wait > 0 {
		t.Errorf("a first attempt waited %v", wait)
	}
}

// A pause of the whole host after each 429 would leave it one request a second.
func TestFixedRetryAfterOfAMinuteDoesNotStarveAHost(t *testing.T) {
	u := newOrdinaryURL(t, 1, tokenBucket(20, 10, time.Minute))
	u.hasIDs = true
	u.traffic(50, 1, 120) // the limit needs 180 s more for this
	if took := u.drain(); took > 360 || u.healthy != u.sent {
		t.Errorf("%d dead letters, and the backlog took %.0f s", u.sent-u.healthy, took)
	}
}

func TestFailuresOtherThan429NeverCountAgainstAnotherURL(t *testing.T) {
	for _, v := range []Verdict{Erred, Overloaded, Faulty} {
		u := newOrdinaryURL(t, 1, limited(20, workTime, v, time.Second))
		u.hasIDs = true
		u.traffic(100, 1, 10)
		if wait := u.longestWait(); wait > 0 {
			t.Errorf("verdict %d: a first attempt waited %v", v, wait)
		}
	}
}

// The traffic to one URL grows from 16 to 30 a second, against a limit of 20. Without Retry-After, a few
// runs find the limit too late. The bounds are the counts of release 0.8.0 for these seeds.
func TestTrafficThatGrowsPastALimitMakesFewDeadLetters(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	const length = 150
	for retryAfter, maxDead := range map[time.Duration]int{0: 614, time.Second: 0} {
		dead := 0
		for seed := range uint64(min(randtest.Runs(t, 100), 100)) {
			u := newOrdinaryURL(t, seed, tokenBucket(20, 10, retryAfter))
			for u.at < seconds(length) {
				u.burst(1)
				u.run(u.rnd.ExpFloat64() / (16 + 14*float64(u.at)/1e6/length))
			}
			u.drain()
			dead += u.sent - u.healthy
		}
		if dead > maxDead {
			t.Errorf("Retry-After %v: %d dead letters in all runs, want at most %d", retryAfter, dead, maxDead)
		}
	}
}

// Each later 429 renews the evidence, so a pause for each would slow the host without end.
func TestRareRefusalsAfterAShortOverloadDoNotPauseAHost(t *testing.T) {
	refusal := refuses(Throttled, time.Second)
	for seed := range uint64(3) {
		u := newOrdinaryURL(t, seed, outage(seconds(30), seconds(33), refusal, sometimes(0.05, refusal, steady(workTime))))
		u.hasIDs = true
		u.traffic(50, 1, 200)
		u.drain()
		if wait := u.longestWait(); wait > 10*time.Second {
			t.Errorf("seed %d: a first attempt waited %v", seed, wait)
		}
	}
}

// At a low limit, each URL of a burst is refused several times before the limit is found.
func TestBurstWithIDsKeepsTheLowLimitOfItsHostUntilItHasDrained(t *testing.T) {
	const size, perSecond = 700, 1.1
	for _, retryAfter := range []time.Duration{time.Second, 3 * time.Second} {
		t.Run(retryAfter.String(), func(t *testing.T) {
			randtest.Each(t, 20, func(t *testing.T, seed uint64) {
				u := newOrdinaryURL(t, seed, tokenBucket(perSecond, 1, retryAfter))
				u.hasIDs, u.attempts, u.backoff = true, 0, &Backoff{BaseDelay: time.Second, MaxDelay: time.Hour}
				u.storeLate()
				u.burst(size)
				u.run(120)
				early := u.refused
				if took := 120 + u.drain(); u.refused-early > size/20 || took > 1.2*size/perSecond {
					t.Errorf("%d refusals after the first two minutes, and the burst took %.0f s", u.refused-early, took)
				}
			})
		})
	}
}
