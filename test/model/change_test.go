package model

import (
	"math/rand/v2"
	"time"
)

// moveDelivery runs a delivery now, or moves its next attempt.
func (w *world) moveDelivery(rng *rand.Rand) {
	d := w.pickEntry(rng, (*entry).pending)
	if d == nil || !d.expiresAt.IsZero() && w.script.Config.Leaps { // which of the server's times counts is not known
		return
	}
	delay := oneOf(rng, 0, 0, 3*time.Second, time.Minute)
	method, path, body, status := "PATCH", d.path(), object{"delay_ms": delay.Milliseconds()}, 200
	isRun := delay == 0 && rng.IntN(2) == 0 // an attempt in flight counts as a run, but not as a change
	if isRun {
		method, path, body, status = "POST", path+"/run", nil, 202
	}
	w.logf("move %s to %v from now", d.name, delay)
	expires := !d.expiresAt.IsZero() && !d.requeued && !time.Now().Add(delay).Before(d.expiresAt)
	if !d.pending() || expires || d.resends > 0 && delay > 0 {
		w.call(method, path, body, 409)
		return
	}
	want := w.server.engine.Now().Add(delay).Truncate(time.Second)    // as the API shows it
	latest := w.server.engine.Now().Add(max(delay, time.Millisecond)) // during an attempt, now is a millisecond later
	shown := decode[deliveryView](w, w.call(method, path, body, status))
	if got := shown.Next; len(shown.Attempts) == len(d.attempts) && (got.After(latest) || delay > 0 && got.Before(want)) {
		w.failf("%s is due %v after the time that it was moved to", d.name, got.Sub(want))
	}
	if d.checked = ""; d.resends > 0 {
		return // the resend is the run, and the plan stays
	}
	if d.due = (time.Time{}); (delay > 0 || !isRun && d.inFlight != nil) && want.Equal(time.Now().Add(delay).Truncate(time.Second)) {
		d.due = latest.Truncate(time.Second)
	}
	if d.inFlight != nil {
		d.inFlight.result.movedTo = d.due
	}
}

// retarget gives a send another host and number of attempts, and replays it if it is a dead letter.
func (w *world) retarget(rng *rand.Rand) {
	d := w.pickEntry(rng, func(d *entry) bool { return d.message == nil && (d.pending() || d.dead()) })
	if d == nil {
		return
	}
	h, budget := oneOf(rng, w.hosts...), 1+rng.IntN(4)
	w.logf("point %s at %s, with %d attempts", d.name, h.name, budget)
	body := object{"target": h.url(), "delivery": object{"max_attempts": budget}, "replay": true}
	if d.message != nil || !d.pending() && !d.dead() {
		w.call("PATCH", d.path(), body, 409)
		return
	}
	w.call("PATCH", d.path(), body, 200)
	d.budget = budget
	d.pointAt(h)
}

// moveReceiver points all sends of one host at another, and replays its dead letters there.
func (w *world) moveReceiver(rng *rand.Rand) {
	from, to := oneOf(rng, w.hosts...), oneOf(rng, w.hosts...)
	change := object{"replace_prefix": object{"from": "https://" + from.name, "to": "https://" + to.name}, "replay": true}
	w.runJob("/v1/deliveries/change", object{"filter": object{}, "change": change},
		func(d *entry) bool { return d.host == from && (d.pending() || d.dead()) },
		func(d *entry) { d.pointAt(to) })
}

func (d *entry) pointAt(h *host) {
	if d.host, d.checked = h, ""; d.dead() {
		d.replay()
	}
	if d.inFlight != nil {
		d.inFlight.result.outdated = true
	}
}
