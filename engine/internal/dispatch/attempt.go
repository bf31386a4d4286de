package dispatch

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/catalog"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

// An attempter makes one attempt at a time, and reuses its buffers between attempts.
type attempter struct {
	opts *Options

	// The current attempt.
	found   state.Stored
	record  delivery.Record
	cipher  seal.Delivery // set if the record is sealed
	url     uint64        // Target.URLHash of the record
	route   route
	request transport.Request
	result  transport.Result
	ended   scheduler.Ended // feedback for the scheduler

	undecided bool // see errUndecided

	// The last attempt's remote address, with its text cached.
	remote     netip.Addr
	remoteText string
}

// A route is the result of resolving a delivery: where its request goes, or why none is made.
type route struct {
	target *delivery.Target
	policy retryPolicy
	ending *ending // if not nil, no request is made

	// For a message whose application and endpoint exist.
	app      *catalog.View
	endpoint *fanout.Endpoint
}

// An ending is a reason to end a delivery without a request.
type ending struct {
	status  delivery.Status
	outcome delivery.Outcome
	text    string
}

// The endings. A delivery that could be sent again becomes a dead letter, so that its owner finds
// it. It is canceled only if its owner has deleted what it needs.
var (
	expired        = &ending{delivery.DeadLetter, delivery.OutcomeFailed, "expired: the delivery's expires_at had passed"}
	domainRemoved  = &ending{delivery.Rejected, delivery.OutcomeRejected, "canceled: the destination's domain is no longer verified"}
	accountDeleted = &ending{delivery.Rejected, delivery.OutcomeRejected, "canceled: the account was deleted"}

	endpointDisabled = &ending{delivery.Rejected, delivery.OutcomeRejected, "canceled: not sent, because the endpoint is disabled"}
	unsubscribed     = &ending{delivery.Rejected, delivery.OutcomeRejected, "canceled: not sent, because the endpoint no longer subscribes to the message"}
	appDeleted       = &ending{delivery.Canceled, delivery.OutcomeRejected, "canceled: the application was deleted"}
	endpointDeleted  = &ending{delivery.Canceled, delivery.OutcomeRejected, "canceled: the endpoint was deleted"}
	payloadGone      = &ending{delivery.Canceled, delivery.OutcomeRejected, "canceled: the payload has expired or was expunged"}
)

// attempt makes one attempt and returns its record. It returns nil without an attempt if the
// delivery has finished, cannot be read or waits for the clock. now is approximately the time.
func (w *attempter) attempt(next scheduler.Dispatch, now time.Time) *attemptResult {
	w.ended, w.undecided = scheduler.Ended{}, false
	defer w.forget()
	if err := w.resolve(next, now); err != nil {
		w.reportUnreadable(next, err)
		return nil
	}
	if w.url = next.Item.URL; w.url == 0 {
		w.url = w.record.Target.URLHash()
	}
	if next.NewURL {
		w.opts.Destinations.NoteURL(account.ID(w.record.Account), w.url, &w.record.Target)
	}
	made := delivery.Attempt{Number: int(next.Item.Attempt), Manual: w.isManual()}
	if w.route.target.URL != w.record.Target.URL {
		made.URL = w.route.target.URL
	}
	if end := w.route.ending; end != nil {
		made.Outcome, made.Error, made.StartedAt, made.CreatedAt = end.outcome, end.text, now, now
		return w.encode(next.Lane, &made, end.status)
	}
	w.send()
	w.classify(&made)
	return w.encode(next.Lane, &made, w.plan(&made))
}

// forget drops the references of a finished attempt. An idle worker must not keep a payload alive.
func (w *attempter) forget() { w.found, w.route, w.request.Body = state.Stored{}, route{}, nil }

// isManual reports whether a resend asked for the current attempt.
func (w *attempter) isManual() bool {
	return w.found.Row.Resends.Waiting > 0 || w.record.Message.Manual
}

// resolve reads a delivery, and sets w.route and w.request.
func (w *attempter) resolve(next scheduler.Dispatch, now time.Time) error {
	a, rec := account.ID(next.Lane.Account), &w.record
	body, err := w.load(a, delivery.ID(next.Item.ID), next.Item.Attempt)
	if err != nil {
		return err
	}
	w.route = route{target: &rec.Target}
	w.request = transport.Request{
		Method:     rec.Method,
		Timeout:    rec.Policy.Timeout,
		DeliveryID: rec.ID.String(),
		Attempt:    int(next.Item.Attempt),
		Headers:    w.request.Headers[:0],
		Secrets:    w.request.Secrets[:0],
		RetryOn:    w.request.RetryOn[:0],
	}
	if rec.OfMessage() {
		err = w.resolveMessage(now)
	} else {
		err = w.resolveSend(body)
	}
	switch t := w.route.target; {
	case err != nil, w.route.ending != nil:
	case !w.opts.Core.State().Directory().Has(a):
		w.route.ending = accountDeleted
	case !w.opts.Covers(a, t.Host):
		w.route.ending = domainRemoved
	default:
		w.request.Scheme, w.request.Host, w.request.Port, w.request.URI = t.Scheme, t.Host, t.Port, t.URI
	}
	return err
}

// load reads the delivery that waits for an attempt, and returns its decrypted body.
func (w *attempter) load(a account.ID, id delivery.ID, attempt uint32) (body []byte, err error) {
	rec := &w.record
	err = w.opts.Core.Read(func(st *state.State) (err error) {
		if w.found, body, err = st.FindPending(a, id, attempt); err != nil {
			return err
		}
		if err := w.found.Row.DecodeRecord(rec); err != nil || rec.OrderingKey == "" {
			return err
		}
		return st.ProbeOrder(rec)
	})
	switch {
	case err != nil:
		return nil, err
	case delivery.BodyCRC(body) != rec.BodyCRC:
		return nil, errors.New("the body does not match its checksum")
	case !rec.Sealed:
		return body, nil
	}
	if w.cipher, err = w.opts.Vault.Sealer(a, id); err != nil {
		return nil, err
	}
	if err = rec.OpenHeaders(w.cipher); err != nil {
		return nil, err
	}
	return w.cipher.Open(seal.Body, body)
}

// reportUnreadable handles the error of resolve.
func (w *attempter) reportUnreadable(next scheduler.Dispatch, err error) {
	c, a, id := w.opts.Core, account.ID(next.Lane.Account), delivery.ID(next.Item.ID)
	switch file, damaged := state.DamagedFile(err); {
	case errors.Is(err, state.ErrNotFound): // it has finished
	case errors.Is(err, errUndecided):
		w.undecided = true
	case damaged:
		c.Logger.Error("a delivery is not attempted because a state file is damaged; it stays pending", "delivery", id, "account", a, "file", file)
	case !c.State().Directory().Has(a): // the account and its data key were just deleted
	default:
		c.Fail(fmt.Errorf("engine: read delivery %s for attempt %d: %w", id, next.Item.Attempt, err))
	}
}

// send makes the request.
func (w *attempter) send() {
	inFlight := &w.opts.Core.Metrics.InFlight
	inFlight.Add(1)
	defer inFlight.Add(-1)
	w.opts.Egress.Do(&w.request, &w.result)
	if w.route.policy.repeatsImmediately(&w.result) {
		w.opts.Egress.Do(&w.request, &w.result)
	}
}

// plan returns the status of the delivery after a request, and sets the time of the next attempt.
func (w *attempter) plan(made *delivery.Attempt) delivery.Status {
	row := &w.found.Row
	if made.Outcome == delivery.OutcomeDelivered {
		return delivery.Delivered
	}
	manual, failures := row.Resends.Waiting > 0, made.Number-row.Base-row.Resends.Made
	if manual {
		failures = 1
	}
	due, status := w.route.policy.next(&w.record.Policy, failures, &w.result, made.CreatedAt)
	w.ended.RetryAfter = w.route.policy.limitPause(w.ended.RetryAfter, due.Sub(made.CreatedAt))
	switch {
	case manual && row.Resends.HasPlan: // it is not retried, and leaves the plan as it is
		made.NextAttemptAt = time.UnixMilli(max(row.Resends.Plan, made.CreatedAt.UnixMilli())).UTC()
		return delivery.Retrying
	case manual, status == delivery.Retrying && failures >= w.record.Policy.MaxAttempts:
		return delivery.DeadLetter
	}
	made.NextAttemptAt = due
	return status
}
