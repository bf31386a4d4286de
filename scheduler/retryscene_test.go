package scheduler

import (
	"slices"
	"testing"
	"time"
)

// A retryScene runs the real scheduler, and models the engine's defaults for the timeout and the attempts of a send.

const (
	sendTimeout   = 30 * time.Second
	streamTimeout = 15 * time.Minute
	sendAttempts  = 25
	workedWeight  = 5
	minWorkedStep = 7
	lateFailure   = 10 * time.Second

	endless     = 24 * time.Hour
	figureSeeds = 5
)

// sendHistory has the times of one send, and counts its attempts.
type sendHistory struct {
	sentAt      int64
	runs        int // attempts that the receiver has accepted, or let time out
	deliveredAt int64
}

// A retryScene is one host that gets sends with the default policy. Its figures leave out bad sends.
type retryScene struct {
	*ordinaryURL
	history map[ID]*sendHistory
	good    []*sendHistory
	open    int // good sends that have not ended

	firstWaits, retryWaits []int64 // from when the attempt was due
	retriesFrom            int64   // earlier retries are not measured
}

// newRetryScene returns a scene whose receiver r takes as long as it needs. The scene applies the timeout.
func newRetryScene(t *testing.T, seed uint64, hasIDs bool, r receiver) *retryScene {
	c := &retryScene{ordinaryURL: newOrdinaryURL(t, seed, nil), history: map[ID]*sendHistory{}}
	c.url, c.hasIDs, c.receiver = 1, hasIDs, withTimeout(sendTimeout, r)
	c.attempts = 1 // plan adds the retries
	c.onStart = func(_ *simLane, d *simDelivery) { c.noteWait(d) }
	c.onEnd = func(_ *simLane, d *simDelivery, e Ended) { c.plan(d, e) }
	c.storeLate()
	return c
}

// respondingFirst flushes a 2xx immediately, and ends the response when r would respond.
func respondingFirst(r receiver) receiver {
	return streamingFor(endless, withTimeout(streamTimeout, r))
}

func (c *retryScene) sendOne(isBad bool) {
	d, h := c.send(c.simLane, Fresh, 0), &sendHistory{sentAt: c.at}
	d.bad, c.history[d.id] = isBad, h
	if !isBad {
		c.good = append(c.good, h)
		c.open++
	}
}

func (c *retryScene) sendBurst(size int) {
	for range size {
		c.sendOne(false)
	}
}

// sendBatches sends a batch at each interval, for length seconds. Every twentieth send is bad.
func (c *retryScene) sendBatches(size int, interval func() float64, length float64) {
	c.retriesFrom = seconds(0.8 * length)
	for n := 0; c.at < seconds(length); c.run(interval()) {
		for range size {
			n++
			c.sendOne(n%20 == 0)
		}
	}
	for _, d := range c.live {
		if !d.busy && d.added <= c.at {
			c.noteWait(d)
		}
	}
}

func (c *retryScene) sendAtRandom(perSecond, length float64) {
	c.sendBatches(1, func() float64 { return c.rnd.ExpFloat64() / perSecond }, length)
}

// plan ends a send or adds its retry.
func (c *retryScene) plan(d *simDelivery, e Ended) {
	h := c.history[d.id]
	h.runs += int(b2i(e.Verdict == Healthy || e.Took >= time.Second))
	if e.Verdict == Healthy {
		h.deliveredAt = c.at
		c.open -= int(b2i(!d.bad))
		return
	}
	due, ok := c.planRetryOfSend(d, e)
	if !ok {
		c.open -= int(b2i(!d.bad))
		return
	}
	retry := Item{ID: d.id, Due: due, Attempt: d.item.Attempt + 1, Class: Retry, URL: d.item.URL}
	c.in(seconds(0.005), func() { // after sim.record
		c.live[d.id] = d
		d.lane.waiting++
		c.add(d, retry)
	})
}

func (c *retryScene) noteWait(d *simDelivery) {
	switch {
	case d.bad:
	case d.item.Attempt == 1:
		c.firstWaits = append(c.firstWaits, c.at-d.added)
	case c.at >= c.retriesFrom:
		c.retryWaits = append(c.retryWaits, c.at-d.added)
	}
}

// finish runs until the good sends have ended, for a day at most.
func (c *retryScene) finish() {
	c.runUntil(func() bool { return c.open == 0 || c.at > seconds(endless.Seconds()) })
}

// sendFigures are the results of a scene's good sends. Times are in seconds.
type sendFigures struct {
	runs, twice, undelivered float64
	arrival                  float64 // the p90 of the time from a send to its delivery
	longestWait              float64 // for a first attempt
}

// meanFigures plays a scene to its end with several seeds.
func meanFigures(begin func(seed uint64) *retryScene) (mean sendFigures) {
	for seed := range uint64(figureSeeds) {
		c := begin(seed + 1)
		c.finish()
		var arrivals []int64
		for _, h := range c.good {
			mean.runs += float64(h.runs) / figureSeeds
			mean.twice += float64(b2i(h.runs > 1)) / figureSeeds
			if h.deliveredAt == 0 {
				mean.undelivered += 1.0 / figureSeeds
			} else {
				arrivals = append(arrivals, h.deliveredAt-h.sentAt)
			}
		}
		mean.arrival += quantileOf(arrivals, 0.9).Seconds() / figureSeeds
		mean.longestWait += quantileOf(c.firstWaits, 1).Seconds() / figureSeeds
	}
	return mean
}

// workerPool is a server with one queue for its workers. It also runs the requests that have timed out.
func workerPool(workers int, work receiver) receiver {
	freeAt := make([]int64, workers)
	return func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		_, length, _ := work(w, l)
		worker := slices.Index(freeAt, slices.Min(freeAt))
		freeAt[worker] = max(freeAt[worker], w.at) + length.Microseconds()
		return Healthy, time.Duration(freeAt[worker]-w.at) * time.Microsecond, 0
	}
}

func burstFigures(t *testing.T, size int, hasIDs bool, workers int, work time.Duration) sendFigures {
	return meanFigures(func(seed uint64) *retryScene {
		c := newRetryScene(t, seed, hasIDs, workerPool(workers, around(work)))
		c.sendBurst(size)
		return c
	})
}
