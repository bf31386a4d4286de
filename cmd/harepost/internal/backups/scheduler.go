package backups

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/internal/cron"
)

// A Source is the server whose data a Scheduler backs up. It must be safe for concurrent use.
type Source interface {
	IsLeader() bool
	Now() time.Time

	// ClockLeap returns how far the system clock has leapt, for as long as the server doubts it.
	ClockLeap() time.Duration

	// StoreID returns the identity of the data, and creates it if there is none.
	StoreID(ctx context.Context) (string, error)

	// Stage takes a backup, and verifies that a server can start on its data. It then calls send,
	// whose write streams the archive of about size bytes.
	Stage(ctx context.Context, send func(m backup.Manifest, size int64, write func(io.Writer) error) error) error
}

// Options configure a Scheduler. All fields are required.
type Options struct {
	Source   Source
	Target   Target
	Schedule *cron.Expression
	Keep     Keep
	Logger   *slog.Logger
}

const (
	// pollInterval is how often the scheduler looks at the clock and the leadership. A long timer
	// would miss a change of either.
	pollInterval = time.Second

	// The delay after a failure doubles within these bounds.
	minRetryDelay, maxRetryDelay = time.Minute, 30 * time.Minute

	// maxSkew is how far the clock of a previous leader may have been ahead.
	maxSkew = time.Minute
)

// A Scheduler makes backups while its server is the leader. Its methods are safe for concurrent use.
type Scheduler struct {
	Options

	mu                sync.Mutex
	progress          progress
	succeeded, failed uint64
}

// progress is what a Scheduler knows within one period as the leader. It is zero on a follower.
type progress struct {
	isLeader bool
	storeID  string
	last     entry         // the newest checked backup; zero if none is known
	took     time.Duration // its duration, if this process has made it
	dueAt    time.Time     // of the next backup
	running  bool

	request request // the result of the latest Request

	known       map[string]bool // the backups that it has found at first, or made; nil before the first listing
	otherStores int             // in the target

	failure    error // of the last try
	blocked    error // why the last backup has deleted no older one
	retryDelay time.Duration
	retryAt    time.Time // by the monotonic clock; zero unless the last try has failed
}

// A request is the status of a backup that is made beyond the schedule. It is empty if there is none.
type request string

const (
	requestRunning   request = "running"
	requestSucceeded request = "succeeded"
	requestFailed    request = "failed" // and retried like a scheduled backup
)

// isOwed reports whether the latest Request still lacks its backup.
func (r request) isOwed() bool { return r == requestRunning || r == requestFailed }

// New returns a Scheduler that has not started.
func New(o Options) *Scheduler { return &Scheduler{Options: o} }

// Run makes backups until ctx ends.
func (s *Scheduler) Run(ctx context.Context) {
	for tick := time.Tick(pollInterval); ctx.Err() == nil; {
		if s.isDue() {
			s.try(ctx)
		}
		select {
		case <-tick:
		case <-ctx.Done():
		}
	}
}

// Request has the leader begin a backup now, also during the delay after a failure. It returns false
// while a backup is running. A change of the leader drops the request.
func (s *Scheduler) Request() (accepted bool) {
	s.update(func(p *progress) {
		if accepted = !p.running && p.request != requestRunning; accepted {
			p.request = requestRunning
		}
	})
	return accepted
}

func (s *Scheduler) update(change func(p *progress)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.progress)
}

// isDue reports whether to try a backup. A new leader always does, because only the target knows the last one.
func (s *Scheduler) isDue() (due bool) {
	isLeader, now := s.Source.IsLeader(), s.Source.Now()
	s.update(func(p *progress) {
		if !isLeader {
			*p = progress{}
			return
		}
		if !p.isLeader || p.dueAt.After(now) && p.last.time.Sub(now) > maxSkew { // the clock was set back
			p.isLeader, p.dueAt = true, now
		}
		due = p.request == requestRunning || (p.request.isOwed() || !now.Before(p.dueAt)) && !time.Now().Before(p.retryAt)
	})
	return due
}

// covers reports whether a backup is the one for the latest scheduled time.
func (s *Scheduler) covers(e entry, now time.Time) bool {
	return e.time.Sub(now) <= maxSkew && s.Schedule.Next(e.time).After(now)
}

// noteLast records the newest checked backup.
func (s *Scheduler) noteLast(e entry) {
	now := s.Source.Now()
	s.update(func(p *progress) {
		if p.last = e; e.time.Sub(now) <= maxSkew {
			p.dueAt = s.Schedule.Next(e.time)
		}
	})
}

// try makes a backup if the target lacks one or one is requested, and records the result.
func (s *Scheduler) try(ctx context.Context) {
	ctx, stop := s.whileLeader(ctx)
	defer stop()
	r := run{Scheduler: s}
	s.update(func(p *progress) { p.running, r.isRequested = true, p.request.isOwed() })
	err := r.backUp(ctx)

	s.mu.Lock()
	defer s.mu.Unlock()
	p := &s.progress
	if r.isRequested {
		if p.request = requestSucceeded; err != nil {
			p.request = requestFailed
		}
	}
	switch p.running = false; {
	case err == nil:
		p.failure, p.retryDelay, p.retryAt = nil, 0, time.Time{}
	case ctx.Err() != nil || !s.Source.IsLeader(): // the next leader makes it
		*p = progress{}
	default:
		s.failed++
		p.failure, p.retryDelay = err, min(max(2*p.retryDelay, minRetryDelay), maxRetryDelay)
		p.retryAt = time.Now().Add(p.retryDelay)
		s.Logger.Error("the scheduled backup failed and will be retried; no older backup was deleted", "error", err, "retry_in", p.retryDelay)
	}
}

// whileLeader returns a context that also ends with the leadership.
func (s *Scheduler) whileLeader(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel()
		for tick := time.Tick(pollInterval); ctx.Err() == nil && s.Source.IsLeader(); {
			select {
			case <-tick:
			case <-ctx.Done():
			}
		}
	})
	return ctx, func() { cancel(); watching.Wait() }
}
