package jobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/intake/messages"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/objects/queues"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/internal/stored/filters"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// Options configure a Service. All fields are required.
type Options struct {
	JobsPerAccount int                                                       // bound on running jobs
	Busy           func(delivery.ID) bool                                    // reports whether an attempt is in flight or not yet recorded
	NextID         func(now time.Time) delivery.ID                           // see messages.Intake
	CheckTarget    func(context.Context, account.ID, *delivery.Target) error // as for a send
	Catalog        *catalog.Service
	Messages       *messages.Service
	Budgets        *budget.Ledger
	Queues         *queues.Service
	Probe          func(a account.ID, endpoint fanout.ID) // see messages.Options.Probe

	// For changes.
	Vault     *vault.Vault
	ProbeLane func(state.Lane)                  // ends a lane's waits for a probe or a Retry-After
	NoteLane  func(l state.Lane, record []byte) // see destinations.Service.NoteLane
}

// A Service changes deliveries and runs jobs. It is safe for concurrent use.
type Service struct {
	core   *core.Core
	reader *reads.Reader
	opts   Options

	locks  changeLocks
	pacer  *pacer
	trials trials

	deleters sync.Map // by queueKey, the audit.Actor of the request that waits for a deletion

	worker worker
}

// New returns a Service. Jobs make no progress until its Task runs.
func New(c *core.Core, reader *reads.Reader, o Options) *Service {
	return &Service{
		core: c, reader: reader, opts: o, pacer: newPacer(),
		worker: worker{wake: make(chan struct{}, 1), works: make(map[any]*work), roundEnd: make(chan struct{})},
	}
}

// countChunk is how many deliveries are counted at a time. A change reads each again, and takes fewer.
const (
	countChunk       = 2000
	countChangeChunk = 250
)

// countPage adds the matching deliveries of the page after a cursor to n. c is nil except for a change.
func (s *Service) countPage(a account.ID, f *delivery.Filter, c *amend.Change, n ChangeCount, after delivery.ID) (_ ChangeCount, next delivery.ID, err error) {
	if c == nil {
		page, err := s.page(walk{}, a, f, after, countChunk)
		n.Matched += int64(len(page.Deliveries))
		return n, page.Next, err
	}
	page, err := s.page(walk{}, a, f, after, countChangeChunk)
	for i := 0; i < len(page.Deliveries) && err == nil; i++ {
		err = s.countChange(&page.Deliveries[i], c, f.AsOf, &n)
	}
	return n, page.Next, err
}

// narrow restricts a filter to the deliveries that a kind of job can change.
func narrow(k job.Kind, f delivery.Filter) delivery.Filter {
	f.Dead, f.Pending = k != job.Cancel, k == job.Cancel
	return f
}

// Start starts a bulk operation on the matching deliveries accepted so far. Replays and purges
// apply to dead letters, and cancellations to pending deliveries. A job resumes after a restart.
// With the AsOf of a dry run, a repeated call returns the same job.
//
// If the account already runs Options.JobsPerAccount jobs, StartJob waits about five seconds for one
// to finish, and then returns ErrTooMany. Like a send, a replay is refused if the account is
// suspended or storage is full.
func (s *Service) Start(ctx context.Context, a account.ID, k job.Kind, f delivery.Filter, ratePerSecond int) (job.Job, error) {
	if k < job.Replay || k > job.Purge {
		return job.Job{}, fmt.Errorf("engine: a job of the kind %s cannot start with only a filter", k)
	}
	if k == job.Replay {
		if err := s.admitReplays(a); err != nil {
			return job.Job{}, err
		}
	}
	j, err := s.newJob(a, k, narrow(k, f), nil, ratePerSecond)
	if err != nil {
		return job.Job{}, err
	}
	return s.start(ctx, j)
}

// newJob returns a job for the matching deliveries accepted so far. c is nil except for a change.
func (s *Service) newJob(a account.ID, k job.Kind, f delivery.Filter, c *amend.Change, ratePerSecond int) (job.Job, error) {
	id, err := job.NewID()
	if err != nil {
		return job.Job{}, err
	}
	now, request := s.core.Timestamp(), requestOf(k, &f, c)
	// Ids have millisecond precision, so include the current millisecond. A period that begins later
	// is meant for the deliveries that a wrong clock has dated.
	if until := now.Add(time.Millisecond); !f.Since.After(now.Add(futureSince)) && (f.Until.IsZero() || f.Until.After(until)) {
		f.Until = until
	}
	if !f.AsOf.IsZero() && f.AsOf.Before(f.Until) {
		f.Until = f.AsOf
	}
	return job.Job{
		ID: id, Account: a, Kind: k, Filter: f, RatePerSecond: ratePerSecond, Request: request,
		Status: job.Running, Matched: -1, CreatedAt: now, UpdatedAt: now,
	}, nil
}

// placeWait is how long a new job waits for one of its account's running jobs to finish.
const placeWait = 5 * time.Second

// start is tryStart, but waits for a place. It does so without the account's lock, which the running jobs need.
func (s *Service) start(ctx context.Context, j job.Job) (started job.Job, err error) {
	began := time.Now()
	err = s.await(ctx, s.core.Term(), nil, func() (ended bool, err error) {
		started, err = s.tryStart(ctx, j)
		return !errors.Is(err, core.ErrTooMany) || time.Since(began) >= placeWait, err
	})
	return started, err
}

// tryStart commits a result of newJob, if the cluster can read it and the account may run another job.
func (s *Service) tryStart(ctx context.Context, j job.Job) (job.Job, error) {
	defer s.locks.lockAccount(j.Account)()
	term := s.core.Term()
	if err := s.core.RequireProtocol(filters.Need(&j.Filter)); err != nil {
		return job.Job{}, err
	}
	if earlier, isRepeat, err := s.recall(&j); isRepeat {
		return earlier, err
	}
	running := len(s.core.State().JobsWhere(j.Account, func(o *job.Job) bool { return !o.Kind.OfMessages() && !o.DeletesQueue() && o.Status == job.Running }))
	if running >= s.opts.JobsPerAccount {
		return job.Job{}, fmt.Errorf("%w: %d bulk operations of the account run already", core.ErrTooMany, running)
	}
	return s.create(ctx, term, j)
}

// create commits a new job. The caller has locked the account.
func (s *Service) create(ctx context.Context, term uint64, j job.Job) (_ job.Job, err error) {
	sealed := j
	if sealed.Filter, err = s.sealFilter(&j); err != nil {
		return job.Job{}, err
	}
	if err := s.core.ProposeChange(ctx, term, command.AppendPutJob(nil, &sealed), describeStart(&j)); err != nil {
		time.AfterFunc(jobRetry, s.Wake) // if only the caller has given up, the job still starts
		return job.Job{}, err
	}
	stored, ok := s.core.State().Job(j.Account, j.ID)
	if !ok {
		return job.Job{}, core.ErrUnauthorized // the account was just deleted
	}
	j.Queued = stored.Queued
	s.core.Logger.Log(ctx, logLevel(&j), "job began", "job", j.ID, "account", j.Account, "kind", j.Kind.String(), "rate_per_second", j.RatePerSecond)
	s.Wake()
	return j, nil
}

// logLevel returns the level of the lines about a job. A customer must not be able to flood the log.
func logLevel(j *job.Job) slog.Level {
	if payerOf(j).IsCustomer() {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// Get returns a bulk operation of an account, or ErrNotFound.
func (s *Service) Get(a account.ID, id job.ID) (job.Job, error) {
	j, ok := s.core.State().Job(a, id)
	if !ok {
		return job.Job{}, core.ErrNotFound
	}
	err := s.complete(&j)
	return j, err
}

// complete adds the figures that are not stored with a job, and decrypts its filter.
func (s *Service) complete(j *job.Job) (err error) {
	s.noteThrottle(j)
	s.noteAttempts(j)
	noteUnvisited(j)
	j.Filter, err = s.openFilter(j)
	return err
}

// noteUnvisited adds the deliveries that a finished job never met to Job.Skipped. They stopped
// matching its filter after they were counted, so none of its pages had them.
func noteUnvisited(j *job.Job) {
	if j.Status == job.Done && !j.Kind.OfMessages() {
		j.Skipped = max(j.Skipped, j.Matched-j.Done)
	}
}

// List returns the running and recently finished jobs of an account, newest first. It includes only
// the 100 newest jobs of messages, preferring the running ones.
func (s *Service) List(a account.ID) ([]job.Job, error) {
	list := s.core.State().Jobs(a)
	left := map[bool]int{false: state.MaxJobs} // by whether they are running
	for i := range list {
		if list[i].Kind.OfMessages() && list[i].Status == job.Running && left[false] > 0 {
			left[true]++
			left[false]--
		}
	}
	list = slices.DeleteFunc(list, func(j job.Job) bool {
		if !j.Kind.OfMessages() {
			return false
		}
		left[j.Status == job.Running]--
		return left[j.Status == job.Running] < 0
	})
	for i := range list {
		if err := s.complete(&list[i]); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// CancelJob stops a bulk operation without undoing its completed steps. Errors: ErrNotFound,
// ErrFinished.
func (s *Service) CancelJob(ctx context.Context, a account.ID, id job.ID) (job.Job, error) {
	return s.cancelJob(ctx, a, id, "")
}

// cancelJob is CancelJob with the reason why the server ends the job, if it does.
func (s *Service) cancelJob(ctx context.Context, a account.ID, id job.ID, reason string) (job.Job, error) {
	defer s.locks.lockAccount(a)()
	term := s.core.Term()
	j, ok := s.core.State().Job(a, id)
	if !ok {
		return job.Job{}, core.ErrNotFound
	}
	if j.Status != job.Running {
		return job.Job{}, core.ErrFinished
	}
	j.Status, j.Error, j.UpdatedAt = job.Canceled, reason, s.core.Timestamp()
	var e *audit.Entry
	if reason == "" { // otherwise the job only reacts to another change
		e = describe(audit.JobCanceled, &j)
	}
	if err := s.core.ProposeChange(ctx, term, command.AppendPutJob(nil, &j), e); err != nil {
		return job.Job{}, err
	}
	s.jobEnded(a, id)
	s.Wake()
	return s.Get(a, id)
}
