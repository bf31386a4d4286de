package jobs

import (
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// The leader follows the first maxTrialDeliveries of its last maxTrials jobs that keep the retries.
const (
	maxTrials          = 32
	maxTrialDeliveries = 1000
)

// trials tells how the attempts of a job have ended. A job itself ends when they are due. The results
// are looked up when the job is read, so they cost an attempt nothing, and are not stored.
type trials struct {
	mu   sync.Mutex // guards the list and its trials
	list []*trial   // oldest first
}

type trial struct {
	job     job.ID
	results job.Attempts
	waiting map[delivery.ID]int // the number of each one's earlier attempts
}

// find returns the trial of a job, or nil. The caller holds mu.
func (ts *trials) find(id job.ID) *trial {
	if i := slices.IndexFunc(ts.list, func(t *trial) bool { return t.job == id }); i >= 0 {
		return ts.list[i]
	}
	return nil
}

func (ts *trials) add(id job.ID, decisions []decision) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.find(id)
	if t == nil {
		t = &trial{job: id, waiting: make(map[delivery.ID]int)}
		ts.list = append(ts.list[max(len(ts.list)+1-maxTrials, 0):], t)
	}
	for _, d := range decisions {
		if t.results.Delivered+t.results.Failed+len(t.waiting) < maxTrialDeliveries {
			t.waiting[d.ID] = d.attempts
		}
	}
}

// noteAttempts sets Job.Attempts, if the job has a trial.
func (s *Service) noteAttempts(j *job.Job) {
	ts := &s.trials
	ts.mu.Lock()
	t := ts.find(j.ID)
	if t == nil {
		ts.mu.Unlock()
		return
	}
	waiting := maps.Clone(t.waiting)
	ts.mu.Unlock()

	isDelivered := make(map[delivery.ID]bool)     // has only the attempts that have ended
	_ = s.core.Read(func(st *state.State) error { // after an error they are still waiting
		for id, earlier := range waiting {
			found, err := st.Find(j.Account, id)
			if errors.Is(err, state.ErrNotFound) || err == nil && (found.Status.Final() || found.Row.Count > earlier) {
				isDelivered[id] = found.Status == delivery.Delivered
			}
		}
		return nil
	})

	ts.mu.Lock()
	defer ts.mu.Unlock()
	for id, delivered := range isDelivered {
		switch _, isNew := t.waiting[id]; {
		case isNew && delivered:
			t.results.Delivered++
		case isNew:
			t.results.Failed++
		}
		delete(t.waiting, id)
	}
	t.results.Waiting = len(t.waiting)
	j.Attempts = new(t.results)
}
