package erasure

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
	"github.com/harepost/harepost/engine/internal/record"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/wake"
)

const (
	// raceWindow bounds how long a message that was admitted before its application was deleted can
	// take to reach the log. A second pass after that time erases such messages.
	raceWindow = time.Minute

	// Await polls at awaitInterval, and gives up if the node applies no entry for awaitPatience.
	awaitInterval = 20 * time.Millisecond
	awaitPatience = 2 * time.Minute
)

// An AppEraser erases the payloads and responses of deleted applications, in bounded commands.
//
// The command that deletes an application leaves a record, which stays until the erasure is
// complete. A new leader starts again, and skips the messages that are erased already.
type AppEraser struct {
	core *core.Core
	wake chan struct{} // capacity 1
}

// A deletedApp is the record of a deleted application.
type deletedApp struct {
	account account.ID
	record.Erasure
}

// NewAppEraser returns an AppEraser.
func NewAppEraser(c *core.Core) *AppEraser { return &AppEraser{core: c, wake: make(chan struct{}, 1)} }

// Wake makes Run look for deleted applications.
func (x *AppEraser) Wake() { wake.Signal(x.wake) }

// Run erases deleted applications while this node is the leader, until the engine stops.
func (x *AppEraser) Run() {
	check := time.Tick(checkInterval)
	for {
		select {
		case <-x.wake:
		case <-check:
		case <-x.core.Context().Done():
			return
		}
		if term := x.core.Term(); term != 0 {
			if err := x.eraseAll(term); err != nil && x.core.Err() == nil && x.core.Term() == term {
				x.core.Logger.Error("erasing a deleted application's messages failed and will be retried", "error", err)
			}
		}
	}
}

func (x *AppEraser) eraseAll(term uint64) error {
	apps, err := x.list()
	for _, d := range apps {
		if failure := x.erase(term, d); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", fanout.AppPrefix.Format(d.App), failure))
		}
		if x.core.Err() != nil || x.core.Term() != term {
			break
		}
	}
	return err
}

// list returns the deleted applications of all accounts that have a record.
func (x *AppEraser) list() (apps []deletedApp, err error) {
	lower, upper := record.ErasedApp.Range()
	err = x.core.Read(func(st *state.State) error {
		for a := account.ID(0); st.Records().Used(); {
			next, found, err := st.Records().NextOwner(a)
			if a = next; err != nil || !found {
				return err
			}
			err = st.Records().Scan(a, lower, upper, false, func(key, value []byte) (bool, error) {
				e, err := record.DecodeErasure(key, value)
				if err == nil {
					apps = append(apps, deletedApp{a, e})
				}
				return true, err
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return apps, err
}

// erase makes the pass over an application that is due, if any, and updates its record.
func (x *AppEraser) erase(term uint64, d deletedApp) error {
	deleted, _ := d.At.Short()
	since, done := delivery.ID{}, command.Records{Account: d.account}
	if !d.Passed {
		d.Passed = true
		done.Put(d.Encode())
	} else if x.core.Now().Sub(deleted.Time()).Abs() > raceWindow {
		since = delivery.FirstID(deleted.Time().Add(-raceWindow))
		key, _ := d.Encode()
		done.Delete(key)
	} else {
		return nil
	}
	var planned *state.State
	var next func() (command.Erase, bool, error)
	for more := true; more; {
		var step command.Erase
		err := x.core.Read(func(st *state.State) (err error) {
			if planned == nil {
				planned, next = st, state.PlanErase(st, d.account, d.App, since, delivery.ID{})
			}
			if st != planned || x.core.Term() != term || x.core.Err() != nil {
				return core.ErrNotLeader
			}
			if step, more, err = next(); err != nil {
				return err
			}
			return spareSuccessor(st, &step, d.App, deleted)
		})
		if err == nil && len(step.Messages)+len(step.Deliveries) > 0 {
			step.At = x.core.Now().UnixMilli()
			err = x.core.Propose(x.core.Context(), term, command.AppendErase(nil, &step))
		}
		if err != nil {
			return err
		}
	}
	return x.core.Propose(x.core.Context(), term, command.AppendRecords(nil, &done))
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

// Await returns when this node has applied the erasure of the accounts and applications that it
// knows as deleted, and the jobs that are expunging messages.
func (x *AppEraser) Await(ctx context.Context) error {
	accounts := x.core.State().Directory().Deleted()
	jobs := expungingJobs(x.core.State())
	apps, err := x.list()
	for erased, since := uint64(0), time.Now(); err == nil; {
		err = x.core.Read(func(st *state.State) (failure error) {
			accounts = slices.DeleteFunc(accounts, func(a account.ID) bool { return !st.Directory().IsDeleted(a) })
			apps = slices.DeleteFunc(apps, func(d deletedApp) bool {
				key, _ := d.Encode()
				value, err := st.Records().Get(d.account, key)
				failure = errors.Join(failure, err)
				e, _ := record.DecodeErasure(key, value) // list has checked it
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
		x.Wake()
		select {
		case <-time.After(awaitInterval):
			err = x.core.Err()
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
