package model

import (
	"math/rand/v2"
	"slices"
)

const queuePath = "/v1/queues/jobs"

// A namedQueue is the ledger's copy of the one queue, which some sends join.
type namedQueue struct {
	parallelism int // 0 stands for the default
	paused      bool
}

// A turn is what the ledger knows of a delivery's place in the queue.
type turn struct {
	widest  int  // the queue's highest parallelism since the delivery was accepted
	started bool // it has had a request since it was accepted or replayed
}

func (d *entry) inQueue() bool { return d.turn != nil && d.pending() }

// enqueue sends several deliveries through the queue.
func (w *world) enqueue(rng *rand.Rand) {
	for range 1 + rng.IntN(4) {
		w.sendWith(rng, &turn{widest: max(w.queue.parallelism, 1)}, nil)
	}
}

func (w *world) changeQueue(rng *rand.Rand) {
	if rng.IntN(6) > 0 {
		w.setQueue(namedQueue{parallelism: 1 + rng.IntN(3), paused: rng.IntN(3) == 0})
		return
	}
	w.logf("delete the queue")
	w.call("DELETE", queuePath+"?cancel=true", nil, 200, 404)
	w.queue = namedQueue{}
	for _, d := range w.entries {
		if d.inQueue() {
			d.cancel()
		}
	}
}

func (w *world) setQueue(q namedQueue) {
	w.logf("set the queue to %+v", q)
	w.call("POST", "/v1/queues", object{"name": "jobs", "parallelism": q.parallelism, "paused": q.paused}, 200, 201)
	w.queue = q
	for _, d := range w.entries {
		if d.turn != nil {
			d.turn.widest = max(d.turn.widest, q.parallelism)
		}
	}
}

// checkTurn checks that the queue allows a request for d. Besides d, the started deliveries have
// their turn, and so have the earlier ones. A replayed delivery may have joined after them, though.
func (w *world) checkTurn(d *entry) {
	if w.queue.paused {
		w.failf("%s is sent although its queue is paused", d.name)
	}
	d.turn.started = true
	turns, allowed, position := 0, 0, slices.Index(w.entries, d)
	for i, other := range w.entries {
		if other.inQueue() && (other.turn.started || i < position && !other.requeued) {
			turns, allowed = turns+1, max(allowed, other.turn.widest)
		}
	}
	if turns > allowed {
		w.failf("%s is sent while %d deliveries have their turn, with a parallelism of %d", d.name, turns, allowed)
	}
}

// checkQueue checks the lag, and that the queue's deliveries agree with it on why they wait.
func (w *world) checkQueue() {
	got := decode[struct {
		Lag    int  `json:"lag"`
		Active int  `json:"active"`
		Paused bool `json:"paused"`
	}](w, w.call("GET", queuePath, nil, 200, 404))
	lag, behind := 0, 0
	for _, d := range w.entries {
		if !d.inQueue() {
			continue
		}
		lag++
		reason := get[struct {
			Text string `json:"waiting_for"`
		}](w, d.path()).Text
		if waits := d.inFlight == nil; waits != (reason != "") || waits && w.queue.paused != (reason == "paused") {
			w.failf("%s waits for %q", d.name, reason)
		} else if reason == "queue" {
			behind++
		}
	}
	if got.Lag != lag || got.Paused != w.queue.paused || !got.Paused && got.Active != lag-behind {
		w.failf("the queue is %+v, want a lag of %d with %d waiting, and %+v", got, lag, behind, w.queue)
	}
}
