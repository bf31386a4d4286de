package web

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	// refusalLifetime is how long the condition outlasts an account's last refusal.
	refusalLifetime = 24 * time.Hour

	// Refusals last while there are lastingRefusals, each within refusalPause of the one before.
	// A person's mistake stays below that, and a program that runs every few minutes does not.
	lastingRefusals = 5
	refusalPause    = 15 * time.Minute

	refusalLogInterval = time.Minute // for each account
)

// refusals has a tally for each account. It is not stored, so a refusal costs no write.
type refusals struct {
	mu        sync.Mutex
	byAccount map[engine.AccountID]refusalTally
}

// A refusalTally sums up the refusals of an account that are less than refusalLifetime apart.
type refusalTally struct {
	first, last   time.Time
	count         int64
	recent        int64  // of count, those since the last refusalPause
	route, reason string // of the last refusal; reason is not masked yet
	lastUnseen    time.Time
	lastLogged    time.Time
}

// A refusal is the sends that one request has lost.
type refusal struct {
	account  engine.AccountID
	route    string
	sends    int
	cause    error
	isUnseen bool // the sender's library reports a success
}

// add adds a refusal to its account's tally, and reports whether a line in the log is due.
func (r *refusals) add(f refusal, reason string, now time.Time) (logs bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byAccount == nil {
		r.byAccount = make(map[engine.AccountID]refusalTally)
	}
	t := r.byAccount[f.account]
	if now.Sub(t.last) >= refusalLifetime {
		t = refusalTally{first: now}
	} else if now.Sub(t.last) >= refusalPause {
		t.recent = 0
	}
	t.count, t.recent = t.count+int64(f.sends), t.recent+int64(f.sends)
	t.last, t.route, t.reason = now, f.route, reason
	if f.isUnseen {
		t.lastUnseen = now
	}
	if logs = f.isUnseen || now.Sub(t.lastLogged).Abs() >= refusalLogInterval; logs {
		t.lastLogged = now
	}
	r.byAccount[f.account] = t
	return logs
}

// current drops the tallies that have ended, and returns a copy of the others.
func (r *refusals) current(now time.Time) map[engine.AccountID]refusalTally {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byAccount, func(_ engine.AccountID, t refusalTally) bool { return now.Sub(t.last) >= refusalLifetime })
	return maps.Clone(r.byAccount)
}

// ReportRefusals is the reporter of the condition messages_refused.
func (e *Env) ReportRefusals(s *condition.Survey) error {
	for id, t := range e.refusals.current(s.Now) {
		owner, isCovered := e.surveyed(s, id)
		if !isCovered {
			continue
		}
		cause := fmt.Sprintf("%s refused for the account %s. The last reason, at %s: %s.",
			phrase.Plural(t.count, "send or message was", "sends or messages were"), owner, t.route, maskValues(t.reason))
		isLasting := t.recent >= lastingRefusals && s.Now.Sub(t.last) < refusalPause
		hasUnseen := s.Now.Sub(t.lastUnseen) < refusalLifetime
		if hasUnseen {
			cause += " Requests to /v2 have succeeded without some of their messages, which QStash's libraries do not report."
		}
		s.Add(condition.Condition{
			Kind: condition.MessagesRefused, Subject: subjectOf(id),
			Since: t.first, Count: t.count, Cause: cause, IsMinor: !isLasting && !hasUnseen,
		})
	}
	return nil
}

// surveyed returns the name of an account, unless it is deleted or the survey is about another.
func (e *Env) surveyed(s *condition.Survey, id engine.AccountID) (name string, isCovered bool) {
	owner, err := e.Engine.Accounts().Get(id)
	return owner.Name, err == nil && (s.Account == 0 || s.Account == uint64(id))
}

func subjectOf(id engine.AccountID) condition.Subject {
	return condition.Subject{Type: condition.OfAccount, ID: id.String(), Account: uint64(id)}
}
