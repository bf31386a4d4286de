package jobs

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// The leader follows the first maxTrialDeliveries of its last maxTrials jobs that ask for attempts.
const (
	maxTrials          = 256
	maxTrialDeliveries = 1000
)

// The results of a trial with more than maxFreshLookups open deliveries are reused for restPerLookup for each.
const (
	maxFreshLookups = 100
	restPerLookup   = 2 * time.Millisecond
)

// trials tells how the attempts of a job have ended. A job itself ends when they are due. The results
// are looked up when the job is read, so they cost an attempt nothing, and are not stored.
type trials struct {
	mu   sync.Mutex // guards the list and its trials
	list []*trial   // oldest first
}

type trial struct {
	job       job.ID
	results   job.Attempts
	open      map[delivery.ID]followed // those whose result can still change
	restUntil time.Time                // by the monotonic clock
}

// followed is a delivery of a trial.
type followed struct {
	earlier int  // the number of its attempts before the job
	failed  bool // it counts as failed, and otherwise as waiting
}

// find returns the trial of a job, or nil. The caller holds mu.
func (ts *trials) find(id job.ID) *trial {
	if i := slices.IndexFunc(ts.list, func(t *trial) bool { return t.job == id }); i >= 0 {
		return ts.list[i]
	}
	return nil
}

// reserve counts up to n further deliveries of a job as waiting, and returns how many. A job that
// has begun without a trial gets none, because its results would lack the first deliveries.
func (ts *trials) reserve(j *job.Job, n int) (*trial, int) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.find(j.ID)
	if t == nil {
		// A change may have nothing to replay in its first step, because it visits the pending deliveries before.
		if j.Done > 0 || n == 0 && j.Kind != job.Change {
			return nil, 0
		}
		t = &trial{job: j.ID, open: make(map[delivery.ID]followed)}
		ts.list = append(ts.list[max(len(ts.list)+1-maxTrials, 0):], t)
	}
	n = min(n, maxTrialDeliveries-t.results.Delivered-t.results.Failed-t.results.Waiting)
	t.results.Waiting += n
	return t, n
}

// follow adds the deliveries of a job's step to its trial. Call it before the commit, so that a reader
// of the finished job sees them as waiting. Call stepped after the commit; it drops those that the step has skipped.
func (s *Service) follow(j *job.Job, ids []delivery.ID) (stepped func()) {
	t, n := s.trials.reserve(j, len(ids))
	if n == 0 {
		return func() {}
	}
	asked := make(map[delivery.ID]followed, n)
	for _, id := range ids[:n] {
		found, _ := s.findRow(j, id) // a missed message has none
		asked[id] = followed{earlier: found.Row.Count}
	}
	return func() {
		maps.DeleteFunc(asked, func(id delivery.ID, f followed) bool {
			found, err := s.findRow(j, id)
			return err != nil || found.Status.Final() && found.Row.Count == f.earlier
		})
		s.trials.mu.Lock()
		defer s.trials.mu.Unlock()
		before := len(t.open) // it has some already if a step is repeated
		maps.Copy(t.open, asked)
		t.results.Waiting -= n - (len(t.open) - before)
	}
}

func (s *Service) findRow(j *job.Job, id delivery.ID) (found state.Stored, err error) {
	err = s.core.Read(func(st *state.State) (err error) {
		found, err = st.Find(j.Account, id)
		return err
	})
	return found, err
}

// noteAttempts sets Job.Attempts, if the job has a trial.
func (s *Service) noteAttempts(j *job.Job) {
	t, open := s.trials.toLookUp(j.ID)
	if t == nil {
		return
	}
	for _, id := range open {
		found, err := s.findRow(j, id)
		if isGone := errors.Is(err, state.ErrNotFound); err == nil || isGone { // after another error it stays as it is
			s.trials.note(t, id, &found, isGone)
		}
	}
	s.trials.mu.Lock()
	defer s.trials.mu.Unlock()
	j.Attempts = new(t.results)
}

// toLookUp returns the trial of a job or nil, and the deliveries to look up for it.
func (ts *trials) toLookUp(id job.ID) (*trial, []delivery.ID) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.find(id)
	if t == nil || time.Now().Before(t.restUntil) {
		return t, nil
	}
	if n := len(t.open); n > maxFreshLookups {
		t.restUntil = time.Now().Add(time.Duration(n) * restPerLookup)
	}
	return t, slices.Collect(maps.Keys(t.open))
}

// note updates a trial with the state of one delivery. One that was removed before its result was seen
// counts nowhere.
func (ts *trials) note(t *trial, id delivery.ID, found *state.Stored, isGone bool) {
	attempts, _ := found.Row.DecodeAttempts() // malformed attempts have not succeeded
	ts.mu.Lock()
	defer ts.mu.Unlock()
	f, isOpen := t.open[id]
	if len(attempts) < f.earlier { // its row has started anew; see state.MaxResends
		f.earlier = 0
	}
	// The status does not tell, because a message that has arrived before stays delivered.
	arrived, isOver := slices.ContainsFunc(attempts[f.earlier:], delivery.Attempt.Succeeded), isGone || found.Status.Final()
	if !isOpen || !isOver && len(attempts) == f.earlier {
		return
	}
	if f.failed {
		t.results.Failed--
	} else {
		t.results.Waiting--
	}
	if arrived {
		t.results.Delivered++
	} else if f.failed || !isGone {
		t.results.Failed++
	}
	t.open[id] = followed{f.earlier, true}
	if arrived || isOver {
		delete(t.open, id)
	}
}
