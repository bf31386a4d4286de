package model

import (
	"net/http"
	"slices"
	"time"
)

// The statuses of /v1.
const (
	queued     = "queued"
	retrying   = "retrying"
	delivered  = "delivered"
	rejected   = "rejected"
	deadLetter = "dead_letter"
	canceled   = "canceled"
)

// The statuses of /api/v1, in the order of their numbers.
var progressNames = []string{"success", "pending", "fail", "sending", canceled}

// An endpoint is the ledger's copy of an endpoint.
type endpoint struct {
	name, id   string
	host       *host
	eventTypes []string // nil for all
	rate       int
	order      *order // nil unless it is ordered

	disabled, deleted, paused bool
	disabledByServer          bool

	health       health
	firstFailure time.Time      // true time
	failingSince time.Time      // true time of its first failure since the last success
	overdue      bool           // it has just failed after failing for disableAfter
	streak       period         // its failures since a success, a change or a start
	reportedAt   time.Time      // of the last operational webhook about one of its attempts
	resumedAt    time.Time      // true time
	webhooks     map[string]int // operational webhooks that its changes must cause, by type
}

type period struct{ first, last time.Time }

func (e *endpoint) subscribes(m *message) bool {
	return e.eventTypes == nil || slices.Contains(e.eventTypes, m.eventType)
}

// A message is an accepted message.
type message struct {
	name, id  string // the name is also its eventId
	eventType string
	date      time.Time // of its acceptance, by the server's clock
	deliverAt time.Time // or zero
	expunged  bool
}

// An attempt is a request that a receiver has responded to, or an ending without a request.
type attempt struct {
	url    string
	status int    // 0 without a response
	cause  string // part of the error; "" after a success
	manual bool
	unsent bool // it ends the delivery without a request

	final string // the status that it gives to a delivery whatever retries are left, or ""

	// Changes that were made while it was in flight.
	outdated bool      // of the target or the policy, so its failure ends nothing
	movedTo  time.Time // of the time; zero if there was none, or if the time is not known
}

func (a attempt) succeeded() bool { return a.cause == "" }

// An entry predicts the state of one delivery: a send, or a message at an endpoint.
type entry struct {
	name, id string
	body     string
	date     time.Time // of its acceptance, by the server's clock

	message  *message // nil for a send
	endpoint *endpoint
	order    *order // nil unless it takes turns by an ordering key

	host      *host     // of a send
	expiresAt time.Time // of a send, or zero
	turn      *turn     // of a send in the queue, or nil
	callbacks callbacks // of a send

	final    string // "" while it is pending
	planned  bool   // a first attempt or a retry is planned
	failures int    // of planned attempts, since it was accepted or replayed
	budget   int    // of failures
	pauses   int    // short ones that its receiver has asked for since then; they are no failures
	resends  int    // manual attempts that have not ended
	requeued bool   // it was replayed or resent
	arrived  bool   // it is a message, and an attempt has succeeded

	attempts  []attempt
	cancels   int      // /api/v1 shows each as a canceled attempt
	skips     int      // and each of these as a failed one
	exhausted int      // how often the server has given it up
	inFlight  *request // or nil

	// What its receivers have responded, including attempts whose record a power cut has lost.
	everFailed, everSucceeded bool

	due       time.Time // of its planned attempt, as first shown; zero if unknown
	shownNext time.Time // next_attempt_at at the last check
	checked   string    // summary of its state at the last check
}

func (d *entry) pending() bool { return d.final == "" }
func (d *entry) dead() bool    { return d.final == deadLetter || d.final == rejected }

// status returns the status under /v1.
func (d *entry) status() string {
	switch {
	case !d.pending():
		return d.final
	case len(d.attempts) == 0 && !d.requeued:
		return queued
	}
	return retrying
}

// attempted reports whether /api/v1 shows an attempt.
func (d *entry) attempted() bool { return len(d.attempts)+d.cancels > 0 }

// progress returns the status under /api/v1.
func (d *entry) progress() string {
	switch {
	case d.final == delivered:
		return "success"
	case d.final == canceled:
		return canceled
	case !d.pending():
		return "fail"
	case d.attempted():
		return "sending"
	}
	return "pending"
}

// destination returns the host of the next attempt.
func (d *entry) destination() *host {
	if d.message != nil {
		return d.endpoint.host
	}
	return d.host
}

// ending returns the attempt that ends the delivery without a request, if one is justified now.
func (d *entry) ending(now time.Time) (a attempt, ok bool) {
	a = attempt{url: d.destination().url(), manual: d.resends > 0, unsent: true}
	switch e := d.endpoint; {
	case d.message == nil:
		a.cause, a.final = "expired", deadLetter
		return a, !d.expiresAt.IsZero() && !d.requeued && !now.Before(d.expiresAt)
	case e.deleted:
		a.cause, a.final = "the endpoint was deleted", canceled
	case e.disabled:
		a.cause, a.final = "the endpoint is disabled", rejected
	case !a.manual && !e.subscribes(d.message):
		a.cause, a.final = "the endpoint no longer subscribes", canceled
	case d.message.expunged:
		a.cause, a.final = "expunged", canceled
	}
	return a, a.cause != ""
}

// isLastChance reports whether the server gives the message up if the next attempt fails.
func (d *entry) isLastChance() bool {
	return d.message != nil && d.resends == 0 && !d.arrived && d.failures+1 >= d.budget
}

// isShortPause reports whether a message is retried beside its schedule. Every 429 asks for three seconds.
func (d *entry) isShortPause(a attempt) bool {
	return d.message != nil && !a.manual && a.status == http.StatusTooManyRequests && d.pauses < 5
}

// record adds an attempt that has ended.
func (d *entry) record(a attempt) {
	d.attempts = append(d.attempts, a)
	d.arrived = d.arrived || d.message != nil && a.succeeded()
	if !d.pending() { // canceled during the attempt
		d.finish(d.final)
		return
	}
	defer d.expectCallbacks()
	if a.manual {
		d.resends = max(d.resends-1, 0)
	} else if d.isShortPause(a) {
		d.pauses++
		d.due = a.movedTo
	} else {
		d.failures++
		d.planned, d.due = d.planned && (a.outdated || a.final == "" && d.failures < d.budget), a.movedTo
	}
	switch d.planned = d.planned && !a.succeeded(); {
	case d.planned || d.resends > 0:
	case a.final != "":
		d.finish(a.final)
	default:
		d.finish(deadLetter)
	}
	d.block()
}

// finish ends the delivery. A message that has ever arrived is delivered.
func (d *entry) finish(status string) {
	d.final, d.planned, d.resends, d.due = status, false, 0, time.Time{}
	if d.arrived {
		d.final = delivered
	}
}

func (d *entry) cancel() {
	if d.message != nil && !d.arrived {
		d.cancels++
	}
	d.finish(canceled)
}

// replay starts a new plan.
func (d *entry) replay() {
	d.final, d.planned, d.failures, d.pauses, d.requeued = "", true, 0, 0, true
	d.unblock()
	if d.turn != nil {
		d.turn.started = false
	}
}

// resend adds a manual attempt. A scheduled message that has ended then joins its endpoint's order.
func (d *entry) resend() {
	if !d.pending() {
		d.order = d.endpoint.order
	}
	d.final, d.resends, d.requeued = "", d.resends+1, true
	d.unblock()
}
