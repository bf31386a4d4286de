package jobs

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/must"
)

func TestJobCountsFirstAndThenAdvancesOneStepAtATime(t *testing.T) {
	const n = MaxStepDeliveries + 1
	s, a := newService(t, n)
	j := s.cancelAll(t, a)
	for step, want := range []int64{0, MaxStepDeliveries, n} {
		s.stepAll(t.Context())
		if j = s.reread(t, j); j.Matched != n || j.Done != want {
			t.Fatalf("after step %d: %+v; want %d of %d done", step, j, want, n)
		}
	}
	if pending := s.core.State().Pending(); j.Status != job.Done || pending != 0 {
		t.Errorf("the job is %s with %d deliveries pending, want done with 0", j.Status, pending)
	}
}

func TestLargeJobIsCountedInStepsBetweenThoseOfOtherAccounts(t *testing.T) {
	for _, kind := range []job.Kind{job.Cancel, job.Change} {
		s, large := newService(t, countChunk+1)
		var j job.Job
		var err error
		if kind == job.Change {
			j, err = s.StartChange(t.Context(), large, delivery.Filter{}, &amend.Change{SetsExpiry: true}, 0)
		} else {
			j, err = s.Start(t.Context(), large, kind, delivery.Filter{}, 0)
		}
		must.NoError(t, err)
		small := s.cancelAll(t, newAccount(t, s.core, 1))
		s.stepAll(t.Context())
		must.Equal(t, "the counts after a round", []int64{s.reread(t, j).Matched, s.reread(t, small).Matched}, []int64{-1, 1})
		for s.reread(t, j).Matched < 0 {
			s.stepAll(t.Context())
		}
		must.Equal(t, "the large count", s.reread(t, j).Matched, countChunk+1)
	}
}

// A slowLog takes a while for each command of an account, and can then refuse it.
type slowLog struct {
	core.Log
	account account.ID
	err     error
	steps   int
}

const slowStep = 100 * time.Millisecond

func (l *slowLog) AppendBatch(term uint64, batch []core.Proposal) error {
	if bytes.Contains(batch[0].Cmd, binary.BigEndian.AppendUint64(nil, uint64(l.account))) {
		l.steps++
		if time.Sleep(slowStep); l.err != nil {
			return l.err
		}
	}
	return l.Log.AppendBatch(term, batch)
}

func TestFailingJobDoesNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, broken := newService(t, 1)
		failing, other := s.cancelAll(t, broken), s.cancelAll(t, newAccount(t, s.core, 5*MaxStepDeliveries))
		log := &slowLog{Log: s.core.Log, account: broken, err: errors.New("broken")}
		s.core.Log = log
		for s.reread(t, other).Status == job.Running {
			s.stepAll(t.Context())
		}
		must.Equal(t, "the failed steps meanwhile", log.steps, 1)
		log.err = nil
		time.Sleep(jobRetry)
		s.stepAll(t.Context())
		must.Equal(t, "the repaired job", s.reread(t, failing).Status, job.Done)
	})
}

func TestAccountWithManyJobsGetsOneTurnInARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, busy := newService(t, 10*MaxStepDeliveries)
		many := []job.Job{s.cancelAll(t, busy), s.cancelAll(t, busy), s.cancelAll(t, busy)}
		s.stepAll(t.Context()) // counts
		log := &slowLog{Log: s.core.Log, account: busy}
		s.core.Log = log
		for round := range many {
			s.stepAll(t.Context())
			must.Equal(t, "the slow steps", log.steps, round+1)
		}
		for _, j := range many {
			must.Equal(t, "the progress of each job", s.reread(t, j).Done, MaxStepDeliveries)
		}
	})
}

// newService returns a Service, and an account with pending deliveries.
func newService(t *testing.T, pending int) (*Service, account.ID) {
	c := coretest.NewWithMemTable(t, 8<<20)
	waitingFor := func(state.Lane, []byte, delivery.ID, time.Time) (string, string) { return "", "" }
	return New(c, reads.New(c, nil, waitingFor), Options{JobsPerAccount: 3, Vault: vault.New(c, nil)}), newAccount(t, c, pending)
}

func newAccount(t *testing.T, c *core.Core, pending int) account.ID {
	a := coretest.NewAccount(t, c)
	for range pending {
		coretest.Accept(t, c, a, "x")
	}
	return a
}

func (s *Service) cancelAll(t *testing.T, a account.ID) job.Job {
	t.Helper()
	j, err := s.Start(t.Context(), a, job.Cancel, delivery.Filter{}, 0)
	must.NoError(t, err)
	return j
}

func (s *Service) reread(t *testing.T, j job.Job) job.Job {
	t.Helper()
	j, err := s.Get(j.Account, j.ID)
	must.NoError(t, err)
	return j
}
