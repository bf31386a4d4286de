package state

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/test/must"
)

// This file has the leader's actions that create deliveries and attempt them.

const (
	leaderEndpoints = 3
	leaderQueue     = "queue"
	leaderPayload   = "the payload"
)

func (l *leader) randomTarget() delivery.Target {
	host := oneOf(l.rng, "a.example", "b.example")
	return delivery.Target{Scheme: "https", Host: host, Port: 443, URI: "/", URL: "https://" + host + "/"}
}

// randomBody returns a body that is empty, fits into a row, or is stored separately.
func (l *leader) randomBody() []byte {
	return bytes.Repeat([]byte{byte(l.rng.Uint32())}, oneOf(l.rng, 0, 20, inlineBodyBytes+100))
}

// addDelivery makes a new delivery known to later actions, and returns its encoded record.
func (l *leader) addDelivery(rec delivery.Record) []byte {
	a := account.ID(rec.Account)
	l.records[a] = append(l.records[a], rec)
	return delivery.AppendRecord(nil, &rec)
}

func (l *leader) send(a account.ID) {
	rec := delivery.Record{NotBefore: l.now}
	c := command.Accept{Idempotent: l.oneIn(3), Hash: l.newID()}
	if c.Idempotent && l.oneIn(2) {
		rec.IdempotencyKey = oneOf(l.rng, "a", "b", "c")
		if earlier := l.records[a]; len(earlier) > 0 && l.has(protocol.Release0_12) && l.oneIn(4) {
			c.Replaces = &earlier[l.rng.IntN(len(earlier))].ID
		}
	}
	switch l.rng.IntN(6) {
	case 0, 1:
		rec.OrderingKey, rec.SkipFailed = "key", l.oneIn(3)
		c.Ordered, c.OrderHash = true, delivery.HashOrder(rec.OrderingKey)
	case 2:
		rec.Queue, c.Ordered = leaderQueue, true
	}
	if l.oneIn(6) {
		rec.NotBefore += time.Minute.Milliseconds()
	}
	c.Stored = c.Ordered || rec.NotBefore > l.now
	cmd := l.encodeAccept(a, rec, c)
	if l.has(protocol.Release0_3) && l.oneIn(8) {
		cmd = command.AppendAttached(nil, cmd, []command.Records{l.randomRecords(a)})
	}
	l.propose(cmd)
}

// encodeAccept completes a send with an id, a target and a body.
func (l *leader) encodeAccept(a account.ID, rec delivery.Record, c command.Accept) []byte {
	c.Body, c.Apart = l.randomBody(), l.oneIn(3)
	rec.ID, rec.Account = l.newID(), uint64(a)
	rec.Method, rec.Target = "POST", l.randomTarget()
	rec.BodyBytes, rec.BodyCRC = len(c.Body), delivery.BodyCRC(c.Body)
	c.Destination, c.Record = rec.Destination(), l.addDelivery(rec)
	return command.AppendAccept(nil, &c)
}

func payloadExpiry(message delivery.ID) int64 { return message.UnixMilli() + keys.DayMillis }

func (l *leader) sendMessage(a account.ID) {
	m := command.Message{Account: a, ID: l.newID(), App: fanout.ID{1}, EventType: "a", Payload: []byte(leaderPayload)}
	m.ExpiresAt = payloadExpiry(m.ID)
	if l.oneIn(3) {
		m.EventID, m.Tags, m.Channels = m.ID.String(), []string{"tag"}, []string{"channel"}
	}
	if l.has(protocol.Release0_3) {
		m.Tracked, m.Pooled = true, l.oneIn(5)
		if l.oneIn(3) {
			// Retention regards a polling endpoint without a record as deleted, so each lasts a day.
			m.Polled = []fanout.Placement{{Endpoint: fanout.ID{3, byte(keys.DayOf(l.now))}}}
		}
	}
	part := delivery.MessagePart{ID: m.ID, App: m.App, EventType: m.EventType, Tags: m.Tags, Channels: m.Channels, Pooled: m.Pooled}
	for endpoint := range leaderEndpoints {
		if l.oneIn(2) {
			m.Records = append(m.Records, l.addDelivery(l.recordAt(a, part, endpoint)))
		}
	}
	l.propose(command.AppendMessage(nil, &m))
}

// recordAt returns the record of a message's delivery to an endpoint.
func (l *leader) recordAt(a account.ID, part delivery.MessagePart, endpoint int) delivery.Record {
	part.Endpoint, part.Manual = fanout.ID{2, byte(endpoint)}, false
	rec := delivery.Record{
		ID: part.ID.ForEndpoint(part.Endpoint), Account: uint64(a), Message: part,
		Target: l.randomTarget(), NotBefore: l.now, FlowKey: fanout.EndpointPrefix.Format(part.Endpoint),
	}
	if l.isOrdered[endpoint] {
		rec.OrderingKey, rec.SkipFailed = rec.FlowKey, endpoint == 0
	}
	return rec
}

// hasPayload reports whether a message is stored and not expunged.
func (l *leader) hasPayload(a account.ID, message delivery.ID) bool {
	m, err := l.state.History().Message(a, message)
	if errors.Is(err, fanout.ErrNotFound) {
		return false
	}
	must.NoError(l.t, err)
	return !m.Expunged
}

// startableAttempts returns the queued attempts of an account's deliveries that have none in flight.
func (l *leader) startableAttempts(a account.ID) (startable []Position) {
	prefix := keys.AppendAccount(nil, keys.SpaceQueue, a)
	must.NoError(l.t, l.state.db.Scan(prefix, keys.Successor(prefix), func(key, _ []byte) error {
		_, next, _ := parseQueue(key)
		if !slices.ContainsFunc(l.proposals, func(p proposal) bool { return p.attemptOf == next.ID }) {
			startable = append(startable, next)
		}
		return nil
	}))
	return startable
}

func (l *leader) attempt(a account.ID) {
	startable := l.startableAttempts(a)
	if len(startable) == 0 {
		return
	}
	next := oneOf(l.rng, startable...)
	found, _, err := l.state.FindPending(a, next.ID, next.Attempt)
	must.NoError(l.t, err)
	var rec delivery.Record
	must.NoError(l.t, found.Row.DecodeRecord(&rec))

	made := delivery.Attempt{
		Number: int(next.Attempt), StartedAt: time.UnixMilli(l.now), CreatedAt: time.UnixMilli(l.now),
		Manual: found.Row.Resends.Waiting > 0, Revision: found.Row.Amended.Revision(),
	}
	c := command.Attempt{Account: a, ID: next.ID, Number: made.Number, UpdatedAt: l.now}
	switch {
	case !rec.OfMessage():
		l.chooseOutcome(&rec, &c, &made)
	case !made.Manual && l.oneIn(12):
		// The application was deleted. No resend may precede this attempt: the delivery would stay
		// pending without a hold on its message, which Verify reports.
		c.Status, made.Outcome = delivery.Canceled, delivery.OutcomeRejected
		l.commit(command.AppendAttempt(nil, &c, &made))
		return
	default:
		l.chooseMessageOutcome(&rec, &c, &made)
	}
	cmd := command.AppendAttempt(nil, &c, &made)
	if !rec.OfMessage() && l.has(protocol.Release0_3) && l.oneIn(8) {
		callback := l.encodeAccept(a, delivery.Record{NotBefore: l.now}, command.Accept{})
		cmd = command.AppendCallbacks(nil, cmd, callback, nil)
	}
	l.proposals = append(l.proposals, proposal{command: cmd, attemptOf: c.ID})
	if l.oneIn(8) { // reported twice, as after a change of leader
		l.proposals = append(l.proposals, proposal{command: cmd, attemptOf: c.ID})
	}
}

// chooseOutcome sets the response to an attempt, and the status that follows from it.
func (l *leader) chooseOutcome(rec *delivery.Record, c *command.Attempt, made *delivery.Attempt) {
	switch {
	case l.oneIn(3):
		c.Status, made.Outcome, made.HTTPStatus = delivery.Delivered, delivery.OutcomeDelivered, 200
	case l.oneIn(8):
		c.Status, made.Outcome, made.HTTPStatus = delivery.Rejected, delivery.OutcomeRejected, 404
	case l.oneIn(3) || made.Manual || rec.Message.Manual:
		c.Status, made.Outcome, made.HTTPStatus = delivery.DeadLetter, delivery.OutcomeFailed, 500
	default:
		c.Status, made.Outcome, made.HTTPStatus = delivery.Retrying, delivery.OutcomeFailed, 503
		c.NextDue = l.now + 1 + l.rng.Int64N(time.Minute.Milliseconds())
		made.NextAttemptAt, made.ResponseBody = time.UnixMilli(c.NextDue), []byte("busy")
	}
}

// chooseMessageOutcome is like chooseOutcome, and adds what the history keeps of an attempt.
func (l *leader) chooseMessageOutcome(rec *delivery.Record, c *command.Attempt, made *delivery.Attempt) {
	runsScript := l.has(protocol.Release0_3) && l.oneIn(3) && l.hasPayload(c.Account, rec.Message.ID)
	c.URL = rec.Target.URL
	if runsScript && l.oneIn(4) { // the script cancels the delivery
		c.Status, made.Outcome, made.Withheld = delivery.Canceled, delivery.OutcomeRejected, true
		return
	}
	l.chooseOutcome(rec, c, made)
	c.Response = l.randomBody()
	if runsScript {
		c.Request, c.RequestExpiresAt = []byte("transformed"), payloadExpiry(rec.Message.ID)
	}
}
