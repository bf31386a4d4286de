package qstash

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	// refusalLifetime is how long the condition outlasts an account's last refused message.
	refusalLifetime = 24 * time.Hour

	maxLoggedRefusals = 10 // of one request
)

// refusals remembers the messages that were refused in a response with a 2xx, since QStash's
// libraries do not report them. It is not stored, because a full disk is among the causes.
type refusals struct {
	mu        sync.Mutex
	byAccount map[engine.AccountID]refusalRun
}

// A refusalRun sums up the refusals of an account that are less than refusalLifetime apart.
type refusalRun struct {
	first, last time.Time
	count       int64
	reason      string // of the last request's first refusal
}

func (r *refusals) add(a engine.AccountID, count int, reason string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byAccount == nil {
		r.byAccount = make(map[engine.AccountID]refusalRun)
	}
	run := r.byAccount[a]
	if now.Sub(run.last) >= refusalLifetime {
		run = refusalRun{first: now}
	}
	r.byAccount[a] = refusalRun{run.first, now, run.count + int64(count), reason}
}

// current drops the runs that have ended, and returns a copy of the others.
func (r *refusals) current(now time.Time) map[engine.AccountID]refusalRun {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byAccount, func(_ engine.AccountID, run refusalRun) bool { return now.Sub(run.last) >= refusalLifetime })
	return maps.Clone(r.byAccount)
}

// noteRefusals logs and remembers the failures of a request whose other messages were accepted.
func (a *API) noteRefusals(c *web.Call, failed []failure) {
	var reasons []string
	for _, f := range failed[:min(len(failed), maxLoggedRefusals)] {
		reasons = append(reasons, fmt.Sprintf("item %d: %s", f.item, a.publicReason(f.err)))
	}
	c.Log.Warn("a request to /v2 was accepted without some of its messages", "account", c.Account,
		"request_id", string(c.HTTP.Response.Header.Peek(web.HeaderRequestID)), "refused", len(failed), "reasons", reasons)
	a.refusals.add(c.Account, len(failed), a.publicReason(failed[0].err), a.Engine.Now())
}

// publicReason returns the text of an error without the refused value, which may be a secret.
func (a *API) publicReason(err error) string {
	if p, own := errors.AsType[*problem.Problem](err); own {
		return p.Message
	}
	p := a.ItemProblem(err)
	return errorText(err, &p)
}

// ReportRefusals reports the accounts whose batches or URL groups have had refused messages.
func (a *API) ReportRefusals(s *condition.Survey) error {
	for id, run := range a.refusals.current(s.Now) {
		owner, err := a.Engine.Accounts().Get(id)
		if isDeleted := err != nil; isDeleted || s.Account != 0 && s.Account != uint64(id) {
			continue
		}
		s.Add(condition.Condition{
			Kind: condition.MessagesRefused, Subject: condition.Subject{Type: condition.OfAccount, ID: id.String(), Account: uint64(id)},
			Since: run.first, Count: run.count,
			Cause: fmt.Sprintf("Requests of the account %s to /v2 have succeeded although %s refused, which QStash's libraries do not report. The last reason: %s.",
				owner.Name, phrase.Plural(run.count, "message was", "messages were"), run.reason),
		})
	}
	return nil
}
