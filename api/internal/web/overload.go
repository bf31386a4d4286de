package web

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/phrase"
)

// overloadPause is the time without a refusal that ends an overload. One that has lasted as long is a
// warning; a single burst is a notice.
const overloadPause = time.Minute

// overloads has the current overload of each account whose sends are refused for it.
type overloads struct {
	mu        sync.Mutex
	byAccount map[engine.AccountID]overload
}

type overload struct {
	first, last time.Time
	requests    int64
}

// noteOverload counts a request with sends or messages, if err refuses it for the server's load. Only
// the leader reports conditions.
func (e *Env) noteOverload(a engine.AccountID, err error) {
	p, isProblem := errors.AsType[*problem.Problem](err)
	lacksMemory := isProblem && p.Message == "overloaded"
	if a == 0 || !lacksMemory && !errors.Is(err, engine.ErrBusy) || e.IsFollower() {
		return
	}
	if e.overloads.add(a, e.Engine.Now()) {
		e.Log.Warn("sends or messages are refused for overload; their senders must retry", "account", a.String(), "error", err)
	}
}

// add counts a refusal, and reports whether it begins an overload.
func (o *overloads) add(a engine.AccountID, now time.Time) (isFirst bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byAccount == nil {
		o.byAccount = make(map[engine.AccountID]overload)
	}
	t := o.byAccount[a]
	if isFirst = t.hasEnded(now); isFirst {
		t = overload{first: now}
	}
	o.byAccount[a] = overload{first: t.first, last: now, requests: t.requests + 1}
	return isFirst
}

func (t overload) hasEnded(now time.Time) bool { return now.Sub(t.last).Abs() >= overloadPause }

// current drops the overloads that have ended, and returns a copy of the others.
func (o *overloads) current(now time.Time) map[engine.AccountID]overload {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.byAccount, func(_ engine.AccountID, t overload) bool { return t.hasEnded(now) })
	return maps.Clone(o.byAccount)
}

// ReportOverloads is the reporter of the condition overloaded.
func (e *Env) ReportOverloads(s *condition.Survey) error {
	for id, t := range e.overloads.current(s.Now) {
		if owner, isCovered := e.surveyed(s, id); isCovered {
			s.Add(condition.Condition{
				Kind: condition.Overloaded, Subject: subjectOf(id), Since: t.first, Count: t.requests, IsMinor: t.last.Sub(t.first) < overloadPause,
				Cause: fmt.Sprintf("The account %s sends faster than the server can take, so %s refused with 503.",
					owner, phrase.Plural(t.requests, "request was", "requests were")),
			})
		}
	}
	return nil
}
