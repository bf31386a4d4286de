package destinations

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	// minRetryWait is how far away a retry must be for a person to gain by starting it.
	minRetryWait = time.Minute

	// maxCountedRetries bounds the deliveries that are read for one lane.
	maxCountedRetries = 200
)

// ReportRetries is the condition.Reporter of the company's receivers that accept deliveries, while others
// that have failed there still wait for their retries. Unlike late work, this follows a repair immediately.
func (r *Reporter) ReportRetries(s *condition.Survey) (failure error) {
	scan := r.lastScan.Load()
	if scan == nil || r.core.IsCopy() {
		return nil
	}
	failing := make(map[state.Lane]stats.FailingLane)
	for _, f := range r.sources.Stats.FailingLanes(account.ID(s.Account)) {
		failing[f.Lane] = f
	}
	for _, key := range scan.stored {
		l := schedbridge.StateLane(key)
		if s.Account != 0 && s.Account != key.Account {
			continue
		}
		s.Examined(1)
		if r.LateLanes(l.Account)[l] != nil {
			continue
		}
		name := r.NameOf(l)
		endpoint, _ := fanout.EndpointPrefix.Parse(name.Text)
		if failing[l].Whole.First != 0 || r.sources.Stats.IsSuspect(stats.Subject{Account: l.Account, ID: endpoint}) || r.isStopped(l) {
			continue
		}
		subject, text := r.subject(l.Account, name)
		if subject.IsCustomer {
			continue
		}
		retries, hasMore, err := r.readRetries(s, l, failing[l].URLs)
		failure = cmp.Or(failure, err)
		if len(retries) == 0 {
			continue
		}
		count := phrase.Plural(len(retries), "delivery waits", "deliveries wait")
		until := ", the last until " + time.UnixMilli(retries[len(retries)-1].Due).UTC().Format("2006-01-02 15:04 UTC")
		if hasMore {
			count, until = "at least "+count, ""
		}
		s.Add(condition.Condition{
			Kind: condition.RetriesWaiting, Subject: subject, Count: int64(len(retries)),
			Cause:   fmt.Sprintf("%s accepts deliveries, but %s for a retry%s.", text, count, until),
			Command: condition.Command("deliveries run --keep-retries --yes --status retrying --destination", subject.ID),
		})
	}
	return failure
}

// readRetries returns the first retries of a lane that are not due soon, except those to URLs that still fail.
func (r *Reporter) readRetries(s *condition.Survey, l state.Lane, failing []stats.URLStreak) (retries []state.Queued, hasMore bool, err error) {
	err = r.core.Read(func(st *state.State) (err error) {
		retries, _, hasMore, err = st.QueuedTo(l, 0, state.Position{Due: s.Now.Add(minRetryWait).UnixMilli()}, maxCountedRetries)
		return err
	})
	s.Examined(len(retries) / 10) // a step costs far less than a lookup
	return slices.DeleteFunc(retries, func(q state.Queued) bool {
		return q.Attempt == 1 || slices.ContainsFunc(failing, func(f stats.URLStreak) bool { return f.URL == q.URL })
	}), hasMore, err
}
