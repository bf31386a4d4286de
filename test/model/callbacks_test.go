package model

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
)

// callbackURL gets the callbacks of sends. Like operational webhooks, they always succeed.
const callbackURL = "https://" + operationalHost + "/callback"

// callbacks predicts the callbacks of one send.
type callbacks struct {
	wanted, eachAttempt bool
	due                 []string          // describes each that must have been created
	arrived             map[string]string // the same for each that has arrived, by its id
}

type callbackView struct {
	Deliveries []struct {
		ID string `json:"queue_id"`
	} `json:"deliveries"`
}

// addTo gives both callbacks to the body of every second send.
func (c *callbacks) addTo(send object, rng *rand.Rand) {
	if c.wanted, c.eachAttempt = rng.IntN(2) == 0, rng.IntN(2) == 0; c.wanted {
		send["callback"], send["failure_callback"] = object{"target": callbackURL, "each_attempt": c.eachAttempt}, object{"target": callbackURL}
		c.arrived = map[string]string{}
	}
}

// expectCallbacks notes the callbacks of the last attempt, which was not canceled.
func (d *entry) expectCallbacks() {
	c, n := &d.callbacks, len(d.attempts)
	expect := func(kind string, is bool) {
		if c.wanted && is {
			c.due = append(c.due, describeCallback(kind, n, d.status(), d.attempts[n-1].status))
		}
	}
	expect("delivery.retrying", d.pending() && c.eachAttempt)
	expect("delivery.ended", !d.pending())
	expect("delivery.failed", d.dead())
}

func describeCallback(kind string, attempt int, status string, response int) string {
	return fmt.Sprintf("%s after attempt %d: %s with %d", kind, attempt, status, response)
}

// receiveCallback notes a callback. A power cut may repeat one, with the same id.
func (w *world) receiveCallback(r *request) {
	got := decode[struct {
		Type     string `json:"type"`
		ID       string `json:"queue_id"`
		Status   string `json:"status"`
		Attempt  int    `json:"attempt"`
		Response struct {
			Status int `json:"status"`
		} `json:"response"`
	}](w, []byte(r.body))
	d := w.byID[got.ID]
	if d == nil || !d.callbacks.wanted {
		w.failf("a callback that should not exist: %s", r.body)
	}
	d.callbacks.arrived[r.deliveryID] = describeCallback(got.Type, got.Attempt, got.Status, got.Response.Status)
	w.logf("  callback of %s: %s", d.name, d.callbacks.arrived[r.deliveryID])
	r.response <- http.StatusOK
}

// checkCallbacks checks that a delivery names each callback that is due, and that no other exists.
func (w *world) checkCallbacks(d *entry, got *deliveryView) {
	c := &d.callbacks
	if !c.wanted {
		return
	}
	var named, listed, arrived []string
	for _, callback := range append(got.Callback.Deliveries, got.FailureCallback.Deliveries...) {
		named = append(named, callback.ID)
		if text, ok := c.arrived[callback.ID]; ok {
			arrived = append(arrived, text)
		}
	}
	pending := 0
	for _, callback := range list[listedDelivery](w, "/v1/deliveries?callback_of="+d.id+"&") {
		if _, ok := c.arrived[callback.ID]; !ok && callback.Status == queued {
			pending++
		}
		listed = append(listed, callback.ID)
	}
	w.compare("the list of the callbacks of "+d.name, listed, named)
	if len(named) != len(c.due) || len(c.arrived)+pending != len(c.due) {
		w.failf("%s has %d callbacks, of which %d have arrived; want %s", d.name, len(named), len(c.arrived), strings.Join(c.due, "; "))
	}
	if pending == 0 {
		w.compare("the callbacks of "+d.name, arrived, c.due)
	}
}
