package scheduler

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/test/randtest"
)

// These tests play ordinary traffic with the default settings: URLs that are often quiet, fail now
// and then, and sit on small servers.

const (
	briefAttempts = 5
	// shortTimeout is the timeout of simulations that have no policy. It is harder on a receiver with a queue.
	shortTimeout = 10 * time.Second

	defaultConcurrency = 160
	// maxFirstWait is how long a first attempt may wait because of failures that no pace prevents.
	maxFirstWait = 2 * time.Second
)

// A policy is the attempts and the timeout of a scene's deliveries. Its retries follow defaultBackoff.
type policy struct {
	attempts int
	timeout  time.Duration
}

// scenePolicy is the policy of a new ordinaryURL. It is the default of a send, except in TestScenesWithFiveAttempts.
var scenePolicy = policy{unnamedAttempts, sendTimeout}

// defaultBackoff returns the backoff of ServerPolicy in engine/delivery.
func defaultBackoff() *Backoff {
	return &Backoff{BaseDelay: time.Second, MaxDelay: time.Hour, RespectRetryAfter: true}
}

// Queues and schedules have five attempts, which a wasted request uses up far sooner. Here every failure
// counts toward the five. The quick scenes that count dead letters also run with -short.
func TestScenesWithFiveAttempts(t *testing.T) {
	defer func(p policy) { scenePolicy = p }(scenePolicy)
	scenePolicy = policy{briefAttempts, shortTimeout}

	t.Run("limit per minute", TestLimitPerMinuteDoesNotUseUpTheRetries)
	t.Run("held retries", TestRetriesAreHeldForFiveMinutesOf429AtMost)
	t.Run("limit of a host", TestBurstOutlastsTheLimitOfItsHost)
	t.Run("busy URL", TestBusyURLShowsWhetherALimitConcernsItsWholeHost)
	t.Run("Retry-After of a minute", TestFixedRetryAfterOfAMinuteDoesNotStarveAHost)
	t.Run("other route", TestOtherRouteDoesNotWaitBehindABulk)
	t.Run("limit of a route", TestLimitOfOneRouteDoesNotDelayAnother)
	if testing.Short() {
		return
	}
	t.Run("few random failures", TestRandomFailuresDelayNoFirstAttempt)
	t.Run("many random failures", TestQuietURLIsNotPacedForManyRandomFailures)
	t.Run("random Retry-After", TestRandomRetryAfterCostsOnlyItsPauses)
	t.Run("expiry of a pace", TestPaceExpiresAMinuteAfterTheRefusals)
	t.Run("small server", TestSmallServerRunsItsWorkOnce)
	t.Run("slow receiver", TestSlowReceiverThatScalesReachesFullSpeed)
	t.Run("starting window", TestConfiguredParallelismIsTheStartingWindow)
	t.Run("parallelism that yields", TestConfiguredParallelismYieldsToAQueueAndToAnOutage)
	t.Run("overload", TestFirstAttemptsCatchUpAfterAnOverload)
	t.Run("low limit", TestLowLimitIsNotTakenForShortOverloads)
	t.Run("limit per second", TestLimitPerSecondIsNotTakenForShortOverloads)
	t.Run("refusing URLs", TestRefusingURLsAreNotTakenForALimitOfTheirHost)
	t.Run("found limit", TestFoundLimitOfAHostDoesNotExplainEveryRefusal)
	t.Run("random refusals of a host", TestRandomRefusalsAreNotTakenForALimitOfTheirHost)
	t.Run("rare refusals of a host", TestRareRefusalsAfterAShortOverloadDoNotPauseAHost)
	t.Run("later bulk", TestLaterBulkDoesNotPassAtTheLimitOfItsHost)
	t.Run("growing traffic", TestTrafficThatGrowsPastALimitMakesFewDeadLetters)
}

// An ordinaryURL is one URL of a server with the default settings.
type ordinaryURL struct {
	*sim
	*simLane
	sent int
}

func newOrdinaryURL(t *testing.T, seed uint64, r receiver) *ordinaryURL {
	w := newSim(t, seed, Options{LaneConcurrency: defaultConcurrency})
	w.policy, w.backoff = scenePolicy, defaultBackoff()
	return &ordinaryURL{sim: w, simLane: w.lane(home, r)}
}

func (u *ordinaryURL) burst(size int) {
	u.sent += size
	for range size {
		u.send(u.simLane, Fresh, 0)
	}
}

// traffic sends bursts of a size at random intervals, for the given seconds.
func (u *ordinaryURL) traffic(perSecond float64, size int, length float64) {
	for end := u.at + seconds(length); u.at < end; {
		u.burst(size)
		if interval := float64(size) / perSecond; size == 1 {
			u.run(interval * u.rnd.ExpFloat64())
		} else {
			u.run(interval * (0.5 + u.rnd.Float64()))
		}
	}
}

// drain runs until every delivery has ended, and returns how many seconds that took.
func (u *ordinaryURL) drain() float64 {
	began := u.at
	u.runUntil(func() bool { return len(u.live) == 0 || u.at > began+seconds(7200) })
	if len(u.live) > 0 {
		u.fail("%d deliveries have not ended after two hours", len(u.live))
	}
	return float64(u.at-began) / 1e6
}

func (u *ordinaryURL) longestWait() time.Duration {
	return time.Duration(slices.Max(u.waits)) * time.Microsecond
}

func timesOut(w *sim, _ *simLane) (Verdict, time.Duration, time.Duration) {
	return Overloaded, w.timeout, 0
}

// queued is a server whose workers take requests from a queue. It also runs the requests that time
// out there, and counts every run.
func queued(workers int, work receiver, runs *int) receiver {
	freeAt := make([]int64, workers)
	return func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		*runs++
		_, length, _ := work(w, l)
		worker := slices.Index(freeAt, slices.Min(freeAt))
		freeAt[worker] = max(freeAt[worker], w.at) + length.Microseconds()
		took := time.Duration(freeAt[worker]-w.at) * time.Microsecond
		if took >= w.timeout {
			return timesOut(w, l)
		}
		return Healthy, took, 0
	}
}

// around succeeds after a time within 20 % of mean.
func around(mean time.Duration) receiver {
	return func(w *sim, _ *simLane) (Verdict, time.Duration, time.Duration) {
		return Healthy, time.Duration((0.8 + 0.4*w.rnd.Float64()) * float64(mean)), 0
	}
}

// functions runs each concurrent request on an instance of its own. A new instance first starts.
func functions(start, work time.Duration) receiver {
	idle := 0
	return func(w *sim, _ *simLane) (Verdict, time.Duration, time.Duration) {
		took := work + start
		if idle > 0 {
			idle--
			took = work
		}
		w.in(took.Microseconds(), func() { idle++ })
		return Healthy, took, 0
	}
}

// withoutRetryAfter is a receiver that does not say how long to wait.
func withoutRetryAfter(r receiver) receiver {
	return func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		v, took, _ := r(w, l)
		return v, took, 0
	}
}

func TestRandomFailuresDelayNoFirstAttempt(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	failures := map[string]receiver{
		"500": refuses(Erred, 0), "503": refuses(Overloaded, 0), "429": refuses(Throttled, 0),
		"closed connection": dead, "refused connection": unreachable, "timeout": timesOut,
	}
	for name, failure := range failures {
		t.Run(name, func(t *testing.T) {
			randtest.Each(t, 4, func(t *testing.T, seed uint64) {
				for _, share := range []float64{0.005, 0.02, 0.05} {
					for _, perSecond := range []float64{0.1, 1, 10, 300} {
						if name == "timeout" && share*perSecond*scenePolicy.timeout.Seconds() > 20 {
							continue // the hanging attempts alone would fill much of the destination's concurrency
						}
						for _, size := range []int{1, max(20, int(perSecond))} {
							u := newOrdinaryURL(t, seed, sometimes(share, failure, varied(workTime)))
							u.burst(1)
							u.traffic(perSecond, size, max(30, 2000/perSecond))
							wait := u.longestWait()
							if name == "timeout" && size > 1 && perSecond < 1 {
								// A URL that was idle starts with two attempts, and both may hang.
								wait = quantileOf(u.waits, 0.95)
							}
							if wait > maxFirstWait {
								t.Errorf("%v fail of %v a second, in bursts of %d: a first attempt waited %v", share, perSecond, size, wait)
							}
						}
					}
				}
			})
		})
	}
}

func TestQuietURLIsNotPacedForManyRandomFailures(t *testing.T) {
	randtest.Each(t, 4, func(t *testing.T, seed uint64) {
		for _, failure := range []Verdict{Erred, Overloaded} {
			for _, perSecond := range []float64{0.1, 1, 10} {
				u := newOrdinaryURL(t, seed, sometimes(0.2, refuses(failure, 0), varied(workTime)))
				u.traffic(perSecond, 1, 2000/perSecond)
				// A rare run of failures looks like a limit, until the pace expires.
				if usual, longest := quantileOf(u.waits, 0.9), u.longestWait(); usual > maxFirstWait || longest > time.Minute {
					t.Errorf("verdict %d for a fifth of %v a second: a tenth of the first attempts waited %v, and one %v", failure, perSecond, usual, longest)
				}
			}
		}
	})
}

// The pauses must be obeyed, but a lower pace does not make them rarer.
func TestRandomRetryAfterCostsOnlyItsPauses(t *testing.T) {
	const pause = time.Second
	randtest.Each(t, 4, func(t *testing.T, seed uint64) {
		for _, share := range []float64{0.005, 0.02, 0.05} {
			r := sometimes(share, refuses(Overloaded, pause), steady(workTime))
			for _, perSecond := range []float64{0.1, 1, 2} {
				u := newOrdinaryURL(t, seed, r)
				u.traffic(perSecond, 1, 2000/perSecond)
				if wait := quantileOf(u.waits, 0.9); wait > maxFirstWait {
					t.Errorf("%v of %v a second: a tenth of the first attempts waited over %v", share, perSecond, wait)
				}
			}
			u := newOrdinaryURL(t, seed, r)
			u.burst(int(300 / share))
			took, pauses := u.drain(), 300*pause.Seconds()
			if took > 1.6*pauses {
				t.Errorf("%v of a backlog: it took %.0f s, and its pauses take %.0f s", share, took, pauses)
			}
		}
	})
}

func TestPaceExpiresAMinuteAfterTheRefusals(t *testing.T) {
	const burst = 1000
	fresh := newOrdinaryURL(t, 1, steady(workTime))
	fresh.burst(burst)
	asNew := fresh.drain()

	for _, c := range []struct {
		name    string
		refusal receiver
		length  float64 // of the refusals, in seconds
		sent    int     // at their beginning
	}{
		{"one Retry-After", refuses(Overloaded, 5*time.Second), 0.001, 1},
		{"one Retry-After in a burst", refuses(Overloaded, 5*time.Second), 0.001, 5},
		{"a limit with 429", tokenBucket(1, 1, 0), 20, 20},
		{"a limit with Retry-After", tokenBucket(1, 1, time.Second), 20, 20},
		{"a limit with 503", limited(1, workTime, Overloaded, 0), 20, 20},
	} {
		for _, perSecond := range []float64{0.05, 0.5, 3} { // the traffic during that minute
			u := newOrdinaryURL(t, 1, outage(0, seconds(c.length), c.refusal, steady(workTime)))
			u.burst(c.sent)
			u.run(c.length)
			u.arrivals(u.simLane, perSecond, true, u.at+seconds(60))
			u.run(60)
			// The retry of an earlier delivery may be due long after the burst, and does not count.
			began, took := u.at, 0.0
			u.onEnd = func(_ *simLane, d *simDelivery, _ Ended) {
				if d.item.Attempt == 1 {
					took = float64(u.at-began) / 1e6
				}
			}
			u.burst(burst)
			u.drain()
			if took > 1.2*asNew {
				t.Errorf("%s, then %v a second: the burst took %.1f s, and %.1f s at a new URL", c.name, perSecond, took, asNew)
			}
		}
	}
}

// A burst does not make a small server run its work twice.
func TestSmallServerRunsItsWorkOnce(t *testing.T) {
	for _, c := range []struct {
		workers int
		work    time.Duration
	}{
		{1, 200 * time.Millisecond}, {1, time.Second}, {1, 3 * time.Second}, {2, 500 * time.Millisecond}, {2, 2 * time.Second},
		{4, 100 * time.Millisecond}, {4, time.Second}, {4, 2 * time.Second}, {4, 3 * time.Second},
		{8, 2 * time.Second}, {12, 3 * time.Second},
	} {
		t.Run(fmt.Sprintf("%d workers of %v", c.workers, c.work), func(t *testing.T) {
			randtest.Each(t, 4, func(t *testing.T, seed uint64) {
				capacity := float64(c.workers) / c.work.Seconds()
				check := func(what string, work receiver, send func(u *ordinaryURL)) (took float64) {
					runs := 0
					u := newOrdinaryURL(t, seed, queued(c.workers, work, &runs))
					send(u)
					took = u.drain()
					if again := runs - u.sent; again > u.sent/20 || u.healthy != u.sent {
						t.Errorf("%s: %d of %d were run again, and %d were given up", what, again, u.sent, u.sent-u.healthy)
					}
					return took
				}
				size := 50 * max(c.workers, 4)
				for name, work := range map[string]receiver{"equal times": steady(c.work), "varied times": around(c.work)} {
					took := check("a burst, "+name, work, func(u *ordinaryURL) { u.burst(size) })
					if share := float64(size) / took / capacity; share < minShareLimited {
						t.Errorf("a burst, %s: it got %.2f of its capacity", name, share)
					}
					check("repeated bursts, "+name, work, func(u *ordinaryURL) { u.traffic(0.6*capacity, 8*c.workers, 400*c.work.Seconds()) })
				}
			})
		})
	}
}

func TestSlowReceiverThatScalesReachesFullSpeed(t *testing.T) {
	const limit = defaultConcurrency
	for _, c := range []struct {
		name   string
		make   func() receiver
		work   time.Duration // on average, in the end
		rounds float64       // how many times that may pass until full speed
	}{
		{"steady", func() receiver { return steady(2 * time.Second) }, 2 * time.Second, 8},
		{"varied", func() receiver { return varied(time.Second) }, time.Second, 30},
		{"cold starts", func() receiver { return functions(3*time.Second, 200*time.Millisecond) }, 200 * time.Millisecond, 100},
		{"slow with cold starts", func() receiver { return functions(4*time.Second, 2*time.Second) }, 2 * time.Second, 20},
		{"slower than at first", func() receiver { return outage(0, 1, steady(workTime), steady(2*time.Second)) }, 2 * time.Second, 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			randtest.Each(t, 4, func(t *testing.T, seed uint64) {
				u := newOrdinaryURL(t, seed, c.make())
				u.burst(limit * int(c.rounds+60))
				u.run(c.rounds * c.work.Seconds())
				before := u.healthy
				u.run(50 * c.work.Seconds())
				if share := float64(u.healthy-before) / 50 / limit; share < minShareAtRandom {
					t.Errorf("it got %.2f of the destination's concurrency", share)
				}
			})
		})
	}
}

func TestLimitPerMinuteDoesNotUseUpTheRetries(t *testing.T) {
	randtest.Each(t, 8, func(t *testing.T, seed uint64) {
		for _, sent := range []int{61, 65, 150, 600} {
			u := newOrdinaryURL(t, seed, withoutRetryAfter(fixedWindow(60, time.Minute)))
			u.burst(sent)
			took, minutes := u.drain(), (sent+59)/60
			if u.healthy != sent || took > float64(60*minutes) {
				t.Errorf("%d of %d have arrived after %.0f s, with %d refusals", u.healthy, sent, took, u.refused)
			}
		}
	})
}

func TestRetriesAreHeldForFiveMinutesOf429AtMost(t *testing.T) {
	u := newOrdinaryURL(t, 1, refuses(Throttled, 0))
	u.burst(50)
	u.run(290)
	if len(u.live) != 50 {
		t.Errorf("%d deliveries were given up within five minutes", 50-len(u.live))
	}
	// The remaining attempts follow at the lowest pace, or when their backoff has passed.
	attempts := u.attempts
	if attempts == unnamedAttempts {
		attempts = sendAttempts
	}
	maxTook := float64(50*attempts) / minPace
	for failed := briefAttempts; failed < attempts; failed++ {
		maxTook += float64(u.backoff.ceilingMs(failed)) / 1000
	}
	end := u.at + seconds(maxTook)
	u.runUntil(func() bool { return len(u.live) == 0 || u.at > end })
	if len(u.live) > 0 || u.starts != 50*attempts {
		t.Errorf("%d deliveries are left %.0f s later, after %d attempts", len(u.live), maxTook, u.starts)
	}
}

func TestConfiguredParallelismIsTheStartingWindow(t *testing.T) {
	for _, c := range []struct{ parallelism, want int }{{1, 1}, {50, 50}, {500, defaultConcurrency}} {
		for _, ofURL := range []bool{false, true} {
			u := newOrdinaryURL(t, 1, steady(8*time.Second))
			if ofURL {
				u.s.SetURLLimits(home.Account, u.url, LaneLimits{Parallelism: c.parallelism}, u.clock())
			} else {
				u.limit(u.simLane, LaneLimits{Parallelism: c.parallelism})
			}
			u.burst(200)
			u.run(1)
			if u.starts != c.want {
				t.Errorf("parallelism %d (of the URL: %t): %d attempts started immediately, want %d", c.parallelism, ofURL, u.starts, c.want)
			}
		}
	}
}

func TestConfiguredParallelismYieldsToAQueueAndToAnOutage(t *testing.T) {
	runs := 0
	u := newOrdinaryURL(t, 1, queued(4, steady(time.Second), &runs))
	u.limit(u.simLane, LaneLimits{Parallelism: 32})
	u.burst(400)
	u.run(60)
	if u.simLane.flights > 12 || runs != u.healthy+u.simLane.flights {
		t.Errorf("4 workers have %d requests, and %d have timed out", u.simLane.flights, runs-u.healthy-u.simLane.flights)
	}

	u = newOrdinaryURL(t, 1, outage(0, seconds(30), dead, steady(8*time.Second)))
	u.limit(u.simLane, LaneLimits{Parallelism: 50})
	u.burst(200)
	u.runUntil(func() bool { return u.healthy > 0 })
	u.run(5)
	if u.simLane.flights > 4 {
		t.Errorf("%d attempts are in flight after the first success", u.simLane.flights)
	}
}
