package state

import (
	"errors"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/test/must"
)

// This file has the leader's actions that change existing deliveries, as an operator does.

// recentDeliveries returns a few of an account's deliveries in any status, mostly new ones.
func (l *leader) recentDeliveries(a account.ID) (recent []delivery.Record) {
	all := l.records[a]
	for range min(len(all), 1+l.rng.IntN(4)) {
		age := int(8 * l.rng.ExpFloat64())
		rec := all[max(0, len(all)-1-age)]
		if !slices.ContainsFunc(recent, func(r delivery.Record) bool { return r.ID == rec.ID }) {
			recent = append(recent, rec)
		}
	}
	return recent
}

// recentMessageDeliveries is like recentDeliveries, without sends.
func (l *leader) recentMessageDeliveries(a account.ID) []delivery.Record {
	return slices.DeleteFunc(l.recentDeliveries(a), func(rec delivery.Record) bool { return !rec.OfMessage() })
}

func (l *leader) startJob(a account.ID) {
	l.jobs[a] = job.ID(l.now)
	now := time.UnixMilli(l.now)
	l.propose(command.AppendPutJob(nil, &job.Job{
		ID: l.jobs[a], Account: a, Kind: job.Replay, Status: job.Running, CreatedAt: now, UpdatedAt: now,
	}))
}

// newControl returns a command without deliveries, which is sometimes a step of a job.
func (l *leader) newControl(a account.ID, kind job.Kind) command.Control {
	c := command.Control{Kind: kind, Account: a, At: l.now}
	if l.jobs[a] != 0 && l.oneIn(4) {
		c.Job, c.Last = l.jobs[a], l.oneIn(8)
	}
	return c
}

func (l *leader) replay(a account.ID) {
	c := l.newControl(a, job.Replay)
	for _, rec := range l.recentDeliveries(a) {
		if !rec.OfMessage() || l.hasPayload(a, rec.Message.ID) {
			c.IDs = append(c.IDs, rec.ID)
		}
	}
	l.propose(command.AppendControl(nil, &c))
}

func (l *leader) cancelOrPurge(a account.ID) {
	c := l.newControl(a, oneOf(l.rng, job.Cancel, job.Cancel, job.Purge))
	for _, rec := range l.recentDeliveries(a) {
		c.IDs = append(c.IDs, rec.ID)
	}
	l.propose(command.AppendControl(nil, &c))
}

// amend changes when deliveries are due, and the targets of sends.
func (l *leader) amend(a account.ID) {
	if !l.has(protocol.Release0_3) {
		return
	}
	c := command.Amend{Account: a, At: l.now, Job: l.newControl(a, job.Replay).Job}
	c.KeepRetries = l.has(protocol.Release0_7) && l.oneIn(3)
	c.Replay = !c.KeepRetries && l.oneIn(2)
	for _, rec := range l.recentDeliveries(a) {
		found, err := l.state.Find(a, rec.ID)
		if errors.Is(err, ErrNotFound) {
			continue
		}
		must.NoError(l.t, err)
		change := command.Amendment{ID: rec.ID, Due: l.now, Edited: found.Row.Amended.Edited}
		if !c.KeepRetries && l.oneIn(2) {
			change.Due += 1 + l.rng.Int64N(90_000)
		}
		if !rec.OfMessage() && l.oneIn(3) {
			rec.Target = l.randomTarget()
			change.Record = delivery.AppendRecord(nil, &rec)
			if !c.KeepRetries && l.oneIn(2) {
				change.Due = 0 // unchanged
			}
		}
		c.Amendments = append(c.Amendments, change)
	}
	l.propose(command.AppendAmend(nil, &c))
}

func (l *leader) resend(a account.ID) {
	if !l.has(protocol.Release0_3) {
		l.resendAsNewDeliveries(a)
		return
	}
	c := command.Redeliver{Step: l.newControl(a, job.Replay)}
	endpoint := l.rng.IntN(leaderEndpoints)
	for _, rec := range l.recentMessageDeliveries(a) {
		c.Records = append(c.Records, l.addDelivery(l.recordAt(a, rec.Message, endpoint)))
	}
	l.propose(command.AppendRedeliver(nil, &c))
}

// resendAsNewDeliveries resends as release 0.2.0 does.
func (l *leader) resendAsNewDeliveries(a account.ID) {
	for _, rec := range l.recentMessageDeliveries(a) {
		if l.hasPayload(a, rec.Message.ID) {
			rec.ID, rec.Message.Manual = l.newID(), true
			l.propose(encodeOldResend(a, l.now, l.addDelivery(rec)))
		}
	}
}

func (l *leader) erase(a account.ID) {
	c := command.Erase{Account: a, At: l.now}
	for _, rec := range l.recentMessageDeliveries(a) {
		c.Deliveries = append(c.Deliveries, rec.ID)
		if !slices.Contains(c.Messages, rec.Message.ID) {
			c.Messages = append(c.Messages, rec.Message.ID)
		}
	}
	if len(c.Messages) > 0 && l.has(protocol.Release0_3) {
		l.propose(command.AppendErase(nil, &c))
	}
}

// expunge erases a message's payload, or the response to one of its attempts.
func (l *leader) expunge(a account.ID) {
	recent := l.recentMessageDeliveries(a)
	if len(recent) == 0 {
		return
	}
	c := command.Expunge{Account: a, At: l.now, Message: recent[0].Message.ID}
	attempts := append(keys.AppendAccount(nil, keys.SpaceAttempt, a), c.Message[:]...)
	key, err := l.state.db.FirstKey(attempts, keys.Successor(attempts))
	must.NoError(l.t, err)
	if key != nil && l.oneIn(2) {
		c.Attempt = delivery.ID(key[len(key)-len(c.Attempt):])
	}
	l.propose(command.AppendExpunge(nil, &c))
}

// encodeOldResend returns a command.Resend of one record, which the product only reads.
func encodeOldResend(a account.ID, at int64, record []byte) []byte {
	const version = 1
	return codec.Append([]byte{version, byte(command.KindResend)}, &record, func(c *codec.Coder, record *[]byte) {
		count := 1
		codec.ID(c, &a)
		c.Int64(&at)
		c.Count(&count, 1)
		c.SharedBytes(record)
	})
}
