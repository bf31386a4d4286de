package model

import "math/rand/v2"

// An order is the ledger's copy of an ordering key, or of an ordered endpoint's. It predicts only
// whether the order is blocked, not whose turn it is.
type order struct {
	blocker *entry // the dead letter for which the others wait, or nil
}

// blocker returns the dead letter that only a person can take out of an endpoint's way, or nil.
func (e *endpoint) blocker() *entry {
	if e.order == nil || e.disabled || e.deleted {
		return nil
	}
	return e.order.blocker
}

// blocker returns the dead letter that blocks the delivery's order, or nil.
func (d *entry) blocker() *entry {
	switch {
	case d.order == nil:
		return nil
	case d.message != nil:
		return d.endpoint.blocker()
	}
	return d.order.blocker
}

// block notes that a delivery has ended. A message that is rejected lets the others go.
func (d *entry) block() {
	if d.order != nil && d.dead() && (d.message == nil || d.final == deadLetter) {
		d.order.blocker = d
	}
}

// unblock notes that a delivery is pending again.
func (d *entry) unblock() {
	if d.order != nil && d.order.blocker == d {
		d.order.blocker = nil
	}
}

// mayLoseAttempt reports whether a resend could make an ordered message wait again during an attempt,
// whose result the server then drops.
func (d *entry) mayLoseAttempt() bool {
	return d.message != nil && d.endpoint.order != nil && !d.pending() && d.inFlight != nil
}

// sendInOrder makes several sends with the one ordering key.
func (w *world) sendInOrder(rng *rand.Rand) {
	for range 1 + rng.IntN(3) {
		w.sendWith(rng, nil, &w.orderingKey)
	}
}

func (w *world) skipBlocker(rng *rand.Rand) {
	if e := pick(rng, w.endpoints, func(e *endpoint) bool { return e.blocker() != nil }); e != nil {
		w.skipAt(e)
	}
}

func (w *world) skipAt(e *endpoint) {
	w.logf("skip %s", e.blocker().name)
	w.call("POST", e.path()+"/order/skip", object{"msgId": e.blocker().message.id}, 204)
	e.blocker().skips++
	e.order.blocker = nil
}

// setDisabled disables or enables an endpoint. Disabling releases its order. A message that fails
// for good afterwards is released only a little later, so the server says whether it still blocks.
func (w *world) setDisabled(e *endpoint, disabled bool) {
	e.disabled, e.disabledByServer = disabled, false
	w.patch(e, object{"disabled": disabled})
	type orderView struct {
		First struct {
			State string `json:"state"`
		} `json:"first"`
	}
	if e.order != nil && (disabled || get[orderView](w, e.path()+"/order").First.State != "failed") {
		e.order.blocker = nil
	}
}
