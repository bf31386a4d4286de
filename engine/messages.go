package engine

import (
	"errors"
	"math/rand/v2"
	"time"
	"unicode/utf8"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/catalog"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/messages"
	"github.com/harepost/harepost/engine/internal/space"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/fanout"
)

// Messages creates messages, which are delivered to the endpoints of an application.
type Messages = messages.Service

// Messages returns the engine's service for messages.
func (e *Engine) Messages() *Messages { return e.messages }

// intake adapts the engine to the messages.Intake interface.
type intake struct{ *Engine }

func (in intake) Admit(a AccountID) error {
	if err := in.Ready(); err != nil {
		return err
	}
	return in.admit(a)
}

func (in intake) TakeToken(a AccountID) error { return in.takeToken(a, in.opts.Now()) }

func (in intake) Charge(cmd []byte) error {
	if len(cmd) > in.log.MostBytes() {
		return ErrTooLarge
	}
	if in.space.IsShort() {
		return errDiskFull
	}
	in.chargeSpace(core.Command{Data: cmd})
	return nil
}

func (in intake) CountOverload(err error) { in.countOverload(err) }

func (in intake) NextID(now time.Time) DeliveryID { return in.ids.next(now) }

func (in intake) AppendLater(term uint64, cmd []byte) error {
	return in.log.AppendLater(term, cmd, nil)
}

// probeEndpoint implements messages.Options.Probe.
func (e *Engine) probeEndpoint(a AccountID, endpoint fanout.ID) {
	e.dispatcher().probe(state.Lane{Account: a, Destination: delivery.FlowDestination(fanout.EndpointPrefix.Format(endpoint))})
}

// Error texts of the deliveries of messages that are dropped without a request.
const (
	errorAppDeleted       = "canceled: the application was deleted"
	errorEndpointDeleted  = "canceled: the endpoint was deleted"
	errorEndpointDisabled = "canceled: the endpoint is disabled"
	errorUnsubscribed     = "canceled: the endpoint no longer subscribes to the message"
	errorPayloadGone      = "canceled: the payload has expired or was expunged"
)

// A messageAttempt holds the parts of an attempt that only the delivery of a message has.
type messageAttempt struct {
	// Set by loadMessage.
	app      *catalog.Snapshot
	endpoint *fanout.Endpoint
	dropped  string // why no request is made, or empty

	// Set by executeMessage.
	url      string // see command.Attempt
	response []byte
	webhooks [][]byte // commands of operational webhooks
}

// loadMessage looks up the current endpoint of w.record, and returns the decrypted payload.
func (w *attempter) loadMessage(found *state.Stored, now time.Time) (payload []byte, err error) {
	e, m, part := w.engine, &w.message, &w.record.Message
	m.app, err = e.catalog.SubscribersByID(AccountID(w.record.Account), part.App)
	if errors.Is(err, fanout.ErrNotFound) {
		m.dropped = errorAppDeleted
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	switch m.endpoint = m.app.Endpoint(part.Endpoint); {
	case m.endpoint == nil:
		m.dropped = errorEndpointDeleted
	case m.endpoint.Disabled:
		m.dropped = errorEndpointDisabled
	case !part.Manual && !m.endpoint.Subscribes(part.EventType, part.Channels):
		m.dropped = errorUnsubscribed
	default:
		err = e.core.Read(func(*state.State) (err error) {
			payload, err = e.reads.Payload(found, &w.record, now)
			return err
		})
		if errors.Is(err, fanout.ErrPayloadGone) {
			m.dropped, err = errorPayloadGone, nil
		}
	}
	return payload, err
}

// executeMessage is execute for the delivery of a message.
func (w *attempter) executeMessage(number int, payload []byte, now time.Time) (delivery.Attempt, Status) {
	e, m, rec := w.engine, &w.message, &w.record
	if m.dropped == errorEndpointDisabled && number == 1 {
		// The message may have waited behind an open breaker. A recovery finds it only if the
		// history has a failed attempt.
		m.url = m.endpoint.Target.URL
	}
	if m.dropped != "" {
		return endedByRule(number, now, OutcomeRejected, m.dropped), StatusCanceled
	}
	m.url = m.endpoint.Target.URL
	if !e.covers(AccountID(rec.Account), m.endpoint.Target.Host) {
		return endedByRule(number, now, OutcomeRejected, errorRemoved), StatusRejected
	}
	req := &w.messageRequest
	req.Build(rec, m.endpoint, number, payload, now)
	e.core.Metrics.InFlight.Add(1)
	e.opts.Transport.Do(&req.Request, &w.result)
	if messages.RepeatsImmediately(&w.result) {
		e.opts.Transport.Do(&req.Request, &w.result)
	}
	e.core.Metrics.InFlight.Add(-1)
	req.Body = nil // an idle worker must not keep the payload alive

	record := w.noteResult(number, &m.endpoint.Target)
	if e.space.IsShort() {
		cutResponse(&record, space.ResponseBytes)
		record.ResponseHeaders = nil
	} else if n := len(record.ResponseBody); n > space.ResponseBytes {
		e.space.Charge(n)
	}
	m.response = record.ResponseBody
	shortenResponse(&record)
	status := w.planRetry(&record)
	m.webhooks = e.monitor.AttemptEnded(m.app, m.endpoint, rec, &record, status)
	return record, status
}

// planRetry returns the status of a message's delivery after an attempt, and sets the next one.
func (w *attempter) planRetry(record *delivery.Attempt) Status {
	if record.Outcome == OutcomeDelivered {
		return StatusDelivered
	}
	failures := record.Number - w.base
	delay, ok := messages.Schedule(w.engine.opts.FanOut.RetrySchedule).Delay(failures, &w.result, rand.Float64())
	w.ended.RetryAfter = min(w.ended.RetryAfter, delay) // a longer pause would delay the retry
	if !ok || failures >= w.record.Policy.MaxAttempts {
		return StatusDeadLetter
	}
	record.NextAttemptAt = record.CreatedAt.Add(delay)
	return StatusRetrying
}

// maxRowResponseBytes is how much of a failure's response the row of a delivery keeps.
const maxRowResponseBytes = 4 << 10

// shortenResponse keeps as much of a response as the row of a send would. The history has the rest.
func shortenResponse(record *delivery.Attempt) {
	if record.Outcome == OutcomeDelivered {
		record.ResponseBody, record.BodyTruncated = nil, false
	}
	cutResponse(record, maxRowResponseBytes)
}

// cutResponse limits a response body to maxBytes, without splitting a character.
func cutResponse(record *delivery.Attempt, maxBytes int) {
	if n := maxBytes; len(record.ResponseBody) > n {
		for n > maxBytes-utf8.UTFMax && !utf8.RuneStart(record.ResponseBody[n]) {
			n--
		}
		record.ResponseBody, record.BodyTruncated = record.ResponseBody[:n], true
	}
}
