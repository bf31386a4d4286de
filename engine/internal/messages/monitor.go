package messages

import (
	"context"
	"errors"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/catalog"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/internal/fanout"
)

// failingAfter is the number of failed attempts at which a message is reported as failing.
const failingAfter = 4

// A Monitor disables endpoints that keep failing, and creates operational webhooks. It is safe for
// concurrent use.
type Monitor struct {
	service      *Service
	disableAfter time.Duration
}

// NewMonitor returns a Monitor. With a negative disableAfter it disables no endpoint.
func NewMonitor(s *Service, disableAfter time.Duration) *Monitor {
	return &Monitor{service: s, disableAfter: disableAfter}
}

// EndpointChanged commits the operational webhooks for a created, updated or deleted endpoint. It
// also probes the endpoint, because pending retries share the breaker of its earlier URL.
func (m *Monitor) EndpointChanged(_ context.Context, a account.ID, eventType string, app *fanout.App, ep *fanout.Endpoint) {
	m.service.opts.Probe(a, ep.ID)
	m.service.publish(a, endpointEvent(eventType, app, ep))
}

// AttemptEnded updates the health of ep after an attempt, which gave its delivery the status. It
// waits for the log only if the health changes.
//
// It returns the commands of the operational webhooks about the attempt. The caller appends them
// with the attempt's record, so that a crash which loses them also repeats the attempt.
func (m *Monitor) AttemptEnded(app *catalog.Snapshot, ep *fanout.Endpoint, rec *delivery.Record, attempt *delivery.Attempt, status delivery.Status) [][]byte {
	a, eventType := account.ID(rec.Account), ""
	switch {
	case status == delivery.Delivered:
		m.noteSuccess(a, ep)
		if attempt.Number > failingAfter {
			eventType = fanout.AttemptRecovered
		}
	case status == delivery.Retrying && attempt.Number == failingAfter:
		eventType = fanout.AttemptFailing
	case status == delivery.DeadLetter && !rec.Message.Manual:
		m.noteExhausted(a, app, ep, attempt.CreatedAt)
		eventType = fanout.AttemptExhausted
	}
	// Behind an open breaker, a backlog shares a few probes, so no message may use up its attempts.
	if status == delivery.Retrying && attempt.CreatedAt.Sub(rec.ID.Time()) > m.service.opts.Schedule.overdueAfter() {
		m.noteExhausted(a, app, ep, attempt.CreatedAt)
	}
	if eventType == "" || app.Operational {
		return nil
	}
	return m.service.encodeEvent(a, attemptEvent(eventType, &app.App, rec, attempt))
}

func (m *Monitor) noteSuccess(a account.ID, ep *fanout.Endpoint) {
	if !ep.FailingSince.IsZero() {
		m.updateHealth(a, ep, func(ep *fanout.Endpoint) { ep.FailingSince = time.Time{} })
	}
}

// noteExhausted notes the start of an endpoint's failures, or disables the endpoint if they have
// lasted for disableAfter. A note that is twice as old says little about the time since, and is
// replaced.
func (m *Monitor) noteExhausted(a account.ID, app *catalog.Snapshot, ep *fanout.Endpoint, now time.Time) {
	if m.disableAfter < 0 || now.Sub(ep.FailingSince) <= m.disableAfter {
		return
	}
	var since time.Time // set if this call disables the endpoint
	updated := m.updateHealth(a, ep, func(ep *fanout.Endpoint) {
		since = time.Time{}
		switch age := now.Sub(ep.FailingSince); {
		case ep.Disabled:
		case ep.FailingSince.IsZero() || age/2 > m.disableAfter:
			ep.FailingSince = now
		case age > m.disableAfter:
			since, ep.FailingSince, ep.Disabled = ep.FailingSince, time.Time{}, true
		}
	})
	if !updated || since.IsZero() {
		return
	}
	c := m.service.core
	c.Metrics.EndpointsDisabled.Inc()
	c.Logger.Warn("an endpoint was disabled because it kept failing", "account", a,
		"application", fanout.AppPrefix.Format(ep.App), "endpoint", fanout.EndpointPrefix.Format(ep.ID), "since", since)
	if !app.Operational {
		ev := endpointEvent(fanout.EndpointDisabled, &app.App, ep)
		ev.Data.FailSince = since.UTC()
		m.service.publish(a, ev)
	}
}

// updateHealth reports whether the change was committed. If not, a later attempt makes it.
func (m *Monitor) updateHealth(a account.ID, ep *fanout.Endpoint, change func(*fanout.Endpoint)) bool {
	c := m.service.core
	_, err := m.service.catalog.UpdateHealth(context.Background(), a, ep.App, ep.ID, change)
	if err != nil && !errors.Is(err, fanout.ErrNotFound) && !errors.Is(err, core.ErrNotLeader) && c.Err() == nil {
		c.Logger.Warn("the health of an endpoint could not be stored",
			"account", a, "endpoint", fanout.EndpointPrefix.Format(ep.ID), "error", err)
	}
	return err == nil
}
