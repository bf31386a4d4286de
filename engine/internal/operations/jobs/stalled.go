package jobs

import (
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/state"
)

const (
	// A change is stalled when its steps fail and none has succeeded for failingStall, or when the
	// worker's round has not ended for hangingStall.
	failingStall = time.Minute
	hangingStall = 10 * time.Minute
)

// Report is the condition.Reporter of the stalled jobs and erasures. A wait for a rate, a budget or
// an earlier job is no stall, and a lack of space has its own condition.
func (s *Service) Report(survey *condition.Survey) error {
	isFull, running := s.core.Space.Ready() != nil, s.core.State().RunningJobs()
	k := &s.worker
	k.mu.Lock()
	defer k.mu.Unlock()
	hangs := !isFull && !k.roundBegan.IsZero() && time.Since(k.roundBegan) > hangingStall
	report := func(w *work, since time.Time) {
		if survey.Account != 0 && survey.Account != uint64(w.account) {
			return
		}
		why := "makes no progress, because a step of the server's jobs has not returned"
		if w.err != nil && survey.Now.Sub(w.healthyAt) > failingStall && !errors.Is(w.err, core.ErrStorageFull) && !errors.Is(w.err, core.ErrDiskFull) {
			why = "keeps failing; the server's log has the error" // its text may name another account's data
			if _, damaged := state.DamagedFile(w.err); damaged {
				why = "keeps failing, because a file of the server is damaged"
			}
		} else if !hangs {
			return
		}
		c := condition.Condition{
			Kind: condition.JobStalled, Since: since, Cause: fmt.Sprintf("The %s %s.", w.name, why),
			Subject: condition.Subject{Type: condition.OfTask, ID: w.name, Account: uint64(w.account)},
		}
		if j := &w.job; j.ID != 0 {
			c.Subject.Type, c.Count, c.Command = condition.OfJob, j.Remaining(), condition.Command("jobs get", w.name)
			c.Cause = fmt.Sprintf("The %s job %s %s.", j.Kind, w.name, why)
		}
		survey.Add(c)
	}
	for _, j := range running { // the worker's copies can be old, and it may not know a job yet
		w := work{account: j.Account, name: j.ID.String(), job: j}
		if known := k.works[jobKey{j.Account, j.ID}]; known != nil {
			w.err, w.healthyAt = known.err, known.healthyAt
		}
		report(&w, j.UpdatedAt)
	}
	for key, w := range k.works {
		switch key := key.(type) {
		case deletedApp:
			report(w, key.deletedAt())
		case allErasures, accountErasures:
			if w.err != nil {
				report(w, time.Time{})
			}
		}
	}
	survey.Examined(len(k.works))
	return nil
}
