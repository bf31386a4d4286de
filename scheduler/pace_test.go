package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/randtest"
)

// The bounds that every receiver of the table must keep.
const (
	minShareAtRandom = 0.90 // fraction of capacity, for a receiver that fails at random
	minShareLimited  = 0.84 // fraction of capacity, for a receiver with a real limit
	maxRefused       = 0.10 // attempts that a receiver with a real limit refuses
	maxRecovery      = 30.0 // seconds until full speed, from the start or the end of the outage
)

// A receiverCase is one row of the table: a receiver with an endless backlog.
type receiverCase struct {
	name     string
	make     func() receiver
	capacity float64 // capacity in successes per second
	limited  bool    // by a limit of its own, and not by the lane's concurrency

	outage  func() receiver // behaviour during the outage; may be nil
	lasting float64         // minimum length of the outage in seconds; up to 20 are added
}

const (
	outageStart = 20.0 // seconds that a receiver is well before its outage
	workTime    = 50 * time.Millisecond
	concurrency = 16
	// fullRate is a lane's throughput to an unlimited receiver.
	fullRate = float64(concurrency) * float64(time.Second) / float64(workTime)
)

// receiverResult holds the measurements of one run.
type receiverResult struct {
	successes float64 // fraction of the receiver's capacity
	refused   float64 // fraction of all attempts
	recovery  float64 // seconds
}

func receiverCases() []receiverCase {
	well := func() receiver { return steady(workTime) }
	unavailable := func() receiver { return refuses(Overloaded, 0) }
	cases := []receiverCase{{name: "steady", make: well, capacity: fullRate}}
	for _, down := range []struct {
		name string
		r    receiver
	}{
		{"500", refuses(Erred, 0)},
		{"502, 503 or 504", refuses(Overloaded, 0)},
		{"429", refuses(Throttled, 0)},
		{"no response", blackHole},
		{"connections closed", dead},
	} {
		cases = append(cases, receiverCase{name: down.name + " for 1 min", make: well, capacity: fullRate, outage: func() receiver { return down.r }, lasting: 60})
	}
	cases = append(cases,
		receiverCase{name: "503 for 1 h", make: well, capacity: fullRate, outage: unavailable, lasting: 3600},
		receiverCase{name: "503 for 1 min, then 12.5 % at random", make: atRandom(0.125, Overloaded), capacity: capacityAtRandom(0.125), outage: unavailable, lasting: 60},
		receiverCase{name: "20/s for 1 min, then 200/s", make: bucket(200, 0), capacity: 200, limited: true, outage: bucket(20, 0), lasting: 60},
		receiverCase{name: "200/s for 1 min, then 20/s", make: bucket(20, 0), capacity: 20, limited: true, outage: bucket(200, 0), lasting: 60},
		receiverCase{name: "503 for 1 min, then 100/s", make: bucket(100, 0), capacity: 100, limited: true, outage: unavailable, lasting: 60},
	)
	for _, v := range []struct {
		name string
		Verdict
	}{{"503", Overloaded}, {"429", Throttled}, {"500", Erred}} {
		for _, part := range []float64{0.01, 0.125, 0.3, 0.5} {
			cases = append(cases, receiverCase{
				name: fmt.Sprintf("%s for %v %% at random", v.name, part*100),
				make: atRandom(part, v.Verdict), capacity: capacityAtRandom(part),
			})
		}
	}
	for _, rate := range []float64{1, 10, 500} {
		for _, retryAfter := range []time.Duration{0, time.Second} {
			name := fmt.Sprintf("token bucket, %v/s", rate)
			if retryAfter > 0 {
				name += ", Retry-After 1 s"
			}
			cases = append(cases, receiverCase{name: name, make: bucket(rate, retryAfter), capacity: rate, limited: true})
		}
	}
	return append(cases,
		receiverCase{name: "fixed window, 100 in 10 s", make: func() receiver { return fixedWindow(100, 10*time.Second) }, capacity: 10, limited: true},
		receiverCase{name: "fixed window, 600 in 1 min", make: func() receiver { return fixedWindow(600, time.Minute) }, capacity: 10, limited: true},
		receiverCase{name: "500 above 20/s", make: func() receiver { return limited(20, workTime/5, Erred, 0) }, capacity: 20, limited: true},
		receiverCase{name: "8 workers, no queue", make: func() receiver { return workers(8, steady(workTime)) }, capacity: fullRate / 2, limited: true},
		receiverCase{name: "8 workers, no queue, varied times", make: func() receiver { return workers(8, varied(workTime)) }, capacity: fullRate / 2, limited: true},
		receiverCase{name: "slower under load", make: func() receiver { return slowing(workTime, 5) }, capacity: 50, limited: true},
		receiverCase{name: "Slack: 1/s, bursts of 5, Retry-After", make: func() receiver { return tokenBucket(1, 5, time.Second) }, capacity: 1, limited: true},
	)
}

// TestReceivers measures throughput and refusals for many kinds of receiver. With -v it prints a Markdown table. A
// receiver with a limit must be offered little more than it accepts. Random failures must not slow a receiver down,
// and a recovered receiver must get full speed within 30 s.
//
// Runs are random, and in the worst row one of 400 misses a bound. So one run per row may miss, and
// the table shows the median. With -short, a row ends after its first run unless that run misses.
// The same holds under the race detector, which finds nothing in further runs of a single goroutine.
func TestReceivers(t *testing.T) {
	const columns = "| %-38s | %9s | %7s | %10s |\n"
	var table strings.Builder
	fmt.Fprintf(&table, columns, "receiver", "successes", "refused", "full speed")
	fmt.Fprintf(&table, columns, strings.Repeat("-", 38), "--------:", "------:", "---------:")
	seed, runs := randtest.Seed(t), randtest.Runs(t, 12)
	isQuick := testing.Short() || raceEnabled
	for _, c := range receiverCases() {
		t.Run(c.name, func(t *testing.T) {
			var successes, refused, recovery []float64
			var missed []string
			for n := range uint64(runs) {
				got := c.run(t, seed+n)
				successes, refused, recovery = append(successes, got.successes), append(refused, got.refused), append(recovery, got.recovery)
				if miss := c.missed(got); miss != "" {
					missed = append(missed, fmt.Sprintf("HAREPOST_SEED=%d: %s", seed+n, miss))
				}
				if isQuick && len(missed) == 0 {
					break
				}
			}
			if len(missed) > 0 {
				t.Logf("%d of %d runs missed a bound:\n%s", len(missed), runs, strings.Join(missed, "\n"))
			}
			if len(missed) > 1 {
				t.Fail()
			}
			fmt.Fprintf(&table, columns, c.name, fmt.Sprintf("%.0f %%", 100*median(successes)),
				fmt.Sprintf("%.1f %%", 100*median(refused)), fmt.Sprintf("%.0f s", median(recovery)))
		})
	}
	if !isQuick {
		t.Logf("median of %d runs:\n%s", runs, table.String())
	}
}

// After stalls in which attempts time out, a healthy receiver soon gets all of its traffic again.
func TestPaceRecoversFromStalls(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	const timeout = 2 * time.Second
	for _, paused := range []bool{false, true} { // the server stalls, so timeouts end late and among successes
		for _, rate := range []float64{2, 5, 20, 100} {
			for seed := range uint64(12) {
				w := newSim(t, seed, Options{LaneConcurrency: concurrency})
				r, at := steady(workTime), 5+w.rnd.Float64()
				for range 4 {
					from, until := seconds(at), seconds(at+2+2*w.rnd.Float64())
					r = outage(from, until, func(w *sim, _ *simLane) (Verdict, time.Duration, time.Duration) {
						took := time.Duration(until-w.at+w.rnd.Int64N(workTime.Microseconds())) * time.Microsecond
						switch {
						case took < timeout:
							return Healthy, took, 0
						case paused:
							return Overloaded, took, 0
						}
						return Overloaded, timeout, 0
					}, r)
					at = float64(until)/1e6 + 4*w.rnd.Float64()
				}
				l := w.lane(home, r)
				w.every(func() int64 { return seconds(w.rnd.ExpFloat64() / rate) }, func() { w.send(l, Fresh, 0) })
				w.run(at + maxRecovery)
				before := l.healthy
				w.run(10)
				if got := float64(l.healthy-before) / 10; got < minShareAtRandom*rate && l.waiting > 10 {
					t.Errorf("paused %t, seed %d: %v of %v a second succeed, and %d wait", paused, seed, got, rate, l.waiting)
				}
			}
		}
	}
}

// A raise of the window is of no use while the pace holds attempts back, and the reverse.
func TestRaisesContinueWhenPaceAndWindowBothLimit(t *testing.T) {
	w := newSim(t, 1, Options{LaneConcurrency: concurrency})
	l := w.lane(home, steady(workTime))
	w.onStart = func(l *simLane, _ *simDelivery) { w.send(l, Fresh, 0) }
	for range 200 {
		w.send(l, Fresh, 0)
	}
	w.run(1)
	p := &w.s.urls.at(w.s.byURL[urlKey{home, 0, false}]).pacer
	p.level = level{pace: 38, window: 1}
	p.begin(holding, w.clock())
	w.run(maxRecovery)
	before := l.healthy
	w.run(10)
	if got := float64(l.healthy-before) / 10; got < minShareAtRandom*fullRate {
		t.Errorf("%v of %v a second succeed, at level %v", got, fullRate, p.level)
	}
}

// A window that is just above the receiver's workers is rarely full at a low pace. It must not keep
// the pace low, although every raise of the pace then meets refusals.
func TestPaceRisesFromWindowAboveReceiversWorkers(t *testing.T) {
	for seed := range uint64(4) {
		w := newSim(t, seed, Options{LaneConcurrency: concurrency})
		w.attempts = 1
		l := w.lane(home, workers(8, varied(workTime)))
		w.onStart = func(l *simLane, _ *simDelivery) { w.send(l, Fresh, 0) }
		for range 200 {
			w.send(l, Fresh, 0)
		}
		w.run(1)
		p := &w.s.urls.at(w.s.byURL[urlKey{home, 0, false}]).pacer
		p.level, p.step, p.refusedRaises = level{pace: 90, window: 10}, 0, 3
		p.begin(checking, w.clock())
		w.run(60)
		before := l.healthy
		w.run(10)
		if got := float64(l.healthy-before) / 10; got < minShareLimited*fullRate/2 {
			t.Errorf("seed %d: %v of %v a second succeed, at level %v", seed, got, fullRate/2, p.level)
		}
	}
}

func median(v []float64) float64 {
	slices.Sort(v)
	return v[len(v)/2]
}

// missed returns which bound a run has missed, if any.
func (c *receiverCase) missed(got receiverResult) string {
	minShare := minShareAtRandom
	if c.limited {
		minShare = minShareLimited
	}
	switch {
	case got.successes < minShare:
		return fmt.Sprintf("%.1f %% of its capacity, want %.0f %%", got.successes*100, minShare*100)
	case c.limited && got.refused > maxRefused:
		return fmt.Sprintf("%.1f %% refused, want %.0f %% at most", got.refused*100, maxRefused*100)
	case got.recovery > maxRecovery:
		return fmt.Sprintf("full speed after %.1f s, want %.0f s at most", got.recovery, maxRecovery)
	}
	return ""
}

// run measures one receiver, from 30 s after the start or the end of its outage.
func (c *receiverCase) run(t *testing.T, seed uint64) receiverResult {
	w := newSim(t, seed, Options{LaneConcurrency: concurrency})
	w.attempts = 1 // the backlog stays as it is
	r, begin := c.make(), int64(0)
	if c.outage != nil {
		begin = seconds(outageStart + c.lasting + 20*w.rnd.Float64()) // anywhere between two probes
		r = outage(seconds(outageStart), begin, c.outage(), r)
	}
	l := w.lane(home, r)
	w.onStart = func(l *simLane, _ *simDelivery) { w.send(l, Fresh, 0) }
	for range 200 {
		w.send(l, Fresh, 0)
	}
	w.run(float64(begin) / 1e6)

	// Full speed means 84 % of capacity over a second, or over the time of ten successes.
	got := receiverResult{recovery: 1e9}
	span := max(1, 10/c.capacity)
	var ends []int64 // end times of the successes within the last span
	w.onEnd = func(_ *simLane, _ *simDelivery, e Ended) {
		if e.Verdict != Healthy {
			return
		}
		ends = append(ends, w.at)
		for ends[0] < w.at-seconds(span) {
			ends = ends[1:]
		}
		if float64(len(ends)) >= minShareLimited*c.capacity*span {
			got.recovery = min(got.recovery, float64(w.at-begin)/1e6)
		}
	}
	w.run(30)
	healthy, starts, refused := l.healthy, l.starts, l.refused+l.failed
	length := max(40, 600/c.capacity)
	w.run(length)
	got.successes = float64(l.healthy-healthy) / length / c.capacity
	got.refused = float64(l.refused+l.failed-refused) / float64(max(1, l.starts-starts))
	return got
}

// refusalTime is how long a receiver takes to refuse an attempt.
const refusalTime = 2 * time.Millisecond

func atRandom(part float64, v Verdict) func() receiver {
	return func() receiver { return sometimes(part, refuses(v, 0), steady(workTime)) }
}

// capacityAtRandom returns the successes per second where all of the lane's
// concurrency is used, and a part of the attempts is refused.
func capacityAtRandom(part float64) float64 {
	perSuccess := workTime.Seconds() + refusalTime.Seconds()*part/(1-part)
	return concurrency / perSuccess
}

// bucket returns a token bucket with a burst of a tenth of a second, and at least one token.
func bucket(perSecond float64, retryAfter time.Duration) func() receiver {
	return func() receiver { return tokenBucket(perSecond, max(1, perSecond/10), retryAfter) }
}

// tokenBucket accepts perSecond attempts on average, in bursts of up to size.
func tokenBucket(perSecond, size float64, retryAfter time.Duration) receiver {
	tokens, last := size, int64(0)
	return func(w *sim, _ *simLane) (Verdict, time.Duration, time.Duration) {
		tokens = min(size, tokens+float64(w.at-last)/1e6*perSecond)
		last = w.at
		if tokens < 1 {
			return Throttled, refusalTime, retryAfter
		}
		tokens--
		return Healthy, workTime / 5, 0
	}
}

// fixedWindow accepts size attempts per period, then sends a Retry-After until the period ends.
func fixedWindow(size int, period time.Duration) receiver {
	count, current := 0, int64(-1)
	return func(w *sim, _ *simLane) (Verdict, time.Duration, time.Duration) {
		if n := w.at / period.Microseconds(); n != current {
			count, current = 0, n
		}
		if count++; count > size {
			left := period - time.Duration(w.at%period.Microseconds())*time.Microsecond
			return Throttled, refusalTime, (left + time.Second - 1).Truncate(time.Second) // whole seconds, as in the header
		}
		return Healthy, workTime / 5, 0
	}
}

// workers accepts n concurrent attempts and refuses others immediately.
func workers(n int, each receiver) receiver {
	busy := 0
	return func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		if busy >= n {
			return Overloaded, refusalTime, 0
		}
		busy++
		v, took, _ := each(w, l)
		w.in(took.Microseconds(), func() { busy-- })
		return v, took, 0
	}
}

// slowing gets slower with load. Its throughput peaks at a concurrency of best.
func slowing(base time.Duration, best float64) receiver {
	return func(_ *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		load := float64(l.flights) / best
		return Healthy, time.Duration(float64(base) * (1 + load*load)), 0
	}
}

// A burst gets most of a limit from its start, although the times vary as on a real network.
func TestBurstGetsTheCapacityOfALimitedReceiver(t *testing.T) {
	varying := func(r receiver, work time.Duration) receiver {
		return func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
			verdict, took, retryAfter := r(w, l)
			return verdict, min(took, work) + time.Duration(w.rnd.ExpFloat64()*float64(2*time.Millisecond)), retryAfter
		}
	}
	for name, newReceiver := range map[string]func() receiver{
		"ten workers": func() receiver { return varying(workers(10, steady(100*time.Millisecond)), time.Second) },
		"a bucket":    func() receiver { return varying(tokenBucket(100, 20, time.Second), 0) },
	} {
		for seed := range uint64(8) {
			w := newSim(t, seed, Options{LaneConcurrency: 160})
			l := w.lane(home, newReceiver())
			for range 5000 {
				w.send(l, Fresh, 0)
			}
			w.run(35)
			if share, refused := float64(l.healthy)/3500, float64(l.refused+l.failed)/float64(l.starts); share < minShareLimited || refused > 0.15 {
				t.Errorf("%s, seed %d: %.2f of the capacity, and %.2f refused", name, seed, share, refused)
			}
		}
	}
}
