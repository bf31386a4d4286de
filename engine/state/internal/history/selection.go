package history

import (
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// maxExamined bounds the index entries that one call of Select reads, so that it takes a few
// milliseconds however few of them it selects.
const maxExamined = 1000

// A Selector asks for the next messages of a selection.
type Selector struct {
	*fanout.Selection
	Account  account.ID
	Receiver *fanout.Endpoint // the selection's endpoint
	Now      time.Time
	After    delivery.ID // zero, or the position that the previous call of Select returned
	Limit    int

	// WasReplayed reports whether a message's canceled delivery has been queued again since.
	WasReplayed func(message delivery.ID) (bool, error)
}

// Select returns messages, oldest first, and the position after them, which is zero at the end. It
// may return no messages before the end. No message is returned twice, whatever attempts are made
// meanwhile. inMemory reports whether a message has an in-memory delivery to the endpoint.
func (r Reader) Select(sel *Selector, inMemory func(message delivery.ID) bool) (messages []delivery.ID, next delivery.ID, err error) {
	s, selects := sel.rule()
	s.window = between(sel.Since, sel.Until)
	if !sel.After.IsZero() {
		s.pass(sel.After)
	}
	err = r.read(sel.Account, func(v *view) {
		examined, last := 0, sel.After
		for h := range v.hits(s, min(sel.Limit, maxExamined)+1) {
			if len(messages) == sel.Limit || examined == maxExamined {
				next = last
				return
			}
			if message, ok := selects(v, h); ok {
				messages = append(messages, message)
			}
			examined, last = examined+1, h.id
		}
	})
	if err != nil || sel.Kind != fanout.Missing {
		return messages, next, err
	}
	// A delivery reaches Pebble before it leaves memory, so a later view has any that inMemory misses.
	messages = slices.DeleteFunc(messages, inMemory)
	err = r.read(sel.Account, func(v *view) {
		messages = slices.DeleteFunc(messages, func(id delivery.ID) bool { return v.hasDelivery(id, sel.Endpoint) })
	})
	return messages, next, err
}

// CountPayloads returns how many of the messages still have their payload.
func (r Reader) CountPayloads(a account.ID, messages []delivery.ID, now time.Time) (n int, err error) {
	err = r.read(a, func(v *view) {
		for _, id := range messages {
			if m, ok := v.message(id); ok && !m.payloadGone(now.UnixMilli()) && v.in(keys.SpacePayload).find(m.appendPayloadKey(nil)) {
				n++
			}
		}
	})
	return n, err
}

// rule returns the index entries to examine, and a test that yields an entry's message.
func (sel *Selector) rule() (search, func(*view, hit) (delivery.ID, bool)) {
	q := Query{App: sel.App}
	switch sel.Kind {
	case fanout.Failed:
		q.Filter.Status = new(fanout.Fail)
		period := between(sel.Since, sel.Until)
		return q.search(keys.SpaceAttemptIndex, sel.Endpoint, attemptClasses(&q.Filter)), func(v *view, h hit) (delivery.ID, bool) {
			return h.message, v.startsFailures(h, sel.Endpoint, period) && !v.isTest(h.message) && !sel.isWithdrawn(v, h.message)
		}
	case fanout.Missing, fanout.Missed:
		q.Filter.EventTypes = sel.Receiver.ExactTypes()
		return q.search(keys.SpaceMessageIndex, fanout.ID{}, anyClass), func(v *view, h hit) (delivery.ID, bool) {
			hasDelivery := v.hasDelivery(h.id, sel.Endpoint)
			if hasDelivery && (sel.Kind == fanout.Missing || !sel.hasEndedUndelivered(v, h.id)) {
				return h.id, false
			}
			m, ok := v.message(h.id)
			wasDisabled := slices.Contains(m.Skipped, fanout.Skip{Endpoint: sel.Endpoint, Reason: fanout.SkippedDisabled})
			return h.id, ok && (sel.Kind == fanout.Missing || hasDelivery || wasDisabled) &&
				m.ReplayFrom <= sel.Now.UnixMilli() && sel.isEarlier(time.UnixMilli(m.ReplayFrom)) && sel.Receiver.Subscribes(m.EventType, m.Channels)
		}
	}
	q.Filter = fanout.Filter{EventTypes: sel.EventTypes, Channel: sel.Channel, Tag: sel.Tag, Status: sel.Status}
	hasClass := attemptClasses(&fanout.Filter{StatusClass: sel.StatusClass})
	return q.search(keys.SpaceProgressIndex, sel.Endpoint, progressClasses(&q.Filter)), func(v *view, h hit) (delivery.ID, bool) {
		c, prefix := v.in(keys.SpaceAttempt), endpointPrefix(keys.SpaceAttempt, v.account, h.id, sel.Endpoint)
		if !c.last(prefix, keys.Successor(prefix)) {
			return h.id, false
		}
		at := c.attempt()
		if sel.Status == nil && at.isWithdrawal() {
			return h.id, false
		}
		if !hasClass(at.class()) || sel.isEarlier(at.ID.Time()) {
			return h.id, hasClass(at.class())
		}
		if !c.last(prefix, withID(prefix, delivery.FirstID(sel.AsOf))) {
			return h.id, false
		}
		if at = c.attempt(); !at.Next.IsZero() {
			return h.id, hasClass(at.class()) && (sel.Status == nil || *sel.Status == fanout.Sending)
		}
		return h.id, hasClass(at.class()) && (sel.Status == nil && !at.isWithdrawal() || sel.Status != nil && *sel.Status == at.leaves())
	}
}

// isEarlier reports whether a time is before the selection's AsOf, if that is set.
func (sel *Selector) isEarlier(t time.Time) bool { return sel.AsOf.IsZero() || t.Before(sel.AsOf) }

// hasEndedUndelivered reports whether a message's delivery has ended because its requests have failed, or
// its endpoint was disabled or did not subscribe, and no attempt has ever succeeded.
func (sel *Selector) hasEndedUndelivered(v *view, message delivery.ID) (ended bool) {
	c, prefix := v.in(keys.SpaceAttempt), endpointPrefix(keys.SpaceAttempt, v.account, message, sel.Endpoint)
	for range c.under(prefix) {
		at := c.attempt()
		if at.Status == fanout.Success {
			return false
		}
		if at.Status == fanout.Fail && at.isWithdrawal() { // the cancellation before it decides
			continue
		}
		wasLeftOut := at.errorText() == fanout.NotSentToDisabled || at.errorText() == fanout.NotSubscribed
		ended = sel.isEarlier(at.ID.Time()) && (at.showsFailure() || wasLeftOut)
	}
	return ended && !v.in(keys.SpaceHold).find(inSpace(keys.SpaceHold, prefix))
}

// isWithdrawn reports whether a person has canceled a message's delivery, which a recovery must not undo.
func (sel *Selector) isWithdrawn(v *view, message delivery.ID) bool {
	c := v.in(keys.SpaceAttempt)
	var wasCanceled, wasTriedAgain bool
	for range c.under(endpointPrefix(keys.SpaceAttempt, v.account, message, sel.Endpoint)) {
		if at := c.attempt(); at.isWithdrawal() || at.errorText() == fanout.CanceledOnRequest { // which 0.11.0 stored as a failure
			wasCanceled, wasTriedAgain = true, false
		} else if sel.isEarlier(at.ID.Time()) {
			wasTriedAgain = true
		}
	}
	if !wasCanceled || !wasTriedAgain {
		return wasCanceled
	}
	wasReplayed, err := sel.WasReplayed(message) // release 0.11.0 did not mark an attempt that was in flight
	return v.check(message[:], err) && !wasReplayed
}

// isTest reports whether a message is a test event.
func (v *view) isTest(message delivery.ID) bool {
	m, _ := v.message(message)
	return m.ReplayFrom == NeverReplayed
}

// startsFailures reports whether h is the first of its message's failed attempts at an endpoint in w, and
// no attempt there has ever succeeded.
func (v *view) startsFailures(h hit, endpoint fanout.ID, w window) (found bool) {
	c := v.in(keys.SpaceAttempt)
	for key := range c.under(endpointPrefix(keys.SpaceAttempt, v.account, h.message, endpoint)) {
		status := c.attempt().Status
		inside := status == fanout.Fail && w.contains(lastID(key))
		if inside && !found && lastID(key) != h.id || status == fanout.Success {
			return false
		}
		found = found || inside
	}
	return found
}

// hasDelivery reports whether a message has an attempt or a hold at an endpoint.
func (v *view) hasDelivery(message delivery.ID, endpoint fanout.ID) bool {
	prefix := endpointPrefix(keys.SpaceAttempt, v.account, message, endpoint)
	return v.in(keys.SpaceAttempt).find(prefix) || v.in(keys.SpaceHold).find(inSpace(keys.SpaceHold, prefix))
}
