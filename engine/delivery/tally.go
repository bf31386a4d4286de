package delivery

import "time"

// A number of attempts that a send or its account has named counts exactly. Otherwise it depends on how the
// attempts fail:
//
//   - A plain send has DefaultAttempts. A failure that may have done the work counts as workedWeight of
//     them, so such work runs at most BriefAttempts times.
//   - A send behind which newer work waits, or which newer work replaces, has BriefAttempts. Attempts that
//     find the receiver unavailable do not count, up to the number that DefaultAttemptsOf returns. The run
//     of a schedule makes those extra attempts only until the next run is due.
const (
	DefaultAttempts = 25
	BriefAttempts   = 5

	// queuedAttempts bounds how long a send holds up its queue, to four minutes on average. Behind a
	// gateway, a payload that crashes its handler looks like an outage.
	queuedAttempts = 10

	workedWeight = DefaultAttempts / BriefAttempts

	// minWorkedStep makes the second such failure wait 64 s, so that the third attempt follows a hang of
	// two minutes. The next two wait 17 minutes and an hour.
	minWorkedStep = 7
)

// DefaultAttemptsOf returns the most attempts of a send that names no number.
func DefaultAttemptsOf(queue string, skipsFailed bool) int {
	if queue != "" || skipsFailed {
		return queuedAttempts
	}
	return DefaultAttempts
}

// A Failure says what a failed attempt may have done at the receiver. The values are stored.
type Failure uint8

// The kinds of failures, as in transport.Failure.
const (
	OtherFailure Failure = iota
	Unavailable
	MayHaveWorked
)

// A Tally counts the planned attempts of a send that have failed since its last replay.
type Tally struct {
	Failures            int
	Worked, Unavailable int // among the failures
}

// Add counts a further failure.
func (t *Tally) Add(f Failure) {
	t.Failures++
	switch f {
	case MayHaveWorked:
		t.Worked++
	case Unavailable:
		t.Unavailable++
	}
}

// Tally counts the decoded attempts of a pending send's row.
func (w *Row) Tally(attempts []Attempt) (t Tally) {
	for i := range attempts {
		if a := &attempts[i]; a.Number > w.Base && !a.Manual {
			t.Add(a.Failure)
		}
	}
	return t
}

// isBrief reports whether newer work waits behind the send, or replaces it.
func (r *Record) isBrief() bool { return r.Queue != "" || r.SkipFailed || r.ScheduleID != "" }

// IsUsedUp reports whether the send has no attempt left after these failures. Its retry would be due at retryAt.
func (r *Record) IsUsedUp(t Tally, retryAt time.Time) bool {
	switch {
	case t.Failures >= r.Policy.MaxAttempts:
		return true
	case r.Policy.Names(FieldAttempts):
		return false
	case !r.isBrief():
		return t.Failures+(workedWeight-1)*t.Worked >= r.Policy.MaxAttempts
	case !r.NextRunAt.IsZero() && !retryAt.Before(r.NextRunAt):
		return t.Failures >= BriefAttempts
	}
	return t.Failures-t.Unavailable >= BriefAttempts
}

// BackoffAfter returns the policy, and the number of failures, that give the delay after the failure last.
// Earlier failures have their weight, so that few attempts still last for over an hour. A retry expression
// gets the true number.
func (r *Record) BackoffAfter(earlier Tally, last Failure) (p Policy, step int) {
	p, step = r.Policy, earlier.Failures+1
	if p.Names(FieldAttempts) || r.isBrief() || r.RetryDelay != "" || earlier.Worked == 0 {
		return p, step
	}
	step += (workedWeight - 1) * earlier.Worked
	if last == MayHaveWorked { // with jitter, five attempts would seldom outlast a hang of an hour
		p.Jitter, step = NoJitter, max(step, minWorkedStep)
	}
	return p, step
}

// AttemptsLeft is how many planned attempts a pending send still makes if each fails and is retried. Its
// expiry, and the next run of its schedule, can end it sooner.
type AttemptsLeft struct {
	Min int // if each may have done the work
	Max int // if each finds the receiver unavailable
}

// attemptsLeft returns what is left after the failures, for a send whose next attempt is due at due.
func (r *Record) attemptsLeft(failed Tally, due time.Time) AttemptsLeft {
	count := func(f Failure) int {
		t := failed
		t.Add(f)
		for !r.IsUsedUp(t, due) {
			t.Add(f)
		}
		return t.Failures - failed.Failures
	}
	return AttemptsLeft{Min: count(MayHaveWorked), Max: count(Unavailable)}
}
