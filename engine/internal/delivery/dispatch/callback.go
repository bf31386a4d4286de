package dispatch

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/callbackbody"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/transport"
)

// A CallbackIntake is the part of the engine's intake that callbacks use.
type CallbackIntake interface {
	// Prepare encodes the command that accepts a callback of source.
	Prepare(source *delivery.Record, c *delivery.Callback, body []byte, now time.Time) (core.Command, error)
}

const (
	// maxResponseBytes bounds the response body in a callback.
	maxResponseBytes = 1 << 20

	// A large response waits up to maxResponseWait for its claim, and asks again after claimPause.
	maxResponseWait, claimPause = 10 * time.Second, 10 * time.Millisecond

	// A callback waits for a pending replay for as long again as that has taken, within these bounds.
	minReplayWait, maxReplayWait = time.Second, 10 * time.Minute

	// maxLargeReports bounds the commands with large bodies that are being built or wait for the log.
	// The scheduler's claims cannot, because they end before the command is queued.
	maxLargeReports = 4
)

// checkReplay looks at the delivery of the current callback, if that reports a permanent failure. The
// callback is outdated once a replay has had a result of its own. It waits while a replay is pending,
// because a replay that is canceled reports nothing.
func (w *attempter) checkReplay() (isOutdated bool, err error) {
	rec := &w.record
	id, err := delivery.ParseID(rec.CallbackOf)
	if err != nil || rec.QStash.Enabled {
		return false, nil
	}
	var source state.Stored
	var attempts []delivery.Attempt
	_ = w.opts.Core.Read(func(st *state.State) (err error) { // if its delivery is gone or unreadable, the callback is sent
		if source, err = st.Find(account.ID(rec.Account), id); err == nil && source.Row.Replayed {
			attempts, err = source.Row.DecodeAttempts()
		}
		return err
	})
	reported := slices.IndexFunc(attempts, func(a delivery.Attempt) bool {
		return a.FailureCallbackID == rec.ID || a.CallbackID == rec.ID && a.IsFinalFailure()
	})
	if reported < 0 {
		return false, nil
	}
	isOutdated = slices.ContainsFunc(attempts[reported+1:], func(a delivery.Attempt) bool {
		return a.Succeeded() || !a.FailureCallbackID.IsZero() || !a.CallbackID.IsZero() && a.IsFinalFailure()
	})
	if isOutdated || source.Status.Final() {
		return isOutdated, nil
	}
	return false, w.waitForReplay(time.UnixMilli(source.Row.ReplayDue))
}

// waitForReplay moves the current attempt to a later time, which uses up no attempt. It returns
// state.ErrNotFound, as for any delivery that has moved.
func (w *attempter) waitForReplay(began time.Time) error {
	now := w.opts.Core.Timestamp()
	due := now.Add(min(max(now.Sub(began).Abs(), minReplayWait), maxReplayWait))
	move := command.Amend{
		Account: account.ID(w.record.Account), At: now.UnixMilli(),
		Amendments: []command.Amendment{{ID: w.record.ID, Due: due.UnixMilli()}},
	}
	// After an error this node does not lead or has stopped, and the next leader makes the attempt.
	_ = w.opts.Core.Log.AppendLater(w.dispatcher.term, command.AppendAmend(nil, &move), nil)
	return state.ErrNotFound
}

// captureResponse makes the transport keep the response for the callbacks of the current send.
func (w *attempter) captureResponse() {
	if w.record.WithholdResponse {
		return
	}
	if w.capture == nil {
		w.capture = &transport.Capture{MaxBytes: maxResponseBytes, Reserve: w.claimResponse}
	}
	w.capture.OnlyFailures, w.request.Capture = w.record.Callback == nil, w.capture
}

// claimResponse counts a large response as a payload in flight, until the attempt ends. The
// receiver's socket holds the response while it waits. It leaves half of the remaining time to read
// the response, because a stream fails at the deadline.
func (w *attempter) claimResponse(bytes int, deadline time.Time) bool {
	d := w.dispatcher
	end := time.Now().Add(min(time.Until(deadline)/2, maxResponseWait))
	for {
		d.mu.Lock()
		granted := d.sched.Extend(w.next.Item.ID, int64(bytes))
		w.extended = w.extended || granted
		d.mu.Unlock()
		if granted || !time.Now().Before(end) {
			return granted
		}
		time.Sleep(claimPause)
	}
}

// encodeWithCallbacks sets done.cmd to the record of an attempt, with the callbacks that are due.
//
// Where the disk or a log entry lacks space, it shortens their bodies, which say so. It takes
// copies, so that the originals stay on the stack of attempts without callbacks.
func (w *attempter) encodeWithCallbacks(done *attemptResult, c command.Attempt, made delivery.Attempt) {
	rec := &w.record
	if c.Status.Dead() && rec.Callback != nil && rec.Callback.EachAttempt && w.isOvertaken(&made) {
		// The applier would plan this retry too, but could only drop the report.
		c.Status, c.NextDue, made.NextAttemptAt = delivery.Retrying, c.UpdatedAt, made.CreatedAt
	}
	var due [2]*delivery.Callback
	if rec.Callback != nil && (c.Status.Final() || rec.Callback.EachAttempt) {
		due[0] = rec.Callback
	}
	if c.Status.Dead() {
		due[1] = rec.FailureCallback
	}
	done.cmd = command.AppendAttempt(done.cmd, &c, &made)
	if due[0] == nil && due[1] == nil {
		return
	}
	r := w.beginReport(done, &made, c.Status)
	maxBytes := max(len(r.Request.Body), len(r.Response.Body), 2*callbackbody.ShortBytes)
	if w.opts.Core.Space.IsFull() {
		maxBytes = callbackbody.ShortBytes
	}
	for ; ; maxBytes /= 2 {
		r.Shorten(maxBytes)
		cmd, err := w.withCallbacks(&c, &r, due)
		switch {
		case err == nil:
			w.opts.Core.Space.Charge(len(cmd))
			done.cmd, done.reported, done.truncated = cmd, true, r.Truncated()
		case errors.Is(err, core.ErrTooLarge) && maxBytes > 0:
			continue
		case errors.Is(err, core.ErrUnauthorized): // the account was just deleted
		default: // the intake refuses a send whose shortest report would not fit
			w.opts.Core.Metrics.CallbacksLost.Inc()
			w.opts.Core.Logger.Error("an attempt is recorded without its callback", "delivery", rec.ID, "account", account.ID(rec.Account), "error", err)
		}
		return
	}
}

// isOvertaken reports whether the send was changed during an attempt, whose failure then does not end it.
func (w *attempter) isOvertaken(made *delivery.Attempt) (changed bool) {
	_ = w.opts.Core.Read(func(st *state.State) error { // the applier decides in any case
		found, _, err := w.findAgain(st)
		changed = err == nil && found.Row.Amended.Edited > made.Revision
		return err
	})
	return changed
}

// beginReport returns the report of the current attempt. A large one takes a place in
// Dispatcher.largeReports, which record frees.
func (w *attempter) beginReport(done *attemptResult, made *delivery.Attempt, status delivery.Status) callbackbody.Report {
	rec := &w.record
	r := callbackbody.Report{Source: rec, Attempt: made, Status: status, Retried: w.retried()}
	if res := w.result.Response; res != nil {
		r.Response = callbackbody.Content{Header: res.Header, Body: res.Body, HeaderTruncated: res.HeaderTruncated, BodyTruncated: res.BodyTruncated}
	} else if !rec.WithholdResponse { // there was no response, or the Egress captures none
		r.Response = callbackbody.Content{Body: w.result.Body, BodyTruncated: w.result.BodyTruncated}
	}
	if done.large = len(r.Response.Body) > maxSmallBytes || w.profile.ReportsRequest && w.isLarge(); done.large {
		w.dispatcher.largeReports <- struct{}{}
	}
	if !w.profile.ReportsRequest {
		return r
	}
	r.Request = callbackbody.Content{Header: make(http.Header), Body: w.request.Body}
	for _, h := range rec.Headers {
		r.Request.Header.Add(h.Name, h.Value)
	}
	if w.isLarge() && r.Request.Body == nil {
		content, err := w.readLarge() // fails if the delivery was canceled, or a file is damaged
		r.Request.Body, r.Request.BodyTruncated = content.Payload, err != nil
	}
	return r
}

// withCallbacks returns the command of the attempt with the callback and the failure callback in
// due, or core.ErrTooLarge. It stores their ids in r.Attempt.
func (w *attempter) withCallbacks(c *command.Attempt, r *callbackbody.Report, due [2]*delivery.Callback) ([]byte, error) {
	intake, made := w.opts.Callbacks, r.Attempt
	var accepts [2][]byte
	for i, id := range [...]*delivery.ID{&made.CallbackID, &made.FailureCallbackID} {
		if due[i] == nil {
			continue
		}
		body, err := r.Encode(id == &made.FailureCallbackID)
		if err != nil {
			return nil, err
		}
		p, err := intake.Prepare(r.Source, due[i], body, made.CreatedAt)
		if err != nil {
			return nil, err
		}
		accepts[i], *id = p.Data, p.InMemory.ID
	}
	cmd := command.AppendCallbacks(nil, command.AppendAttempt(nil, c, made), accepts[0], accepts[1])
	if len(cmd) > w.opts.Core.Space.MaxCommandBytes() {
		return nil, core.ErrTooLarge
	}
	return cmd, nil
}
