package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

const (
	// raceWindow bounds how long a message that was admitted before its application was deleted can
	// take to reach the log. A second pass after that time erases such messages.
	raceWindow = time.Minute

	// searchOwners is how many accounts one step searches for deleted applications.
	searchOwners = 256

	// AwaitErasures polls at awaitInterval, and gives up if the node applies no entry for awaitPatience.
	awaitInterval = 20 * time.Millisecond
	awaitPatience = 2 * time.Minute
)

// A deletedApp is the record that the deletion of an application leaves, and its key in the worker.
// The record stays until the payloads and responses are erased. A new leader starts again, and skips
// the messages that are erased already.
type deletedApp struct {
	account account.ID
	record.Erasure
}

func (d *deletedApp) deletedAt() time.Time {
	id, _ := d.At.Short()
	return id.Time()
}

// The keys of the searches for such records.
type (
	allErasures     struct{}
	accountErasures struct{ account account.ID }
)

// AppDeleted makes the worker look for the deleted applications of an account.
func (s *Service) AppDeleted(a account.ID) {
	s.add(accountErasures{a}, &work{account: a, name: "search for deleted applications", step: func(context.Context, *work) (time.Time, error) {
		apps, err := s.deletedApps(a)
		for _, d := range apps {
			s.addErasure(d)
		}
		return time.Time{}, err
	}})
}

// searchErasures returns the search through all accounts, which repeats every maxIdle.
func (s *Service) searchErasures() *work {
	var after account.ID
	var restUntil time.Time
	return &work{name: "search for deleted applications", step: func(context.Context, *work) (time.Time, error) {
		if rest := time.Until(restUntil); rest > 0 {
			return s.core.Now().Add(rest), nil
		}
		for range searchOwners {
			a, found, err := s.nextOwner(after)
			if err != nil {
				return time.Time{}, err
			}
			after = a
			if !found {
				after, restUntil = 0, time.Now().Add(maxIdle)
				break
			}
			if apps, err := s.deletedApps(a); err != nil || len(apps) > 0 {
				s.AppDeleted(a) // an error is then that account's alone
			}
		}
		return s.core.Now(), nil
	}}
}

// nextOwner returns the first account after a that has records.
func (s *Service) nextOwner(a account.ID) (next account.ID, found bool, err error) {
	err = s.core.Read(func(st *state.State) (err error) {
		if st.Records().Used() {
			next, found, err = st.Records().NextOwner(a)
		}
		return err
	})
	return next, found, err
}

// deletedApps returns an account's records of deleted applications, also those beside a malformed one.
func (s *Service) deletedApps(a account.ID) (apps []deletedApp, malformed error) {
	lower, upper := record.ErasedApp.Range()
	err := s.core.Read(func(st *state.State) error {
		return st.Records().Scan(a, lower, upper, false, func(key, value []byte) (bool, error) {
			if e, err := record.DecodeErasure(key, value); err == nil {
				apps = append(apps, deletedApp{a, e})
			} else {
				malformed = fmt.Errorf("engine: record %x of a deleted application: %w", key, err)
			}
			return true, nil
		})
	})
	return apps, errors.Join(err, malformed)
}

// addErasure gives the worker the next pass over a deleted application.
func (s *Service) addErasure(d deletedApp) {
	if s.worker.has(d) {
		return
	}
	s.add(d, &work{
		account: d.account, name: "erasure of " + fanout.AppPrefix.Format(d.App), healthyAt: d.deletedAt(),
		step: func(ctx context.Context, w *work) (time.Time, error) { return s.stepErasure(ctx, w, d) },
	})
}

// stepErasure erases the next messages of a deleted application. After a pass it updates the record.
func (s *Service) stepErasure(ctx context.Context, w *work, d deletedApp) (time.Time, error) {
	term, now := s.core.Term(), s.core.Now()
	var since delivery.ID
	if d.Passed {
		if now.Sub(d.deletedAt()).Abs() <= raceWindow {
			return d.deletedAt().Add(raceWindow + time.Second), nil
		}
		since = delivery.FirstID(d.deletedAt().Add(-raceWindow))
	}
	last, err := s.erase(w, d.App, since, delivery.ID{}, func(step *command.Erase, _ bool) error {
		deleted, _ := d.At.Short()
		err := s.core.Read(func(st *state.State) error { return spareSuccessor(st, step, d.App, deleted) })
		if err != nil || len(step.Messages)+len(step.Deliveries) == 0 {
			return err
		}
		return s.core.Propose(ctx, term, command.AppendErase(nil, step))
	})
	if !last {
		return now, err
	}
	done, wasSecond := command.Records{Account: d.account}, d.Passed
	d.Passed = true
	key, value := d.Encode()
	if wasSecond {
		done.Delete(key)
	} else {
		done.Put(key, value)
	}
	if err = s.core.Propose(ctx, term, command.AppendRecords(nil, &done)); err == nil && !wasSecond {
		s.addErasure(d)
	}
	return time.Time{}, err
}

// spareSuccessor removes from a step what belongs to an application that was imported with the
// deleted one's id.
func spareSuccessor(st *state.State, step *command.Erase, app fanout.ID, deleted delivery.ID) error {
	successor, err := st.Records().Get(step.Account, record.App.Key(app))
	if successor != nil {
		later := func(id delivery.ID) bool { return id.Sequence() > deleted.Sequence() }
		step.Messages, step.Deliveries = slices.DeleteFunc(step.Messages, later), slices.DeleteFunc(step.Deliveries, later)
	}
	return err
}

// AwaitErasures returns when this node has applied the erasure of the accounts and applications that
// it knows as deleted, and the jobs that are expunging messages.
func (s *Service) AwaitErasures(ctx context.Context) error {
	accounts, jobs := s.core.State().Directory().Deleted(), expungingJobs(s.core.State())
	var apps []deletedApp
	a, found, err := s.nextOwner(0)
	for ; found && err == nil; a, found, err = s.nextOwner(a) {
		own, err := s.deletedApps(a)
		if err != nil {
			return err
		}
		apps = append(apps, own...)
	}
	for erased, since := uint64(0), time.Now(); err == nil; {
		err = s.core.Read(func(st *state.State) (failure error) {
			accounts = slices.DeleteFunc(accounts, func(a account.ID) bool { return !st.Directory().IsDeleted(a) })
			apps = slices.DeleteFunc(apps, func(d deletedApp) bool {
				key, _ := d.Encode()
				value, err := st.Records().Get(d.account, key)
				failure = errors.Join(failure, err)
				e, _ := record.DecodeErasure(key, value) // deletedApps has checked it
				return value == nil || e.Passed
			})
			jobs = slices.DeleteFunc(jobs, func(j job.Job) bool {
				j, _ = st.Job(j.Account, j.ID)
				return j.Status != job.Running
			})
			if st.Erased() != erased {
				erased, since = st.Erased(), time.Now()
			}
			return failure
		})
		if err != nil || len(accounts)+len(apps)+len(jobs) == 0 {
			break
		}
		if time.Since(since) > awaitPatience {
			return errors.New("the erasure of an account or of an application's messages makes no progress: see the leader's log")
		}
		select {
		case <-time.After(awaitInterval):
			err = s.core.Err()
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

// expungingJobs returns the running and queued jobs of all accounts that expunge messages.
func expungingJobs(st core.Memory) (jobs []job.Job) {
	for _, first := range st.RunningJobs() {
		if first.Kind == job.Expunge {
			jobs = append(jobs, st.JobsWhere(first.Account, func(j *job.Job) bool {
				return j.Kind == job.Expunge && j.Status == job.Running && j.Messages.App == first.Messages.App
			})...)
		}
	}
	return jobs
}
