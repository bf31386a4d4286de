package state

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/job"
)

// amendStep adds a command that changes a few of an account's newest deliveries, in any status.
func (h *modelLog) amendStep() {
	c := command.Amend{Account: h.accounts[h.rng.IntN(len(h.accounts))], At: h.now, Replay: h.rng.IntN(2) == 0}
	var own []*modelDelivery
	for _, m := range h.model {
		if account.ID(m.rec.Account) == c.Account {
			own = append(own, m)
		}
	}
	slices.SortFunc(own, func(x, y *modelDelivery) int { return compareIDs(y.rec.ID, x.rec.ID) })
	for _, m := range own[:min(len(own), 12)] {
		if h.rng.IntN(3) == 0 {
			h.amendOne(&c, m)
		}
	}
	h.add(command.AppendAmend(nil, &c))
}

// amendOne adds a random amendment to c, and reports which of its parts take effect.
func (h *modelLog) amendOne(c *command.Amend, m *modelDelivery) (edited, moved bool) {
	a, rec := command.Amendment{ID: m.rec.ID, Edited: m.amended.Edited}, m.rec
	a.Due = []int64{0, c.At, c.At + 1 + h.rng.Int64N(9000)}[h.rng.IntN(3)]
	if edited = h.rng.IntN(3) > 0; edited {
		t := &rec.Target
		t.Host, t.URI = fmt.Sprintf("host-%d.example", h.rng.IntN(3)), fmt.Sprint("/hook/", h.rng.IntN(2))
		t.URL, rec.Policy.MaxAttempts = "https://"+t.Host+t.URI, 1+h.rng.IntN(3)
		a.Record = delivery.AppendRecord(nil, &rec)
	}
	stale := edited && h.rng.IntN(8) == 0
	if stale {
		a.Edited++
	}
	c.Amendments = append(c.Amendments, a)
	if stale || m.status.Final() && !(c.Replay && m.status.Dead()) {
		return false, false
	}
	if edited {
		if m.amended.Edited = m.amended.Revision() + 1; rec.Target.URL != m.rec.Target.URL {
			if h.protocol >= protocol.Release0_12 {
				m.amended.RetargetedAt, m.amended.RetargetedAgain = c.At, m.amended.FirstURL != ""
			}
			m.amended.FirstURL = cmp.Or(m.amended.FirstURL, m.rec.Target.URL)
		}
		m.rec, m.updated = rec, c.At
	}
	if m.status.Dead() {
		h.controlOne(&command.Control{Kind: job.Replay, At: c.At}, m)
		if a.Due > c.At {
			m.due, m.turn, m.replayDue = a.Due, max(m.turn, a.Due), a.Due
		}
		return edited, false
	}
	due := m.queuedAt()
	if m.waits {
		due = m.due
	}
	if moved = a.Due > c.At && a.Due != due || a.Due == c.At && a.Due < due; moved {
		m.amended.Timed, m.updated, m.due = m.amended.Revision()+1, c.At, a.Due
		if len(m.attempts) == m.base {
			m.turn = a.Due
		}
	}
	return edited, moved
}

// overtake adds a change of m while its attempt is in flight, and corrects the attempt's result.
func (h *modelLog) overtake(m *modelDelivery, result *command.Attempt, record *delivery.Attempt) {
	c := command.Amend{Account: result.Account, At: h.now}
	edited, moved := h.amendOne(&c, m)
	h.add(command.AppendAmend(nil, &c))
	if edited && result.Status.Dead() {
		result.Status, result.NextDue = delivery.Retrying, h.now
	}
	if result.Status == delivery.Retrying {
		if moved {
			result.NextDue = m.due
		}
		record.NextAttemptAt = time.UnixMilli(result.NextDue).UTC()
	}
}
