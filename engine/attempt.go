package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/messages"
	"github.com/harepost/harepost/engine/internal/schedule"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

// An attempter makes one attempt at a time, and reuses its buffers between attempts.
type attempter struct {
	engine *Engine

	record  delivery.Record
	request transport.Request
	result  transport.Result
	headers []transport.Header
	secrets []string
	retryOn []int

	message        messageAttempt
	messageRequest messages.Request

	// The last attempt's remote address, with its text cached.
	remote     netip.Addr
	remoteText string

	url uint64 // Target.URLHash

	// A replayed delivery does not expire, and its first base attempts do not count against
	// Policy.MaxAttempts.
	replayed bool
	base     int

	ended scheduler.Ended // the last attempt's feedback for the scheduler
}

// Error texts of attempts that end without a request to the target.
const (
	errorExpired = "expired: the delivery's expires_at had passed"
	errorRemoved = "canceled: the destination's domain is no longer verified"
	errorDeleted = "canceled: the account was deleted"
)

// attempt makes one attempt and returns its record. It returns nil without an attempt if the
// delivery has finished or cannot be read. now is approximately the current time.
func (w *attempter) attempt(next scheduler.Dispatch, now time.Time) *attemptResult {
	e := w.engine
	w.ended, w.message = scheduler.Ended{}, messageAttempt{}
	a, id := AccountID(next.Lane.Account), DeliveryID(next.Item.ID)
	found, body, err := w.findPending(a, id, next.Item.Attempt)
	if errors.Is(err, state.ErrNotFound) {
		return nil
	}
	if err == nil {
		err = found.Row.DecodeRecord(&w.record)
	}
	if err == nil && delivery.BodyCRC(body) != w.record.BodyCRC {
		err = errors.New("the body does not match its checksum")
	}
	if err == nil && w.record.OrderingKey != "" {
		err = e.core.Read(func(st *state.State) error { return st.ProbeOrder(&w.record) })
	}
	var box seal.Delivery
	if err == nil {
		box, body, err = w.decrypt(body)
	}
	if err == nil && w.record.OfMessage() {
		body, err = w.loadMessage(&found, now)
	}
	if file, damaged := DamagedFile(err); damaged {
		e.opts.Logger.Error("a delivery is not attempted because a state file is damaged; it stays pending", "delivery", id, "account", a, "file", file)
		return nil
	}
	if err != nil && !e.state().Directory().Has(a) {
		return nil // the account and its data key were just deleted
	}
	if err != nil {
		e.core.Fail(fmt.Errorf("engine: read delivery %s for attempt %d: %w", id, next.Item.Attempt, err))
		return nil
	}
	w.replayed, w.base = found.Row.Replayed, found.Row.Base
	if w.url = next.Item.URL; w.url == 0 {
		w.url = w.record.Target.URLHash()
	}
	if next.NewURL {
		e.destinations.NoteURL(a, w.url, &w.record.Target)
	}
	record, status := w.execute(int(next.Item.Attempt), body, now)
	if w.record.Sealed {
		record.ResponseBody = box.Seal(seal.Response, record.ResponseBody)
		record.ResponseHeaders = box.Seal(seal.ResponseHeaders, record.ResponseHeaders)
		w.message.response = box.Seal(seal.Response, w.message.response)
	}
	c := command.Attempt{
		Account:   a,
		ID:        id,
		Number:    record.Number,
		Status:    status,
		UpdatedAt: record.CreatedAt.UnixMilli(),
		URL:       w.message.url,
		Response:  w.message.response,
	}
	done := attemptResults.Get().(*attemptResult)
	done.lane, done.id, done.outcome, done.status = schedule.StateLane(next.Lane), id, record.Outcome, status
	done.url, done.webhooks = w.url, w.message.webhooks
	done.ordered = w.record.OrderingKey != ""
	if status == StatusRetrying {
		c.NextDue = record.NextAttemptAt.UnixMilli()
		done.retry = state.Position{Due: c.NextDue, ID: id, Attempt: next.Item.Attempt + 1}
	}
	done.cmd = command.AppendAttempt(done.cmd, &c, &record)
	return done
}

// decrypt decrypts the headers in w.record, the stored body and the signing secrets.
func (w *attempter) decrypt(stored []byte) (box seal.Delivery, body []byte, err error) {
	e := w.engine
	rec := &w.record
	w.secrets = w.secrets[:0]
	if rec.Sign {
		owner, _ := e.state().Directory().Account(AccountID(rec.Account))
		w.secrets = owner.LiveSecrets(w.secrets, e.opts.Now())
		for i, kept := range w.secrets {
			if w.secrets[i], err = e.vault.OpenSecret(owner.ID, kept); err != nil {
				return box, nil, err
			}
		}
	}
	if !rec.Sealed {
		return box, stored, nil
	}
	if box, err = e.vault.Sealer(AccountID(rec.Account), rec.ID); err != nil {
		return box, nil, err
	}
	if err = rec.OpenHeaders(box); err != nil {
		return box, nil, err
	}
	body, err = box.Open(seal.Body, stored)
	return box, body, err
}

func (w *attempter) findPending(a AccountID, id DeliveryID, attempt uint32) (state.Stored, []byte, error) {
	e := w.engine
	if err := e.core.BeginRead(); err != nil {
		return state.Stored{}, nil, err
	}
	defer e.core.EndRead()
	return e.state().FindPending(a, id, attempt)
}

// execute makes the given attempt for w.record, and returns the delivery's new status.
func (w *attempter) execute(number int, body []byte, now time.Time) (delivery.Attempt, Status) {
	e := w.engine
	rec := &w.record
	if rec.ExpiresAt != 0 && !w.replayed {
		now = e.opts.Now() // queueing the previous record may have blocked
		if now.UnixMilli() >= rec.ExpiresAt {
			return endedByRule(number, now, OutcomeFailed, errorExpired), StatusDeadLetter
		}
	}
	if !e.state().Directory().Has(AccountID(rec.Account)) {
		return endedByRule(number, now, OutcomeRejected, errorDeleted), StatusRejected
	}
	if rec.OfMessage() {
		return w.executeMessage(number, body, now)
	}
	if !e.covers(AccountID(rec.Account), rec.Target.Host) {
		return endedByRule(number, now, OutcomeRejected, errorRemoved), StatusRejected
	}
	e.core.Metrics.InFlight.Add(1)
	w.deliver(number, body)
	e.core.Metrics.InFlight.Add(-1)
	record := w.noteResult(number, &rec.Target)
	switch {
	case record.Outcome == OutcomeDelivered:
		return record, StatusDelivered
	case record.Outcome == OutcomeRejected:
		return record, StatusRejected
	case number-w.base >= rec.Policy.MaxAttempts:
		return record, StatusDeadLetter
	}
	record.NextAttemptAt = nextDue(rec, &w.result, number-w.base, record.CreatedAt)
	return record, StatusRetrying
}

// noteResult reports the result of a request to target, and returns the record of the attempt.
func (w *attempter) noteResult(number int, target *Target) delivery.Attempt {
	e, rec, res := w.engine, &w.record, &w.result
	record := delivery.Attempt{
		Number:        number,
		Outcome:       outcomes[res.Outcome],
		HTTPStatus:    res.Status,
		Latency:       res.Latency,
		Error:         res.Error(),
		StartedAt:     res.Started,
		CreatedAt:     e.opts.Now(),
		Timing:        Timing(res.Timing),
		ResponseBody:  res.Body,
		BodyTruncated: res.BodyTruncated,

		ResponseHeaders: res.Headers,
	}
	if res.Code == transport.CodeAddressBlocked {
		record.Error = e.refusals.explain(e, rec, target, res)
	}
	if res.RemoteIP.IsValid() {
		if res.RemoteIP != w.remote {
			w.remote, w.remoteText = res.RemoteIP, res.RemoteIP.String()
		}
		record.RemoteIP = w.remoteText
	}
	w.ended = verdict(rec, res)
	e.core.Metrics.ObserveAttempt(record.Latency)
	if record.Outcome != OutcomeDelivered {
		e.destinations.NoteFailure(rec, w.url, &record)
	}
	return record
}

// verdict converts the result of an attempt into feedback about its destination.
func verdict(rec *delivery.Record, res *transport.Result) scheduler.Ended {
	end := scheduler.Ended{Took: res.Latency, Verdict: scheduler.Faulty}
	// A flow may span several hosts, so one failed connection does not make it unreachable.
	end.Unreachable = !res.Connected && rec.FlowKey == ""
	switch {
	case res.Local, res.Code == transport.CodeAddressBlocked:
		end.Verdict = scheduler.NoVerdict
	case res.Outcome != transport.Failed:
		end.Verdict = scheduler.Healthy
	case res.Status == http.StatusTooManyRequests:
		end.Verdict = scheduler.Throttled
	case res.Status >= 400 && res.Status < 500 && res.Status != http.StatusRequestTimeout:
		end.Verdict = scheduler.Healthy // retried by Policy.RetryOn, which concerns only this delivery
	case res.Status == http.StatusServiceUnavailable, res.Status == http.StatusRequestTimeout, res.Code == transport.CodeTimeout,
		res.Status == http.StatusBadGateway, res.Status == http.StatusGatewayTimeout: // a gateway whose server is down or slow
		end.Verdict = scheduler.Overloaded
	}
	asked := res.Status == http.StatusTooManyRequests || res.Status == http.StatusServiceUnavailable
	if asked && res.HasRetryAfter && rec.Policy.RespectRetryAfter {
		end.RetryAfter = res.RetryAfter
	}
	return end
}

var outcomes = [...]Outcome{
	transport.Delivered: OutcomeDelivered,
	transport.Failed:    OutcomeFailed,
	transport.Rejected:  OutcomeRejected,
}

func endedByRule(number int, now time.Time, o Outcome, why string) delivery.Attempt {
	return delivery.Attempt{Number: number, Outcome: o, Error: why, StartedAt: now, CreatedAt: now}
}

// deliver sends the request through the transport.
func (w *attempter) deliver(number int, body []byte) {
	e := w.engine
	rec := &w.record
	w.headers = w.headers[:0]
	for _, h := range rec.Headers {
		w.headers = append(w.headers, transport.Header(h))
	}
	w.retryOn = rec.Policy.RetryOn.Append(w.retryOn[:0])
	w.request = transport.Request{
		Scheme:         rec.Target.Scheme,
		Host:           rec.Target.Host,
		Port:           rec.Target.Port,
		URI:            rec.Target.URI,
		Method:         rec.Method,
		Headers:        w.headers,
		Credentials:    len(w.headers) > 0 && e.Trusted(AccountID(rec.Account)),
		Body:           body,
		Timeout:        rec.Policy.Timeout,
		DeliveryID:     rec.ID.String(),
		Attempt:        number,
		IdempotencyKey: rec.IdempotencyKey,
		RetryOn:        w.retryOn,
	}
	if rec.Sign {
		w.request.Secrets = w.secrets
	}
	e.opts.Transport.Do(&w.request, &w.result)
}

// nextDue returns when to retry a failed attempt. number counts from the last replay.
func nextDue(rec *delivery.Record, res *transport.Result, number int, ended time.Time) time.Time {
	b := scheduler.Backoff{
		BaseDelay:         rec.Policy.BaseDelay,
		MaxDelay:          rec.Policy.MaxDelay,
		RespectRetryAfter: rec.Policy.RespectRetryAfter,
	}
	if rec.Policy.Backoff == BackoffFixed {
		b.Growth = scheduler.Fixed
	}
	if rec.Policy.Jitter == JitterNone {
		b.Jitter = scheduler.JitterNone
	}
	due := b.Next(scheduler.Time(ended.UnixMilli()), number, res.RetryAfter, res.HasRetryAfter, rand.Uint64())
	return time.UnixMilli(int64(due)).UTC()
}

// An attemptResult holds the result of an attempt until its record is applied.
type attemptResult struct {
	by      *dispatcher // made the attempt
	cmd     []byte      // the record; the state keeps no reference to it
	lane    state.Lane
	url     uint64 // Target.URLHash
	id      DeliveryID
	outcome Outcome
	status  Status
	ordered bool           // deliveries with the same ordering key may be waiting for it
	retry   state.Position // the next attempt, if status is StatusRetrying

	webhooks [][]byte // commands of the operational webhooks about the attempt
}

// attemptResults saves an allocation for each attempt.
var attemptResults = sync.Pool{New: func() any { return new(attemptResult) }}

// maxPooledCommandBytes bounds the buffer that a pooled attemptResult keeps. A record that includes
// the response to a failed attempt can be longer.
const maxPooledCommandBytes = 1 << 10

func (a *attemptResult) Delivery() *state.Young { return nil }

func (a *attemptResult) Applied(entry *state.Entry) {
	if entry.Ignored {
		return
	}
	m := a.by.engine.core.Metrics
	m.CountAttempt(a.outcome, a.status)
	if a.status.Dead() && a.lane.Account != OperatorAccount {
		m.Dead.Add(1)
	}
}

// Finish ignores the error: the next leader repeats an attempt that was not recorded.
func (a *attemptResult) Finish(error) { a.release() }

// release returns a to the pool.
func (a *attemptResult) release() {
	cmd := a.cmd[:0]
	if cap(cmd) > maxPooledCommandBytes {
		cmd = nil
	}
	*a = attemptResult{cmd: cmd}
	attemptResults.Put(a)
}
