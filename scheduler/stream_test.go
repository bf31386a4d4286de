package scheduler

import (
	"slices"
	"testing"
	"time"
)

// streaming sends its 2xx immediately, and ends the response when r would respond.
func streaming(r receiver) receiver {
	return streamingFor(shortTimeout, r)
}

// streamingFor sends its 2xx that long before r would respond.
func streamingFor(body time.Duration, r receiver) receiver {
	return func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		id := l.current.id
		v, took, retryAfter := r(w, l)
		if lasts := min(body, took); lasts > time.Second {
			w.in((took - lasts + time.Second).Microseconds(), func() { w.s.Streams(id, w.clock()) })
		}
		return v, took, retryAfter
	}
}

func TestFirstAttemptsDoNotWaitBehindStreams(t *testing.T) {
	job := streaming(around(8 * time.Second))
	for name, c := range map[string]struct {
		receiver receiver
		maxWait  float64
		hasIDs   bool
	}{
		"from the start":         {job, 1, false},
		"ids in the path":        {job, 1, true},
		"after quick sends":      {outage(0, seconds(20), steady(5*time.Millisecond), job), 1, false},
		"ids, after quick sends": {outage(0, seconds(20), steady(5*time.Millisecond), job), 1, true},
		"among quick sends":      {sometimes(0.5, steady(5*time.Millisecond), job), 1, false},
		"a slow 2xx":             {streamingFor(6500*time.Millisecond, steady(8*time.Second)), 12, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSim(t, 1, Options{LaneConcurrency: 160})
			l := w.lane(home, c.receiver)
			l.hasIDs = c.hasIDs
			w.every(func() int64 { return seconds(0.2) }, func() { w.send(l, Fresh, 0) })
			w.run(300)
			if wait := float64(slices.Max(l.waits)) / 1e6; wait > c.maxWait || l.waiting > 1 {
				t.Errorf("a first attempt has waited for %.1f s, and %d still wait", wait, l.waiting)
			}
		})
	}
}

// A pause is followed by a slow start, which limits the pace too.
func TestStreamsRaiseThePaceAfterAPause(t *testing.T) {
	const backlog = 1000
	w := newSim(t, 1, Options{LaneConcurrency: backlog})
	l := w.lane(home, streaming(steady(9*time.Second)))
	w.s.SetLimits(home, LaneLimits{Parallelism: backlog, Paused: true}, w.clock())
	for range backlog {
		w.send(l, Fresh, 0)
	}
	w.s.SetLimits(home, LaneLimits{Parallelism: backlog}, w.clock())
	if w.run(8); l.starts < backlog {
		t.Errorf("%d of %d jobs have started", l.starts, backlog)
	}
}

// A receiver that responds before it queues looks unlimited until its first jobs end, so these are short.
func TestStreamsDoNotFloodAReceiverWithFewWorkers(t *testing.T) {
	const burst = 1000
	for name, c := range map[string]struct {
		job           time.Duration
		respondsFirst bool
	}{
		"a worker responds, 2 s":  {job: 2 * time.Second},
		"a worker responds, 3 s":  {job: 3 * time.Second},
		"responds first, 400 ms":  {job: 400 * time.Millisecond, respondsFirst: true},
		"responds first, 1500 ms": {job: 1500 * time.Millisecond, respondsFirst: true},
		"responds first, 2 s":     {job: 2 * time.Second, respondsFirst: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, runs := newSim(t, 1, Options{LaneConcurrency: 160}), 0
			r := streamingFor(c.job, queued(4, around(c.job), &runs))
			if c.respondsFirst {
				r = streaming(queued(4, around(c.job), &runs))
			}
			l := w.lane(home, r)
			for range burst {
				w.send(l, Fresh, 0)
			}
			if w.run(1000); len(w.live) > 0 || runs > burst {
				t.Errorf("%d jobs are left, and %d runs were repeats", len(w.live), runs-burst)
			}
		})
	}
}
