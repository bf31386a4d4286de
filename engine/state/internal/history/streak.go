package history

import (
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// The bounds of a Streak.
const (
	maxStreakFailures = 32  // kept in Streak.Failures
	maxStreakEntries  = 100 // read by each of its searches
)

// A Streak describes the requests that have failed at an endpoint since its last success.
type Streak struct {
	LastSuccess time.Time // zero if there is none
	Since       time.Time // of the first failure; zero if Failures is empty
	Failures    []Failure // the newest ones, newest first

	// The messages that succeeded and that failed in the hour up to LastSuccess, or in as much of it
	// as has maxStreakEntries successes. They are counted only if there are Failures.
	SucceededBefore, FailedBefore int
}

// A Failure is a failed request.
type Failure struct {
	ID         fanout.ID
	At         time.Time
	Message    delivery.ID
	URL        string
	HTTPStatus int    // 0: no response
	Error      string // empty if release 0.2.0 has stored a response
	Repeated   bool   // its message was already failing at the last success
}

// Streak returns an endpoint's streak among the attempts from since to until. Its cost depends on
// the days and event types of that time, but not on the number of attempts.
func (r Reader) Streak(a account.ID, app, endpoint fanout.ID, since, until time.Time) (s Streak, err error) {
	err = r.read(a, func(v *view) {
		at := attemptsAt{v, hashOf(app, endpoint, ""), endpoint}
		w := between(since, until)
		w.ascending = false
		var success delivery.ID
		if hits := at.find(w, fanout.Success, 1); len(hits) > 0 {
			success = hits[0].id
			s.LastSuccess, w.lower = success.Time(), nextID(success)
		}
		for _, h := range at.find(w, fanout.Fail, maxStreakEntries) {
			if f, ok := at.failure(h); ok {
				f.Repeated = !success.IsZero() && at.failedBefore(h.message, success)
				if s.Failures, s.Since = append(s.Failures, f), f.At; len(s.Failures) == maxStreakFailures {
					break
				}
			}
		}
		if len(s.Failures) == 0 {
			return
		}
		w.ascending = true
		for _, h := range at.find(w, fanout.Fail, maxStreakEntries) {
			if f, ok := at.failure(h); ok {
				s.Since = f.At
				break
			}
		}
		if !success.IsZero() {
			s.SucceededBefore, s.FailedBefore = at.countBefore(success)
		}
	})
	return s, err
}

// attemptsAt reads the attempts at one endpoint.
type attemptsAt struct {
	view     *view
	list     hash
	endpoint fanout.ID
}

// find returns the first attempts in w that have a status.
func (at attemptsAt) find(w window, status fanout.Status, limit int) []hit {
	s := search{window: w, space: keys.SpaceAttemptIndex, list: at.list, classes: attemptClasses(&fanout.Filter{Status: &status})}
	return at.view.firstHits(limit, &s)
}

// failure reads a failed attempt. It returns false unless the attempt counts for the endpoint's health.
func (at attemptsAt) failure(h hit) (Failure, bool) {
	c := at.view.in(keys.SpaceAttempt)
	if !c.find(withID(endpointPrefix(keys.SpaceAttempt, at.view.account, h.message, at.endpoint), h.id)) {
		return Failure{}, false
	}
	made := c.attempt()
	if !made.showsFailure() {
		return Failure{}, false
	}
	if at.view.isTest(h.message) {
		return Failure{}, false
	}
	return Failure{
		ID: made.ID, At: h.id.Time(), Message: h.message, URL: strings.Clone(made.URL),
		HTTPStatus: made.HTTPStatus, Error: strings.Clone(made.errorText()),
	}, true
}

// failedBefore reports whether a message's last attempt before an id has failed.
func (at attemptsAt) failedBefore(message, id delivery.ID) bool {
	c, prefix := at.view.in(keys.SpaceAttempt), endpointPrefix(keys.SpaceAttempt, at.view.account, message, at.endpoint)
	if !c.last(prefix, withID(prefix, id)) {
		return false
	}
	made := c.attempt()
	return made.showsFailure()
}

// countBefore returns Streak.SucceededBefore and Streak.FailedBefore.
func (at attemptsAt) countBefore(success delivery.ID) (succeeded, failed int) {
	w := window{lower: delivery.FirstID(success.Time().Add(-time.Hour)), upper: nextID(success)}
	successes := at.find(w, fanout.Success, maxStreakEntries)
	if len(successes) == maxStreakEntries {
		w.lower = successes[maxStreakEntries-1].id
	}
	messages := make(map[delivery.ID]struct{})
	for _, h := range at.find(w, fanout.Fail, maxStreakEntries) {
		messages[h.message] = struct{}{}
	}
	return len(successes), len(messages)
}

// errorText returns the attempt's error. Without a record, it is known only if no response came.
func (at *Attempt) errorText() string {
	if at.hasRecord() || at.HTTPStatus != 0 {
		return at.Record.Error
	}
	return string(at.Response)
}

// showsFailure reports whether a request has failed. A delivery that ends without one is stored as a
// failed attempt too, and so is a receiver's wish to stop the retries of a message.
func (at *Attempt) showsFailure() bool {
	if at.Status != fanout.Fail || at.hasRecord() && at.Record.Outcome == delivery.OutcomeRejected && at.HTTPStatus != 0 {
		return false
	}
	return !at.isUnsent()
}

// isUnsent reports whether the attempt is listed as failed only because its delivery has ended without a request.
func (at *Attempt) isUnsent() bool {
	return at.Status == fanout.Fail && delivery.Attempt{Error: at.errorText()}.IsUnsent()
}
