package scheduler

import "math"

// refusedRounds is how often refusals must follow each other, without a job starting, to show a limit.
const refusedRounds = 3

// A jobLimit learns how many long attempts a receiver runs concurrently. The pacer cannot: even its
// lowest pace offers a full receiver dozens of attempts for each job that ends.
type jobLimit struct {
	roundAt uint32 // low bits of the time at which the latest round of refusals began
	limit   uint16 // 0: none is known
	started uint16 // jobs since the limit was set
	rounds  uint8
}

// allowed returns how many attempts may be in flight. After two rounds of jobs, it tries one more.
func (j *jobLimit) allowed() int32 {
	if j.limit == 0 {
		return math.MaxInt32
	}
	return int32(j.limit) + b2i(j.started/2 >= j.limit)
}

// refused notes a prompt refusal beside inFlight other attempts. Concurrent refusals are one round.
func (j *jobLimit) refused(begun, now Time, inFlight int32) {
	if j.rounds == 0 || int32(uint32(begun)-j.roundAt) >= 0 {
		j.rounds, j.roundAt = min(j.rounds+1, refusedRounds), uint32(now)
	}
	if j.rounds == refusedRounds {
		j.limit, j.started = uint16(min(max(inFlight, 1), math.MaxUint16)), 0
	}
}

// jobRuns notes that the receiver has taken a job. The limit doubles if that was beyond it.
func (j *jobLimit) jobRuns(inFlight int32) {
	j.rounds = 0
	add(&j.started)
	if j.limit != 0 && inFlight > int32(j.limit) {
		j.limit, j.started = uint16(min(2*int32(j.limit), math.MaxUint16)), math.MaxUint16
	}
}

// refusesJob reports whether a result means that the URL's receiver is busy with long attempts.
func (u *url) refusesJob(e Ended) bool {
	isRefusal := (e.Verdict == Throttled || e.Verdict == Overloaded) && e.RetryAfter == 0 && !e.Unreachable
	return !u.isUnpaced() && u.band == bandLong && u.long > 0 && isRefusal && !e.isSlow()
}

// concurrency returns the URL's adaptive limit on attempts in flight, up to maxInFlight.
func (u *url) concurrency(maxInFlight int32) int32 {
	if u.band == bandLong && u.breaker.state == Closed {
		maxInFlight = min(maxInFlight, u.jobs.allowed())
	}
	return u.control.concurrency(maxInFlight)
}
