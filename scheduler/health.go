package scheduler

import (
	"cmp"
	"math"
	"math/bits"
	"time"
)

const (
	// healthWindow is the period over which results are counted. It has two buckets, so counts
	// cover between half and all of it. A bucket that is full ends early.
	healthWindow = Time(time.Minute / time.Millisecond)
	// minThroughputPeriod keeps the first few attempts from appearing as a high rate.
	minThroughputPeriod = healthWindow / 12
	// averageOver is the smoothing factor of the latency average, in attempts.
	averageOver = 16
	// minCost is the minimum charge for an attempt in microseconds, which represents its CPU time.
	// With 20 ms, a lane of fast attempts gets less than its share.
	minCost = 200
	// maxCost is the maximum charge, and the longest time that enters an average. One job of an hour
	// would otherwise outweigh a hundred short ones.
	maxCost = maxLag
)

// health counts how the latest attempts of a destination ended. Only Healthy is a success.
type health struct {
	windowAt     Time   // when the present half of the window began
	failingSince Time   // the first failure after the last success; 0: the last attempt succeeded
	latency      uint32 // average worker time in microseconds; 0 before the first result
	now, before  tally
	beforeMillis uint16 // the period that before covers
	slow         bool   // its attempts take long
	expectsLong  bool   // see ExpectLong; always false for a lane
}

// A tally counts ended attempts.
type tally struct{ succeeded, failed uint16 }

func add(n *uint16) { *n = min(*n, math.MaxUint16-1) + 1 }

// observe counts the end of an attempt.
func (h *health) observe(e Ended, now Time) {
	switch passed := now - h.windowAt; {
	case passed >= healthWindow || passed < 0:
		h.before, h.now, h.windowAt = tally{}, tally{}, now
	case passed >= healthWindow/2 || max(h.now.succeeded, h.now.failed) == math.MaxUint16:
		h.beforeMillis = uint16(passed)
		h.before, h.now, h.windowAt = h.now, tally{}, now
	}
	if e.Verdict == Healthy {
		h.now.succeeded++
		h.failingSince = 0
	} else {
		h.now.failed++
		h.failingSince = cmp.Or(h.failingSince, now)
	}
	h.addLatency(min(max(e.Took.Microseconds(), 1), maxCost))
	h.slow = h.isUsuallySlow()
}

// addLatency adds a time in microseconds to the average.
func (h *health) addLatency(us int64) {
	if h.latency == 0 {
		h.latency = uint32(us)
	} else {
		h.latency = uint32(max(1, int64(h.latency)+(us-int64(h.latency))/averageOver))
	}
}

func (h *health) isUsuallySlow() bool { return h.latency > uint32(slowAfter)*1000 }

func (h *health) counts() (succeeded, failed int) {
	return int(h.now.succeeded) + int(h.before.succeeded), int(h.now.failed) + int(h.before.failed)
}

// throughput returns the attempts per second over the period that the counts cover.
func (h *health) throughput(now Time) float64 {
	period := now - h.windowAt
	if h.before == (tally{}) {
		period = max(period, minThroughputPeriod)
	} else {
		period = max(period+Time(h.beforeMillis), 1)
	}
	succeeded, failed := h.counts()
	return 1000 * float64(succeeded+failed) / float64(period)
}

// cost returns the expected worker time of the next attempt, in microseconds.
func (h *health) cost() int64 {
	return max(int64(h.latency), minCost)
}

// latencies is a histogram of worker times from 1 ms to 3 h, with two classes per power of two.
// When a class saturates, all are halved, which favours recent samples.
type latencies [48]uint8

func (h *latencies) add(d time.Duration) {
	i := latencyClass(d)
	if h[i] == math.MaxUint8 {
		for j := range h {
			h[j] /= 2
		}
	}
	h[i]++
}

// merge adds o's counts to h.
func (h *latencies) merge(o *latencies) {
	for i, n := range o {
		h[i] = uint8(min(int(h[i])+int(n), math.MaxUint8))
	}
}

// latencyClass returns d's histogram class. Each power of two is split into two classes.
func latencyClass(d time.Duration) int {
	ms := uint64(max(d.Milliseconds(), 0))
	if ms == 0 {
		return 0
	}
	octave := bits.Len64(ms) - 1
	upper := 0
	if octave > 0 {
		upper = int(ms >> (octave - 1) & 1)
	}
	return min(1+2*octave+upper, len(latencies{})-1)
}

// classTop returns the exclusive upper bound of class i.
func classTop(i int) time.Duration {
	if i == 0 {
		return time.Millisecond
	}
	octave, upper := (i-1)/2, (i-1)%2
	if octave == 0 {
		return 2 * time.Millisecond
	}
	return time.Duration((2+upper+1)<<(octave-1)) * time.Millisecond
}

// quantile returns an upper bound of the given quantile, or 0 if h is empty.
func (h *latencies) quantile(part float64) time.Duration {
	total := 0
	for _, n := range h {
		total += int(n)
	}
	if total == 0 {
		return 0
	}
	below, want := 0, int(math.Ceil(part*float64(total)))
	for i, n := range h {
		if below += int(n); below >= want {
			return classTop(i)
		}
	}
	return classTop(len(h) - 1)
}
