package events

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/scheduler"
)

const (
	// watchInterval is how often the whole list is read.
	watchInterval = 5 * time.Second
	// A condition is raised when it is settleTime old, and cleared when it has been absent for holdTime.
	settleTime = 10 * time.Second
	holdTime   = 30 * time.Second
	// A failure with a backlog must be absent for longer than the minute for which one success ends it.
	backlogHoldTime = 90 * time.Second
	// One that returns within flapTime must be absent that long. So no raise is ever held back, and
	// the last event of a flapping condition says that it is there.
	flapTime = 10 * time.Minute
	// warmUpTime is how long a new leader may take to find a condition again.
	warmUpTime = 2 * time.Minute
	// lateWarmUpTime is the same for late work, whose backlog the leader must watch for minutes.
	lateWarmUpTime = 5 * time.Minute
	// retryTime is how long an event waits that has exceeded a share.
	retryTime = 10 * time.Minute

	// conditionLabel marks the deliveries from which a new leader learns what was raised.
	conditionLabel = "condition"

	// maxRecalled bounds the stored events that a new leader reads, newest first. The leader repeats the
	// event of a condition that was raised before those, or whose payload retention has dropped.
	maxRecalled = 20 * recallPage
	recallPage  = 100
)

// certificateStages are the times left at which a certificate is reported.
var certificateStages = []time.Duration{credential.ExpiryWarning, 7 * 24 * time.Hour, 24 * time.Hour, 0}

// A followed is what the operator has been told about one condition.
type followed struct {
	raised    *event    // the last event, if that has raised it
	firstSeen time.Time // once it is raised, since its last absence
	lastSeen  time.Time
	hold      time.Duration // the absence after which it is cleared, or forgotten
	dropped   time.Time     // when its next event last exceeded a share
	isPresent bool
	losses    reportedLosses
}

// passed reports whether d has passed since t. A clock that was set back counts too.
func passed(d time.Duration, t, now time.Time) bool { return now.Sub(t).Abs() >= d }

// hasEvents reports whether the operator is notified of a condition. Customers' dead letters only
// follow from failures that have their own events, and their late deliveries count toward many_endpoints_failing.
func hasEvents(c *condition.Condition) bool {
	isSummedUp := c.Owner() == condition.CustomerOwner && (c.Kind == condition.DeadLetters || c.Kind == condition.DeliveriesOverdue)
	return c.Kind.Severity != condition.Notice && !c.IsMinor && !isSummedUp
}

// isFailure reports whether a kind says that a receiver is failing.
func isFailure(kind string) bool {
	return kind == condition.DestinationFailing.Name || kind == condition.EndpointFailing.Name
}

// isLate reports whether a kind can follow from watching a backlog, which a new leader begins again.
func isLate(kind string) bool {
	return kind == condition.DeliveriesOverdue.Name || kind == condition.ManyEndpointsFailing.Name || kind == condition.ServerBehind.Name
}

// isPrompt reports whether a condition of a node has events without delay. Their sources do not flap.
func (r *Reporter) isPrompt(kind, node string) bool {
	return (kind == condition.Outage.Name || kind == condition.ClockLeapt.Name) && node == r.board.Node()
}

// followConditions reports the changes of the list.
func (r *Reporter) followConditions(now time.Time) {
	if r.followed == nil {
		r.followed, r.followedSince = make(map[string]*followed), now
		if err := r.recall(now); err != nil && r.core.Err() == nil {
			r.core.Logger.Warn("earlier operator events cannot be read, so some may be repeated", "error", err)
		}
	}
	var l condition.List
	isWhole := passed(watchInterval, r.watched, now)
	if isWhole {
		l, r.watched = r.board.Watch(), now
	} else {
		l = r.board.Local()
	}
	for i := range l.Conditions {
		if c := &l.Conditions[i]; hasEvents(c) && (isWhole || r.isPrompt(c.Kind.Name, c.Subject.Node)) {
			r.observe(func() { r.notePresent(c, now) })
		}
	}
	isBlind := l.Totals[condition.CheckFailed] > 0
	for id, f := range r.followed {
		switch {
		case f.isPresent:
			f.isPresent = false
		case f.raised == nil:
			if passed(f.hold, f.lastSeen, now) {
				delete(r.followed, id)
			}
		case r.isPrompt(f.raised.Condition.Kind, f.raised.Condition.Node()):
			if f.hold != warmUpTime || passed(f.hold, f.lastSeen, now) {
				r.observe(func() { r.clear(f, f.raised.ending(now), now) })
			}
		case isBlind, l.Totals[condition.Outage] > 0 && isFailure(f.raised.Condition.Kind): // absence proves nothing
			f.lastSeen = now
		case isLate(f.raised.Condition.Kind) && !passed(lateWarmUpTime, r.followedSince, now):
		case isWhole:
			r.observe(func() { r.noteAbsent(f, now) })
		}
	}
}

// continuesFailure reports whether c is the block of a customer's endpoint whose failure was reported.
// That failure then counts as present, and the block needs no event.
func (r *Reporter) continuesFailure(c condition.Condition, now time.Time) bool {
	if c.Kind != condition.EndpointBlocked || c.Owner() != condition.CustomerOwner {
		return false
	}
	c.Kind = condition.EndpointFailing
	f := r.followed[c.ID()]
	if f == nil || f.raised == nil {
		return false
	}
	f.isPresent, f.lastSeen = true, now
	return true
}

// reportsFailure reports whether the operator takes the destination of c to be failing, or is about to be
// notified of that. One attempt can begin both conditions, and the scan for late work may notice it first.
func (r *Reporter) reportsFailure(c condition.Condition, now time.Time) bool {
	c.Kind = condition.DestinationFailing
	if id, ok := strings.CutPrefix(c.Subject.ID, lane.FlowPrefix); ok && c.Subject.App.ID != "" {
		c.Kind, c.Subject.Type, c.Subject.ID = condition.EndpointFailing, condition.OfEndpoint, id
	}
	f := r.followed[c.ID()]
	return f != nil && (f.raised != nil || !passed(2*watchInterval, f.lastSeen, now))
}

func (r *Reporter) notePresent(c *condition.Condition, now time.Time) {
	if r.continuesFailure(*c, now) {
		return
	}
	id := c.ID()
	f := r.followed[id]
	if f == nil {
		f = &followed{firstSeen: now, hold: holdTime}
	}
	ev := event{Type: eventRaised, At: now}
	isNew := f.raised == nil
	switch {
	case r.isPrompt(c.Kind.Name, c.Subject.Node) && c.Kind == condition.Outage:
		ev = event{Type: eventOutageBegan, At: c.Since, Cause: c.Code, Detail: c.Detail}
	case r.isPrompt(c.Kind.Name, c.Subject.Node):
		ev.Type, ev.LeapSeconds = eventClockLeapt, int64(r.core.Clock.Lead().Round(time.Second).Seconds())
	case c.Kind == condition.CertificateExpiring:
		ev.Type, ev.ExpiresAt = eventCertificate, new(c.ExpiresAt)
		isNew = isNew || !f.raised.ExpiresAt.Equal(c.ExpiresAt) || slices.ContainsFunc(certificateStages, func(left time.Duration) bool {
			return c.ExpiresAt.Sub(now) <= left && c.ExpiresAt.Sub(f.raised.At) > left
		})
	case isFailure(c.Kind.Name):
		thresholds := r.opts.failingAfter(c.Owner())
		for _, after := range thresholds {
			if now.Sub(c.Since) >= after {
				ev.Type, ev.ThresholdSeconds, ev.FailingSince = eventFailing, int64(after.Seconds()), new(c.Since)
			}
		}
		switch {
		case ev.Type == eventFailing:
			isNew = isNew || ev.ThresholdSeconds > f.raised.ThresholdSeconds
		case len(thresholds) == 0, c.Owner() == condition.CustomerOwner:
			return
		case f.raised != nil && f.raised.Type == eventFailing: // the earlier failures have ended
			return
		default: // the company learns of its own receiver when the warning begins
			isNew = isNew && passed(settleTime, f.firstSeen, now)
		}
	case c.Kind == condition.DeliveriesOverdue:
		isNew = isNew && passed(settleTime, f.firstSeen, now) && !r.reportsFailure(*c, now)
	default:
		isNew = isNew && passed(settleTime, f.firstSeen, now) || !isNew && f.losses.needRepeat(c, now)
	}
	r.followed[id], f.isPresent, f.lastSeen = f, true, now
	if f.hold == warmUpTime || f.raised != nil && passed(flapTime, f.firstSeen, now) {
		f.hold = holdTime
	}
	if isNew && passed(retryTime, f.dropped, now) {
		r.raise(f, c, ev, now)
	}
}

// raise completes and reports the event of a present condition.
func (r *Reporter) raise(f *followed, c *condition.Condition, ev event, now time.Time) {
	s := &c.Subject
	if s.Account != 0 {
		ev.AccountID = account.ID(s.Account).String()
	}
	ev.AppID = s.App.ID
	switch s.Type {
	case condition.OfEndpoint:
		ev.Destination = lane.FlowPrefix + s.ID
	case condition.OfDestination:
		ev.Destination = s.ID
	case condition.OfCredential:
		ev.Credential = s.ID
	}
	ev.State, ev.Condition = "raised", new(c.Show(&condition.Scope{Operator: true}, ev.AccountID))
	if ev.Type == eventFailing {
		l := r.laneOf(&ev)
		if l.Reason.IsOutage() { // the receiver has no chance to show that it works
			return
		}
		ev.addCounts(&l)
		ev.FailingSeconds = int64(now.Sub(c.Since).Seconds())
	}
	if r.reportChange(f, ev, now) {
		f.raised = &ev
		f.losses.note(c, now)
	}
}

func (r *Reporter) noteAbsent(f *followed, now time.Time) {
	f.firstSeen = now
	if r.endsInDisabling(f.raised) {
		*f = followed{}
		return
	}
	ev := f.raised.ending(now)
	if f.raised.Type == eventFailing && passed(retryTime, f.dropped, now) {
		// The failures also end with a pause, a deletion, or the last attempt.
		l, c := r.laneOf(&ev), r.core.CustomerOf(ev.accountID(), ev.Destination)
		laneHasRecovered := l.Successes > 0 && l.FailingSince == 0
		endpointIsHealthy := c != nil && c.Health.Cause == nil
		if laneHasRecovered || endpointIsHealthy && c.Health.LastSuccess.After(*f.raised.FailingSince) {
			ev.Type = eventRecovered
			ev.addCounts(&l)
		}
	}
	r.addWaiting(&ev)
	hold := f.hold
	if isFailure(ev.Condition.Kind) && ev.Waiting != nil && *ev.Waiting > 0 {
		hold = max(hold, backlogHoldTime)
		if l := r.laneOf(&ev); l.FailingSince != 0 && l.Failures >= max(l.Successes, 1) { // a success has only interrupted the failures
			f.lastSeen = now
		}
	}
	if ev.Type == eventRecovered && f.hold != flapTime || passed(hold, f.lastSeen, now) {
		r.clear(f, ev, now)
	}
}

// endsInDisabling reports whether a condition has ended at a customer's endpoint that the server has
// disabled. The event about that is the endpoint's last.
func (r *Reporter) endsInDisabling(raised *event) bool {
	if raised.AppID == "" {
		return false
	}
	c := r.core.CustomerOf(raised.accountID(), raised.Destination)
	return c != nil && !c.IsInbox && c.Health.DisabledByServer
}

func (r *Reporter) clear(f *followed, ev event, now time.Time) {
	if passed(retryTime, f.dropped, now) && r.reportChange(f, ev, now) {
		*f = followed{firstSeen: now, lastSeen: now, hold: flapTime}
	}
}

// reportChange reports an event about a condition, or notes that it has to wait. Only the conditions
// that accounts and customers can cause have shares.
func (r *Reporter) reportChange(f *followed, ev event, now time.Time) (isReported bool) {
	if k := condition.Find(ev.Condition.Kind); k != nil && (k.Audience == condition.Account || k.Audience == condition.Customer) {
		ev.logOnly, ev.isRetry = ev.accountID() == core.OperatorAccount, !f.dropped.IsZero()
		isReported = r.reportShared(ev, ev.accountID(), now)
	} else {
		isReported = r.report(ev)
	}
	f.dropped = (time.Time{})
	if !isReported {
		f.dropped = now
	}
	return isReported
}

// laneOf returns the scheduler's view of an event's destination, which is zero if it is idle.
func (r *Reporter) laneOf(ev *event) scheduler.LaneView {
	v, _ := r.inspect().Lane(ev.lane())
	return v
}

// addWaiting adds the present backlog to an event that ends a destination's trouble.
func (r *Reporter) addWaiting(ev *event) {
	if ev.Destination != "" {
		ev.Waiting = new(r.queueOf(ev.lane()).Pending)
	}
}

// lane returns the lane of an event's destination.
func (ev *event) lane() state.Lane {
	key, isFlow := strings.CutPrefix(ev.Destination, lane.FlowPrefix)
	l := state.Lane{Account: ev.accountID(), Destination: delivery.FlowDestination(key)}
	if !isFlow {
		name := lane.Name{Kind: lane.Host, Text: key}
		scheme, _, _ := strings.Cut(key, "://")
		l.Destination = (&delivery.Target{Scheme: scheme, Host: name.Host(), Port: name.Port()}).Destination()
	}
	return l
}

// recall learns from the newest events which conditions the operator takes to be raised. The events
// are stored and replicated as deliveries, so they need no format of their own.
func (r *Reporter) recall(now time.Time) error {
	return r.eachStored(delivery.Filter{Label: conditionLabel}, func(item *delivery.Delivery) error {
		d, err := r.reads.Get(core.OperatorAccount, item.ID, reads.ReadOptions{Payload: true})
		if err != nil && !errors.Is(err, core.ErrNotFound) {
			return err
		}
		// Retention may have dropped the body, and the operator can send anything with this label.
		if ev := new(event); json.Unmarshal(d.Body, ev) == nil && ev.isOfCondition() && r.followed[ev.Condition.ID] == nil {
			f := &followed{firstSeen: now, lastSeen: now, hold: holdTime}
			r.followed[ev.Condition.ID] = f
			if ev.State == "raised" {
				f.raised, f.hold = ev, warmUpTime
				f.losses.note(&condition.Condition{Count: ev.Condition.Count, LatestAt: ev.At}, ev.At)
			}
		}
		return nil
	})
}
