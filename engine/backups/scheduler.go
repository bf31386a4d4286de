package backups

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/internal/cron"
)

// A Source is the server whose data a Scheduler backs up. It must be safe for concurrent use.
type Source interface {
	IsLeader() bool
	Now() time.Time

	// ClockLeap returns how far the system clock has jumped, or 0 if the server trusts the clock.
	ClockLeap() time.Duration

	// IsEmpty reports whether the server has no account yet.
	IsEmpty() bool

	// StoreID returns the identity of the data, and creates it if there is none.
	StoreID(ctx context.Context) (string, error)

	// Stage takes a backup, and verifies that a server can start on its data. It then calls send with
	// the backup's manifest, its approximate size in bytes, and a function that writes the archive.
	Stage(ctx context.Context, send func(m backup.Manifest, size int64, write func(io.Writer) error) error) error
}

// Options configure a Scheduler.
type Options struct {
	Source   Source
	Lineages lineage.Store
	Feed     lineage.Feed
	Target   Target
	Schedule *cron.Expression
	Keep     Keep
	Logger   *slog.Logger

	LogInterval time.Duration // between two uploads of the log; 0 for none
	IsEncrypted bool
	DataDir     string // only for the conditions; may be empty
	FoundsAlone bool   // the same: the server is a node that founds a cluster without its peers
}

const (
	// pollInterval is how often the scheduler reads the clock and the leadership. A long timer
	// would miss a change of either.
	pollInterval = time.Second

	// The delay after a failure doubles within these bounds.
	minRetryDelay, maxRetryDelay = time.Minute, 30 * time.Minute

	// minRebaseInterval is the minimum time between two backups that are made because the shipped log
	// has a gap.
	minRebaseInterval = 10 * time.Minute

	// maxSkew is how far the clock of a previous leader may have been ahead.
	maxSkew = time.Minute
)

// A Scheduler writes to the target while its server is the leader. Its methods are safe for concurrent use.
type Scheduler struct {
	Options

	shippedParts, shippedBytes atomic.Uint64

	mu                sync.Mutex
	progress          progress
	succeeded, failed uint64
	probes            trouble
	loss              loss
	gap               gap
	exposure          string // see exposureOf
}

// progress is the state of the current writer. It is zero on a follower, and on a restored server that
// is not active.
type progress struct {
	isLeader  bool
	storeID   string
	last      entry         // the newest checked backup; zero if none is known
	lastIndex uint64        // its log index
	took      time.Duration // its duration, if this process has made it
	dueAt     time.Time     // of the next backup

	running    bool
	beganAt    time.Time // of the run
	advancedAt time.Time // by the monotonic clock: when the run began, or last transferred data

	request   request     // the result of the latest Request
	requester audit.Actor // of that request

	known     map[string]bool // the backups from the first listing and the writer's own; nil before it
	contested error           // set if the lineage has a second writer; also says why a split failed
	owesPrune bool            // a backup was made since the last prune

	surveyAt    time.Time // of the last survey, by the monotonic clock; zero if a survey is due
	otherStores []string  // the folders of the other stores in the target
	outlived    []Outlived
	resurveys   bool   // the last survey has found a lineage that is or may be outlived
	otherActive string // the lineage of another server of this store that writes heartbeats, or empty
	retained    string // see Target.retainsDeleted

	failure    error // the error of the last run
	blocked    error // why the prune after the last backup has failed
	retryDelay time.Duration
	retryAt    time.Time // by the monotonic clock; zero unless the last try has failed

	shipped    point     // the end of the shipped log
	chainStart uint64    // the index after which the shipped log has no gap
	wholeAt    time.Time // by the monotonic clock: the time up to which a restore would have all data
	rebaseAt   time.Time // by the monotonic clock: the earliest time for a backup because of a gap

	parts, beats, watches trouble
}

// A trouble tracks consecutive failures of one operation: the latest error, and when the failures
// began.
type trouble struct {
	err   error
	since time.Time // by the monotonic clock
}

// note records the result of a try. It logs the first failure, and the first success after failures.
func (t *trouble) note(err error, log *slog.Logger, action string) {
	switch {
	case err != nil && t.err == nil:
		t.since = time.Now()
		log.Warn("the server cannot "+action+", and keeps trying", "error", err)
	case err == nil && t.err != nil:
		log.Info("the server can again " + action)
	}
	t.err = err
}

// A request is the status of a backup that was requested outside the schedule. It is empty if no backup
// was requested.
type request string

const (
	requestRunning   request = "running"
	requestSucceeded request = "succeeded"
	requestFailed    request = "failed" // and retried like a scheduled backup
)

// isOwed reports whether the backup for the latest Request has yet to succeed.
func (r request) isOwed() bool { return r == requestRunning || r == requestFailed }

// New returns a Scheduler that has not started.
func New(o Options) *Scheduler {
	return &Scheduler{Options: o, exposure: exposureOf(o.Target, o.DataDir)}
}

// Run runs the scheduler until ctx ends. On an active leader it makes backups, ships the log and writes
// heartbeats. On a leader that is not active yet it runs the checks in takeover.go, and on a follower
// it probes the target.
func (s *Scheduler) Run(ctx context.Context) {
	defer s.Target.close()
	var probing sync.WaitGroup
	defer probing.Wait()
	probing.Go(func() { s.keepProbing(ctx) })
	hasChecked, recent := false, trail(nil)
	repeat(ctx, pollInterval, func() {
		for ctx.Err() == nil && s.Source.IsLeader() {
			l := s.Lineages.Current()
			if l.Mode == lineage.Active {
				s.write(ctx, l)
				recent = nil
				continue
			}
			check := s.checkOriginal
			if l.Mode == lineage.CheckingSuccessor {
				check = s.checkSuccessor
			}
			needsCheck := l.Mode.IsCheck() || l.Mode == lineage.TargetUnreadable && !hasChecked
			if !needsCheck {
				break
			}
			checking, stop := while(ctx, func() bool { return s.Source.IsLeader() && s.Lineages.Current().Mode == l.Mode })
			err := check(checking, l)
			stop()
			if err != nil { // the next step or the next leader tries again
				return
			}
			hasChecked = true
		}
		if ctx.Err() == nil {
			recent = s.keepRecent(recent)
			s.update(func(p *progress) { *p = progress{} })
		}
	})
}

// keepBackingUp makes the backups until ctx ends.
func (w *writer) keepBackingUp(ctx context.Context) {
	repeat(ctx, pollInterval, func() {
		if w.isDue() {
			w.try(ctx)
		}
		w.pruneIfOwed(ctx)
		w.surveyIfDue(ctx)
		w.watchLog(ctx)
	})
}

// Request makes the leader begin a backup immediately, even during the delay after a failure. It
// returns false while a backup is running. A change of the leader drops the request.
func (s *Scheduler) Request(by audit.Actor) (accepted bool) {
	s.update(func(p *progress) {
		if accepted = !p.running && p.request != requestRunning; accepted {
			p.request, p.requester = requestRunning, by
		}
	})
	return accepted
}

func (s *Scheduler) update(change func(p *progress)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.progress)
}

// isDue reports whether to start a run. It is always true for a new writer, because the writer must
// read the target to learn when the last backup was made.
func (w *writer) isDue() (due bool) {
	now, awaitsRestore := w.Source.Now(), w.awaitsRestore()
	w.update(func(p *progress) {
		if awaitsRestore && !p.request.isOwed() {
			p.dueAt = now // so that the backup does not become overdue
			return
		}
		if p.dueAt.After(now) && p.last.time.Sub(now) > maxSkew { // the clock was set back
			p.dueAt = now
		}
		// A gap needs a new backup, but not while uploads fail and not too often: if the target fails,
		// or accepts data more slowly than the log grows, the log would soon have another gap.
		needsBase := p.lacksBase() && p.parts.err == nil && !time.Now().Before(p.rebaseAt)
		due = p.request == requestRunning || (p.request.isOwed() || needsBase || !now.Before(p.dueAt)) && !time.Now().Before(p.retryAt)
	})
	return due && w.Source.IsLeader()
}

// awaitsRestore reports whether the server is empty while its target has another store. The server then
// makes no scheduled backup, because a restore would have to choose between that store and an empty one.
func (s *Scheduler) awaitsRestore() bool {
	var hasOtherStore bool
	s.update(func(p *progress) { hasOtherStore = len(p.otherStores) > 0 })
	return hasOtherStore && s.Source.IsEmpty()
}

// covers reports whether e serves as the backup for the latest scheduled time.
func (s *Scheduler) covers(e entry, now time.Time) bool {
	return e.time.Sub(now) <= maxSkew && s.Schedule.Next(e.time).After(now)
}

// noteLast records the newest checked backup.
func (s *Scheduler) noteLast(e entry) {
	now := s.Source.Now()
	s.update(func(p *progress) {
		p.last = e
		if s.covers(e, now) {
			p.dueAt = s.Schedule.Next(e.time)
		} else if latest := s.latestAfter(e.time); !latest.After(now) { // until then, nights may have been skipped
			p.dueAt = latest
		}
	})
}

// try makes a backup if one is due or requested, and records the result.
func (w *writer) try(ctx context.Context) {
	r, lackedBase, now := run{writer: w}, false, w.Source.Now()
	actor := audit.Actor{Type: audit.Server, Name: "scheduled backup"}
	w.update(func(p *progress) {
		p.running, p.beganAt, p.advancedAt = true, now, time.Now()
		if r.isRequested, lackedBase = p.request.isOwed(), p.lacksBase(); r.isRequested {
			actor = p.requester
		}
	})
	err := r.backUp(audit.WithActor(ctx, actor))

	w.mu.Lock()
	defer w.mu.Unlock()
	p := &w.progress
	p.running = false
	if err != nil && (ctx.Err() != nil || !w.Source.IsLeader()) {
		return // the next writer makes it
	}
	if r.isRequested {
		p.request = requestSucceeded
		if err != nil {
			p.request = requestFailed
		}
	}
	if err == nil {
		p.failure, p.retryDelay, p.retryAt = nil, 0, (time.Time{})
		if lackedBase {
			p.rebaseAt = time.Now().Add(minRebaseInterval)
		}
		return
	}
	w.failed++
	p.failure, p.retryDelay = err, min(max(2*p.retryDelay, minRetryDelay), maxRetryDelay)
	p.retryAt = time.Now().Add(p.retryDelay)
	w.Logger.Error("the scheduled backup failed and will be retried; no older backup was deleted", "error", err, "retry_in", p.retryDelay)
}

// while returns a context that ends when ctx ends, or within pollInterval after holds returns false.
func while(ctx context.Context, holds func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel()
		for tick := time.Tick(pollInterval); ctx.Err() == nil && holds(); {
			select {
			case <-tick:
			case <-ctx.Done():
			}
		}
	})
	return ctx, func() { cancel(); watching.Wait() }
}
