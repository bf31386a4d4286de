package jobs

import (
	"maps"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
)

// An application rests for restFactor times as long as its steps took, and for maxRest at most. It
// thus gets a fifth of the worker's time, however many jobs its customer starts.
const (
	restFactor = 4
	maxRest    = time.Second
)

// A step of a customer's job resends customerStepMessages at most, and counts as customerStepTime
// at least. That gives about 100 attempts a second. They cost far more than the step, and a full
// step's would delay other requests.
const (
	customerStepMessages = 4
	customerStepTime     = 8 * time.Millisecond
)

type appKey struct {
	account    account.ID
	app        fanout.ID
	byCustomer bool
}

// shares bounds the worker's time that the jobs of each application use. An application rests
// between rounds, so all its endpoints advance alike. The zero value is ready for use.
type shares struct {
	spent     map[appKey]time.Duration // in the current round
	restUntil map[appKey]time.Time
}

// wait returns how long an application must still rest. It is not positive if its jobs may step.
func (s *shares) wait(k appKey, now time.Time) time.Duration {
	if until, ok := s.restUntil[k]; ok {
		return until.Sub(now)
	}
	return 0
}

func (s *shares) charge(k appKey, took time.Duration) {
	if s.spent == nil {
		s.spent, s.restUntil = make(map[appKey]time.Duration), make(map[appKey]time.Time)
	}
	s.spent[k] += took
}

// endRound starts the rests for the steps of a round that began at start.
func (s *shares) endRound(start time.Time) {
	maps.DeleteFunc(s.restUntil, func(_ appKey, until time.Time) bool { return !until.After(start) })
	for k, took := range s.spent {
		s.restUntil[k] = start.Add(took + min(restFactor*took, maxRest))
	}
	clear(s.spent)
}
