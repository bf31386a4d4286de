package destinations

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	// passingFailure is how far apart two failures must be to show more than a short deploy.
	passingFailure = stats.SuccessMemory

	// retryWindow is how long after a first failure a warning waits for a retry. It covers the third
	// attempt of a message with the most jitter. After a Retry-After, it waits up to maxAskedPause.
	retryWindow   = 6*time.Minute + 30*time.Second
	maxAskedPause = 15 * time.Minute

	// passingRefusal is how long a URL may respond only with 429 while other URLs of its host succeed.
	passingRefusal = 5 * time.Minute

	// idleFailure is how long a destination counts as failing without a retry that is pending.
	idleFailure = 10 * time.Minute
)

// Failures is a run of failed attempts at a lane, without a success between them.
type Failures struct {
	First, Last time.Time
	LastSuccess time.Time
	HTTPStatus  int  // of the last
	AreFinal    bool // none has planned a retry
}

// A Verdict says whether Failures deserve a warning.
type Verdict struct {
	IsFailing bool
	LongPause time.Duration // the receiver's Retry-After, if that is above maxAskedPause
}

// Explain rewords the warning about a receiver that has asked for a long pause.
func (v Verdict) Explain(c *condition.Condition) {
	if v.LongPause > 0 {
		c.Cause += " It has asked for a pause of " + phrase.Duration(v.LongPause) + " with Retry-After."
		c.Advice = "Deliveries resume by themselves. If they cannot wait that long, ask the receiver's owner about its limit or its maintenance."
	}
}

// Judge is the rule for failing receivers, of sends and of messages. Two failures that are passingFailure
// apart suffice. Until then it waits for a retry to decide, if one is due soon enough.
func (r *Reporter) Judge(l state.Lane, f Failures, now time.Time) Verdict {
	if now.Sub(f.LastSuccess).Abs() < passingFailure {
		return Verdict{}
	}
	deadline := f.First.Add(retryWindow)
	if f.HTTPStatus == http.StatusTooManyRequests || f.HTTPStatus == http.StatusServiceUnavailable {
		pause, retryAt := r.askedPause(l, f.First)
		if until := r.heldUntil(l); pause == 0 && until.After(f.Last) { // another delivery's retry is due first
			pause, retryAt = until.Sub(f.Last).Round(time.Second), until
		}
		if pause > maxAskedPause {
			return Verdict{IsFailing: true, LongPause: pause}
		}
		isPlannedByPause := retryAt.Sub(f.Last) < 2*pause // a message's schedule or a send's policy may be far longer
		if end := retryAt.Add(passingFailure); isPlannedByPause && end.After(deadline) {
			deadline = end
		}
	}
	return Verdict{IsFailing: f.Last.Sub(f.First).Abs() >= passingFailure || f.AreFinal || !r.hasAttemptBefore(l, deadline, now)}
}

// hasAttemptBefore reports whether an attempt of a lane is running, or will start before a deadline.
func (r *Reporter) hasAttemptBefore(l state.Lane, deadline, now time.Time) bool {
	q := r.Queue(l)
	return q.Pending > 0 && now.Before(deadline) && (q.InFlight > 0 || q.NextAttempt.Before(deadline))
}

// heldUntil returns when the longest Retry-After that the scheduler knows of a lane ends, or the zero time.
func (r *Reporter) heldUntil(l state.Lane) time.Time {
	v, _ := r.inspect().Lane(l)
	until := v.HoldUntil
	for _, u := range r.inspect().URLs(l) {
		until = max(until, u.HoldUntil)
	}
	return schedbridge.WallTimeOrZero(until)
}

// askedPause returns the Retry-After that has postponed a lane's next retry, and the time of that retry.
// It reads the stored attempt, because the scheduler forgets a pause with its term.
func (r *Reporter) askedPause(l state.Lane, since time.Time) (pause time.Duration, retryAt time.Time) {
	var queued []state.Queued
	err := r.core.Read(func(st *state.State) (err error) {
		// Deliveries that have arrived during the pause are due before the retry, and may be many.
		from := r.core.Now().Add(-MetricsInterval)
		queued, _, _, err = st.QueuedTo(l, 0, state.Position{Due: from.UnixMilli()}, maxCountedRetries)
		return err
	})
	i := slices.IndexFunc(queued, func(q state.Queued) bool { return q.Attempt > 1 })
	if err != nil || i < 0 {
		return 0, time.Time{} // the failure is then reported like any other
	}
	d, err := r.readPending(l, queued[i].ID)
	if err != nil || d.retryAfter() == 0 || d.UpdatedAt.Before(since) {
		return 0, time.Time{}
	}
	return d.retryAfter(), d.NextAttemptAt
}

func (r *Reporter) reportFailing(s *condition.Survey, explained map[state.Lane]bool) {
	lanes := r.sources.Stats.FailingLanes(account.ID(s.Account))
	s.Examined(len(lanes))
	for i := range lanes {
		f := &lanes[i]
		v, isActive := r.inspect().Lane(f.Lane)
		pending := r.pending(f.Lane, &v)
		if r.isStopped(f.Lane) || v.Waits && v.Reason.IsOutage() {
			continue
		}
		streak, whole := r.lastingStreak(f, pending > 0, v.Pace > 0, s.Now, r.reportStuck(s, f, &v))
		if streak == nil {
			continue
		}
		if explained[f.Lane] { // by its timeouts
			continue
		}
		subject, text := r.subject(f.Account, f.Name)
		verb := "destinations get"
		if !whole.IsFailing {
			text, verb = "A URL of "+text, verb+" --urls"
		}
		cause := streak.Code
		if streak.HTTPStatus != 0 {
			cause = "HTTP " + strconv.Itoa(streak.HTTPStatus)
		}
		c := condition.Condition{
			Kind: condition.DestinationFailing, Subject: subject, Count: pending, Code: streak.Code, Receiver: subject.ID,
			Cause: text + " is failing: " + cause + waiting(pending), Command: condition.Command(verb, subject.ID),
		}
		if !isActive { // as after a restart, when only its dead letters are left
			c.Command = condition.Command("deliveries list --destination", subject.ID)
		}
		if streak.First <= s.Now.UnixMilli() { // otherwise the clock was ahead
			c.Since = time.UnixMilli(streak.First)
		}
		whole.Explain(&c)
		s.Add(c)
		explained[f.Lane] = true
	}
}

// isCurrent reports whether a streak still says something about its lane.
func isCurrent(s *stats.Streak, hasPending bool, now time.Time) bool {
	return now.Sub(time.UnixMilli(s.Last)).Abs() < idleFailure || hasPending && s.RetryAt != 0
}

// lastingStreak returns the longest streak that makes a lane count as failing, or nil. whole is the verdict
// on all of its URLs together. One of several must have failed for passingFailure by itself. The failures of a
// stuck delivery alone say nothing about the receiver.
func (r *Reporter) lastingStreak(f *stats.FailingLane, hasPending, isPaced bool, now time.Time, stuck []delivery.ID) (longest *stats.Streak, whole Verdict) {
	age := func(unixMilli int64) time.Duration { return now.Sub(time.UnixMilli(unixMilli)) }
	counts := func(s *stats.Streak) bool {
		return isCurrent(s, hasPending, now) && !slices.Contains(stuck, s.Delivery)
	}
	isActive := false
	for i := range f.URLs {
		s := &f.URLs[i]
		if r.isPaused(state.Lane{Account: f.Account, Destination: s.URL}) {
			continue
		}
		isActive = true
		// A host's rate limit refuses whichever URL comes next.
		isExcused := s.HTTPStatus == http.StatusTooManyRequests && (isPaced || s.Last-s.First < passingRefusal.Milliseconds())
		isExcused = isExcused || len(stuck) > 0 && !s.Delivery.IsZero() // an id in the path; few are reported as stuck
		lasts := s.Isolated && s.Last-s.First >= passingFailure.Milliseconds() && !isExcused
		isRecent := age(max(s.Last, s.RetryAt)) < idleFailure
		isLongest := longest == nil || s.First < longest.First
		if lasts && counts(&s.Streak) && isRecent && isLongest {
			longest = &s.Streak
		}
	}
	if s := &f.Whole; isActive && s.First != 0 && counts(s) {
		whole = r.Judge(f.Lane, Failures{
			First: time.UnixMilli(s.Began()), Last: time.UnixMilli(s.Last), LastSuccess: time.UnixMilli(f.LastSuccess),
			HTTPStatus: s.HTTPStatus, AreFinal: s.RetryAt == 0,
		}, now)
	}
	if whole.IsFailing && (longest == nil || f.Whole.First < longest.First) {
		longest = &f.Whole
	}
	return longest, whole
}
