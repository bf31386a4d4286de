package dispatch

import (
	"sync"
	"time"
	"unicode/utf8"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/intake/messages"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/internal/limits/space"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// An attemptResult holds the result of an attempt until the attempt's record is applied.
type attemptResult struct {
	by      *Dispatcher // the dispatcher that made the attempt
	cmd     []byte      // the command that records the attempt; the state does not retain it, but see reported
	body    []byte      // see StoredBody; maxUnrecorded and maxSmallBytes bound its memory
	lane    scheduler.LaneKey
	url     uint64 // Target.URLHash
	id      delivery.ID
	number  uint32
	outcome delivery.Outcome
	urgent  bool // later deliveries of the same ordering key or queue may be waiting for the record
	unpaced bool // Profile.Unpaced of the delivery
	paid    bool // the attempt is charged to a customer's budget; see attempter.isPaid

	ofCustomer   bool // the delivery is a message to a customer's endpoint
	isFailedTest bool // no alert may count it

	withheld bool // the message was canceled without a request; this is not a failure
	filtered bool // the endpoint's filter has canceled the request; implies withheld

	webhooks [][]byte       // the commands that create operational webhooks about the attempt
	next     *attemptResult // the expiry that is recorded right after this attempt, or nil

	reported  bool // cmd contains callbacks, so the state may retain it and it must not be reused
	truncated bool // a request or response body in the callbacks was truncated
	large     bool // the result holds a slot of the semaphore Dispatcher.largeReports
}

// beginWrite returns the time for the record of an attempt that ends now; see core.Core.Barrier.
func (w *attempter) beginWrite(now time.Time) time.Time {
	w.writes = w.opts.Core.BeginWrite()
	return w.opts.Core.Stamp(now)
}

// endWrite reports that the attempt's records are in the log, if it has any.
func (w *attempter) endWrite() {
	if w.writes != nil {
		w.writes.Done()
		w.writes = nil
	}
}

// encode returns the result of an attempt, with the command that records the attempt. status is the
// status that the delivery has after the attempt.
func (w *attempter) encode(lane scheduler.LaneKey, made *delivery.Attempt, status delivery.Status) *attemptResult {
	if w.span != nil {
		w.endTrace(made, status)
	}
	rec := &w.record
	done := attemptResults.Get().(*attemptResult)
	done.lane, done.url, done.id, done.number = lane, w.url, rec.ID, uint32(made.Number)
	done.outcome, done.urgent = made.Outcome, w.found.Row.OrderNumber != 0 && status.Final()
	done.unpaced = w.profile.Unpaced
	done.ofCustomer = rec.OfMessage() && (w.route.app == nil || w.route.app.IsCustomer())
	done.isFailedTest = rec.Message.Test && made.Outcome != delivery.OutcomeDelivered
	done.paid, done.withheld, done.filtered = w.isPaid(), made.Withheld, w.route.ending == filtered
	c := command.Attempt{
		Account: account.ID(rec.Account), ID: rec.ID, Number: made.Number, Status: status, UpdatedAt: made.CreatedAt.UnixMilli(),
	}
	if status == delivery.Retrying {
		c.NextDue = made.NextAttemptAt.UnixMilli()
	} else if !w.found.Row.HasBody {
		done.body = w.storedBody
	}
	if len(w.warnings) > 0 && !w.opts.Core.Space.IsShort() {
		made.Warnings = w.warnings
	}
	made.HadCompanysVariables = w.script.hasCompanysVariables
	// The message's history stores an attempt only if the command has a URL. A filtered message gets no
	// URL, so that the history shows no attempt.
	if w.route.app != nil && !done.filtered {
		c.URL, c.Response = w.ownURL(), w.splitResponse(made)
	}
	if w.script.sent != nil && w.refusal == nil {
		w.keepRequest(&c, made)
	}
	if w.route.endpoint != nil && !made.Withheld {
		done.webhooks = w.opts.Monitor.AttemptEnded(&messages.Attempt{
			App: w.route.app, Endpoint: w.route.endpoint, Row: &w.found.Row, Record: rec, Made: made, Status: status,
			Sent: w.route.ending == nil, Paid: done.paid, Disable: w.result.Disable,
			ShortPauses: w.shortPauses, IsPaused: w.isPaused,
		})
	}
	if rec.Sealed {
		made.ResponseBody = w.cipher.Seal(seal.Response, made.ResponseBody)
		made.ResponseHeaders = w.cipher.Seal(seal.ResponseHeaders, made.ResponseHeaders)
		c.Response = w.cipher.Seal(seal.Response, c.Response)
	}
	if rec.HasCallbacks() {
		w.encodeWithCallbacks(done, c, *made)
	} else {
		done.cmd = command.AppendAttempt(done.cmd, &c, made)
	}
	return done
}

// maxRowResponseBytes is how much of a failed attempt's response body the delivery's row keeps.
const maxRowResponseBytes = 4 << 10

// splitResponse returns the response body to store in the history of a message. In made, it leaves only
// as much of the body as the row of a send would keep.
func (w *attempter) splitResponse(made *delivery.Attempt) []byte {
	if w.opts.Core.Space.IsShort() || !w.affordsResponse(made) {
		cutResponse(made, space.ResponseBytes)
		made.ResponseHeaders = nil
	} else if n := len(made.ResponseBody); n > space.ResponseBytes {
		w.opts.Core.Space.ChargeDisk(n)
	}
	whole := made.ResponseBody
	made.HistoryTruncated = made.BodyTruncated
	if made.Outcome == delivery.OutcomeDelivered {
		made.ResponseBody, made.BodyTruncated = nil, false
	}
	cutResponse(made, maxRowResponseBytes)
	return whole
}

// isPaid reports whether a customer has requested the current attempt, which is then charged to the
// customer's budget. A resend that release 0.2.0 stored does not record its requester, and counts as
// requested by a customer.
func (w *attempter) isPaid() bool {
	resends := &w.found.Row.Resends
	return resends.Waiting > 0 && resends.ByCustomer || w.record.Message.Manual
}

// affordsResponse charges a long response to the customer's budget, if the customer has chosen the
// endpoint or requested the attempt. It returns false if the budget is exhausted.
func (w *attempter) affordsResponse(made *delivery.Attempt) bool {
	n := len(made.ResponseBody)
	if made.Outcome != delivery.OutcomeDelivered {
		n += min(n, maxRowResponseBytes) + 2*len(made.ResponseHeaders) // stored in the row and the history
	}
	ep := w.route.endpoint
	if n <= 2*space.ResponseBytes || ep == nil || !ep.ByCustomer && !w.isPaid() {
		return true
	}
	return w.opts.Budgets.PayResponse(budget.Payer{Account: account.ID(w.record.Account), App: ep.App}, int64(n), made.CreatedAt)
}

// cutResponse limits a response body to maxBytes.
func cutResponse(record *delivery.Attempt, maxBytes int) {
	if len(record.ResponseBody) > maxBytes {
		record.ResponseBody, record.BodyTruncated = cutText(record.ResponseBody, maxBytes), true
	}
}

// cutText returns up to maxBytes of text, without splitting a character.
func cutText(text []byte, maxBytes int) []byte {
	n := min(maxBytes, len(text))
	for n < len(text) && n > maxBytes-utf8.UTFMax && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n]
}

// attemptResults is a pool of results, which saves an allocation for each attempt.
var attemptResults = sync.Pool{New: func() any { return new(attemptResult) }}

// maxPooledCommandBytes bounds the buffer that a pooled attemptResult keeps. A record that includes
// the response to a failed attempt can be longer.
const maxPooledCommandBytes = 1 << 10

func (a *attemptResult) Delivery() *state.InMemory { return nil }

// StoredBody returns the body that the attempt has read from disk, or nil. The applier moves it to
// the finished delivery, and need not read it again.
func (a *attemptResult) StoredBody() []byte { return a.body }

func (a *attemptResult) Applied(entry *state.Entry) {
	if entry.Ignored {
		return
	}
	m, status := a.by.opts.Core.Metrics, entry.Attempted.Status
	if a.filtered {
		m.Filtered.Inc()
	}
	if a.withheld || a.isFailedTest || entry.Attempted.Unsent {
		m.CountEnd(status)
	} else {
		m.CountAttempt(a.outcome, status)
	}
	for _, y := range entry.Callbacks {
		m.CountCallback(a.truncated)
		a.by.opts.Destinations.NotePending(y)
	}
	owner := account.ID(a.lane.Account)
	if status.Dead() && !a.ofCustomer && !a.isFailedTest {
		a.by.opts.DeadLetters.Note(owner, a.id)
		if !a.paid && owner != core.OperatorAccount {
			m.Dead.Add(1)
		}
	}
}

// Finish returns a to the pool. It ignores the error: the next leader repeats an attempt that was not recorded.
func (a *attemptResult) Finish(error) {
	cmd := a.cmd[:0]
	if cap(cmd) > maxPooledCommandBytes || a.reported {
		cmd = nil
	}
	*a = attemptResult{cmd: cmd}
	attemptResults.Put(a)
}
