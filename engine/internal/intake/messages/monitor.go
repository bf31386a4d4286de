package messages

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/inorder"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

const (
	// failingAttempts is the number of failed attempts at which a message is reported as failing.
	failingAttempts = 4

	// failingTime is how long all attempts at an endpoint must fail before that is stored and
	// reported. Behind an open breaker a backlog shares a few probes, so no single message may
	// reach failingAttempts for hours.
	failingTime = 2 * time.Minute

	// announceDelay lets a change become readable before its webhook arrives. The two share a
	// commit, whose deliveries start before it is written.
	announceDelay = 100 * time.Millisecond
)

// A Monitor disables endpoints that keep failing or ask for it, and creates operational webhooks. It
// is safe for concurrent use.
type Monitor struct {
	service      *Service
	disableAfter time.Duration
	failures     Failures
}

// Failures is the record of the endpoints' runs of failures. Package stats keeps and describes it.
type Failures interface {
	FailingSince(a account.ID, endpoint fanout.ID, failedAt time.Time) (since, last time.Time)
	Recovered(a account.ID, endpoint fanout.ID)
}

// NewMonitor returns a Monitor. With a negative disableAfter failures disable no endpoint.
func NewMonitor(s *Service, failures Failures, disableAfter time.Duration) *Monitor {
	return &Monitor{service: s, failures: failures, disableAfter: disableAfter}
}

// Announce implements catalog.EndpointHook.
func (m *Monitor) Announce(a account.ID, eventType string, app *fanout.App, ep *fanout.Endpoint) [][]byte {
	return m.announce(a, endpointEvent(eventType, app, ep))
}

func (m *Monitor) announce(a account.ID, ev *event) [][]byte {
	ev.deliverAt = m.service.core.Now().Add(announceDelay)
	return m.service.encodeEvent(a, ev)
}

// Changed implements catalog.EndpointHook. It probes the endpoint, because pending retries share
// the breaker of its earlier URL. It also releases an order that the endpoint no longer keeps.
func (m *Monitor) Changed(a account.ID, endpoint fanout.ID) {
	m.service.opts.Probe(a, endpoint)
	c := m.service.core
	var release *command.ReleaseOrder
	term := c.Term()
	_ = c.Read(func(st *state.State) (err error) { // after any error, retention releases it a little later
		release, err = st.UnwantedBlock(a, endpoint)
		return err
	})
	if release != nil {
		release.At = c.Timestamp().UnixMilli()
		_ = c.Propose(c.Context(), term, command.AppendReleaseOrder(nil, release))
	}
}

// An Attempt is an attempt of a message that has ended, but is not recorded yet.
type Attempt struct {
	App      *catalog.View
	Endpoint *fanout.Endpoint
	Row      *delivery.Row // before the attempt
	Record   *delivery.Record
	Made     *delivery.Attempt
	Status   delivery.Status // of the delivery after the attempt
	Sent     bool            // a request was made
	Paid     bool            // the customer has paid for it
	Disable  bool            // the receiver has asked to disable the endpoint

	// An attempt that ends in a short pause, which its receiver has asked for, is not counted as a failure.
	ShortPauses int  // of the earlier attempts
	IsPaused    bool // this attempt has ended in one
}

func (at *Attempt) account() account.ID { return account.ID(at.Record.Account) }

// isAborted reports whether the receiver has stopped the retries. That says nothing of its health.
func (at *Attempt) isAborted() bool { return at.Sent && at.Made.Outcome == delivery.OutcomeRejected }

// givesUp reports whether the server has given up a message that has not arrived.
func (at *Attempt) givesUp() bool {
	endsPlan := !at.Made.Manual || at.isAborted() && at.Row.Resends.HasPlan
	return at.Status.Final() && at.Status != delivery.Delivered && endsPlan && !at.Row.Arrived
}

// AttemptEnded updates the health of an endpoint. It waits for the log only if the health changes.
//
// It returns the commands of the operational webhooks about the attempt. The caller appends them
// with the attempt's record, so that a crash which loses them also repeats the attempt.
func (m *Monitor) AttemptEnded(at *Attempt) [][]byte {
	if at.Paid && m.isOwed(at) {
		m.service.opts.Budgets.RefundAttempt(budget.Payer{Account: at.account(), App: at.Endpoint.App}, at.Record.Message.Tags)
	}
	failures := at.Made.Number - 1 - at.Row.Resends.Made - at.ShortPauses
	isFailedTest := at.Record.Message.Test && at.Status != delivery.Delivered
	var reported bool // with the endpoint's health
	if at.Status == delivery.Delivered {
		reported = m.noteSuccess(at)
	} else if at.Sent && !at.isAborted() && !at.Disable && !isFailedTest {
		reported = m.noteFailure(at)
	}
	if at.Disable {
		// A URL that was replaced during the attempt does not speak for the endpoint.
		m.disableAfterAttempt(at, fanout.DisabledByReceiver, func(ep *fanout.Endpoint) bool { return ep.Target == at.Endpoint.Target })
	}
	switch {
	case reported, isFailedTest:
		return nil
	case at.givesUp():
		return m.encode(fanout.AttemptExhausted, at)
	case at.Status == delivery.Delivered && failures >= failingAttempts && !at.Row.Arrived:
		return m.encode(fanout.AttemptRecovered, at)
	case at.Status == delivery.Retrying && failures+1 == failingAttempts && !at.Made.Manual && !at.IsPaused:
		return m.encode(fanout.AttemptFailing, at)
	}
	return nil
}

// isOwed reports whether a message has first arrived at an endpoint that the company sent it to.
// The company's messages bound such attempts. Test events and later endpoints are the customer's own.
func (m *Monitor) isOwed(at *Attempt) (owed bool) {
	id := at.Record.Message.ID
	if at.Made.Outcome != delivery.OutcomeDelivered || at.Row.Arrived || id.Time().Before(at.Endpoint.CreatedAt) {
		return false
	}
	_ = m.service.core.Read(func(st *state.State) error { // an error only loses the refund
		stored, err := st.History().Message(at.account(), id)
		owed = err == nil && stored.ReplayFrom != state.NeverReplayed
		return err
	})
	return owed
}

// encode returns the commands of an operational webhook about an attempt.
func (m *Monitor) encode(eventType string, at *Attempt) [][]byte {
	if at.App.Operational {
		return nil
	}
	ev := attemptEvent(eventType, &at.App.App, at.Record, at.Made)
	if at.isAborted() {
		ev.Data.Reason = abortedByReceiver
	}
	return m.service.encodeEvent(at.account(), ev)
}

// noteSuccess ends an endpoint's failures. It reports whether it has sent an operational webhook.
func (m *Monitor) noteSuccess(at *Attempt) (reported bool) {
	if at.Endpoint.FailingSince.IsZero() || m.isBlocked(at.account(), at.Endpoint) { // a test event passes a block
		return false
	}
	m.failures.Recovered(at.account(), at.Endpoint.ID) // the next attempt may fail before this one is recorded
	defer m.service.opts.Budgets.EndpointRecovered()
	return m.updateHealth(at, func(ep *fanout.Endpoint) [][]byte {
		if reported = !ep.FailingSince.IsZero(); !reported {
			return nil
		}
		ep.FailingSince = time.Time{}
		return m.encode(fanout.AttemptRecovered, at)
	}) && reported
}

// noteFailure stores the start of an endpoint's failures once they have lasted for failingTime, and
// disables the endpoint once they have lasted for disableAfter. It reports whether it has sent an
// operational webhook about the attempt.
func (m *Monitor) noteFailure(at *Attempt) (reported bool) {
	now := at.Made.CreatedAt
	since, last := m.failures.FailingSince(at.account(), at.Endpoint.ID, now)
	// A run of this length has been noted in the endpoint. Only enabling that again removes the note.
	wasEnabledAgain := at.Endpoint.FailingSince.IsZero() && last.Sub(since) >= m.noteAfter() && last.Before(at.Endpoint.UpdatedAt)
	if wasEnabledAgain {
		m.failures.Recovered(at.account(), at.Endpoint.ID)
		since = now
	}
	switch {
	case now.Sub(since) < m.noteAfter() && !at.givesUp():
	case m.needsNote(at.Endpoint, since, now):
		return m.updateHealth(at, func(ep *fanout.Endpoint) [][]byte {
			reported = false
			if !m.needsNote(ep, since, now) {
				return nil
			}
			ep.FailingSince = since
			if reported = !at.givesUp(); !reported {
				return nil
			}
			return m.encode(fanout.AttemptFailing, at)
		}) && reported
	case m.isOverdue(at.Endpoint) && m.failsLately(at, now.Sub(since)) && !m.noteMissedSuccess(at):
		m.disableAfterAttempt(at, fanout.DisabledFailing, m.isOverdue)
	case at.givesUp() && at.Row.OrderNumber != 0 && !at.Row.Replayed && !at.Endpoint.FailingSince.IsZero():
		m.noteMissedSuccess(at) // no later attempt would, if this one blocks the endpoint
	}
	return false
}

// isBlocked reports whether a message that has failed for good keeps an endpoint's others waiting.
func (m *Monitor) isBlocked(a account.ID, ep *fanout.Endpoint) (blocked bool) {
	if inorder.Blocks(ep) {
		_ = m.service.core.Read(func(st *state.State) error { // an error only delays the disabling
			line, err := st.OrderOfEndpoint(a, ep.ID)
			blocked = line.Blocked
			return err
		})
	}
	return blocked
}

// DisableBlocked disables a blocked endpoint if it has been failing for too long. It gets no attempts,
// so AttemptEnded never would, and its backlog would grow until the disk is full.
func (m *Monitor) DisableBlocked(a account.ID, ep *fanout.Endpoint, since time.Time) error {
	if m.disableAfter < 0 || m.age(since) <= m.disableAfter {
		return nil
	}
	app, err := m.service.catalog.ViewByID(a, ep.App)
	if err == nil {
		err = m.disable(a, app, ep.ID, fanout.DisabledFailing, func(ep *fanout.Endpoint) (time.Time, bool) { return since, m.isBlocked(a, ep) })
	}
	if errors.Is(err, fanout.ErrNotFound) {
		return nil
	}
	return err
}

// noteMissedSuccess reports whether the history has a success since the endpoint's FailingSince, and
// then corrects that time. An attempt that ends during a shutdown is recorded, but cannot change
// its endpoint.
func (m *Monitor) noteMissedSuccess(at *Attempt) bool {
	ep, now := at.Endpoint, at.Made.CreatedAt
	var streak state.AttemptStreak
	_ = m.service.core.Read(func(st *state.State) (err error) { // without the history, FailingSince decides
		streak, err = st.History().Streak(at.account(), ep.App, ep.ID, ep.FailingSince, now)
		return err
	})
	if !streak.LastSuccess.After(ep.FailingSince) {
		return false
	}
	m.updateHealth(at, func(current *fanout.Endpoint) [][]byte {
		if current.FailingSince.Equal(ep.FailingSince) {
			current.FailingSince = cmp.Or(streak.Since, now)
		}
		return nil
	})
	return true
}

// noteAfter returns how long failures must last before they are stored.
func (m *Monitor) noteAfter() time.Duration {
	if m.disableAfter < 0 {
		return failingTime
	}
	return min(failingTime, m.disableAfter)
}

// needsNote reports whether an endpoint whose current failures began at since lacks a usable
// FailingSince. An earlier time that is twice as old as disableAfter says little about the time
// between, and one in the future is from a wrong clock.
func (m *Monitor) needsNote(ep *fanout.Endpoint, since, now time.Time) bool {
	stale := m.disableAfter >= 0 && since.Sub(ep.FailingSince) > time.Second && m.age(ep.FailingSince)/2 > m.disableAfter
	return !ep.Disabled && (ep.FailingSince.IsZero() || ep.FailingSince.Sub(now) > failingTime || stale)
}

// age returns how much time has certainly passed since t, whatever the system clock says.
func (m *Monitor) age(t time.Time) time.Duration { return m.service.core.TrustedNow().Sub(t) }

func (m *Monitor) isOverdue(ep *fanout.Endpoint) bool {
	return m.disableAfter >= 0 && !ep.Disabled && !ep.FailingSince.IsZero() && m.age(ep.FailingSince) > m.disableAfter
}

// failsLately reports whether the current failures are more than a short outage. An endpoint may
// have had no attempt for days since its FailingSince.
func (m *Monitor) failsLately(at *Attempt, streak time.Duration) bool {
	if at.Made.Number > 1 && !at.Row.Replayed && !at.Made.Manual {
		streak = max(streak, m.age(at.Record.ID.Time())) // this survives a restart
	}
	return streak >= m.disableAfter/5 || at.givesUp()
}

// disableAfterAttempt disables the attempt's endpoint, if the reason holds for its current version.
func (m *Monitor) disableAfterAttempt(at *Attempt, reason string, holds func(*fanout.Endpoint) bool) {
	m.logUnstored(at, m.disable(at.account(), at.App, at.Endpoint.ID, reason, func(ep *fanout.Endpoint) (time.Time, bool) {
		return ep.FailingSince, holds(ep)
	}))
}

// disable disables an endpoint, if check confirms the reason for its current version.
func (m *Monitor) disable(a account.ID, app *catalog.View, endpoint fanout.ID, reason string, check func(*fanout.Endpoint) (failingSince time.Time, holds bool)) error {
	var (
		disabled bool // by this call
		since    time.Time
	)
	_, err := m.service.catalog.UpdateHealth(context.Background(), a, app.ID, endpoint, func(ep *fanout.Endpoint) [][]byte {
		since, disabled = check(ep)
		if disabled = disabled && !ep.Disabled; !disabled {
			return nil
		}
		ep.FailingSince, ep.Disabled, ep.DisabledReason = time.Time{}, true, reason
		if app.Operational {
			return nil
		}
		ev := endpointEvent(fanout.EndpointDisabled, &app.App, ep)
		ev.Data.FailSince, ev.Data.Reason = since.UTC(), reason
		return m.announce(a, ev)
	})
	if err != nil || !disabled {
		return err
	}
	c, id := m.service.core, fanout.EndpointPrefix.Format(endpoint)
	c.Metrics.EndpointsDisabled.Inc()
	log := c.Logger.With("account", a, "application", fanout.AppPrefix.Format(app.ID), "endpoint", id)
	log = log.With(c.CustomerOf(a, lane.FlowPrefix+id).LogArgs()...)
	if reason == fanout.DisabledFailing {
		log.Warn("an endpoint was disabled because it kept failing", "since", since)
	} else {
		log.Info("an endpoint was disabled because its receiver responded with webhook-delivery: disable")
	}
	m.Changed(a, endpoint) // its backlog can end now
	return nil
}

// updateHealth reports whether the change was committed. If not, a later attempt makes it.
func (m *Monitor) updateHealth(at *Attempt, change func(*fanout.Endpoint) [][]byte) bool {
	_, err := m.service.catalog.UpdateHealth(context.Background(), at.account(), at.Endpoint.App, at.Endpoint.ID, change)
	m.logUnstored(at, err)
	return err == nil
}

func (m *Monitor) logUnstored(at *Attempt, err error) {
	if c := m.service.core; err != nil && !errors.Is(err, fanout.ErrNotFound) && !errors.Is(err, core.ErrNotLeader) && c.Err() == nil {
		c.Logger.Warn("the health of an endpoint could not be stored",
			"account", at.account(), "endpoint", fanout.EndpointPrefix.Format(at.Endpoint.ID), "error", err)
	}
}
