package script

import (
	"errors"
	"testing"
	"testing/synctest"
)

func TestWaitingJobLeavesTheTrialOnceItsScriptIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, job, ended := NewPool(Options{Program: "unused", Children: 1}), &Job{Owner: 1, Key: "a"}, make(chan error)
		p.trial.take(&call{job: job}, nil)
		p.slow.take(&call{job: job}, nil)
		go func() { _, err := p.Run(nil, job); ended <- err }()
		synctest.Wait()
		p.demote(job)
		p.trial.give(nil)
		synctest.Wait()
		if p.slow.mu.Lock(); len(p.slow.waiting[1]) != 1 {
			t.Error("the job does not wait among the slow ones")
		}
		p.slow.mu.Unlock()
		if err := <-ended; !errors.Is(err, ErrBusy) {
			t.Errorf("it ended with %v", err)
		}
	})
}
