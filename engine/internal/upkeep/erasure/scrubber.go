package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/wake"
)

const (
	// Delay is how long erased data waits for a scrub. Retention erases some every hour, so this is
	// also the usual time between scrubs. It leaves half a day for a slow or failing one.
	Delay = 12 * time.Hour

	// startDelay replaces Delay after a start, because the age of the erased data is unknown then.
	startDelay = 15 * time.Minute

	// checkInterval is how often the task checks whether a scrub is due, or retries one.
	checkInterval = time.Minute

	// maxAge is the age of erased data up to which a scrub may wait for a leader, for other nodes, or
	// for the transfer of a backup, without counting as stalled.
	maxAge = 20 * time.Hour

	// copyAge is the age of erased data up to which a scrub does not begin during a backup. The backup
	// keeps the files that the scrub replaces, which can double the data's size on disk.
	copyAge = 16 * time.Hour

	// shortInterval is the time between scrubs of the state that free space on a full disk.
	shortInterval = 10 * time.Minute

	// behindWait is how long a follower waits for the entry up to which it should scrub.
	behindWait = time.Second

	// maxRounds bounds the queue of rounds. Further requests get core.ErrOverloaded.
	maxRounds = 16
)

// A Scope is the set of files that a scrub covers.
type Scope int

// The scopes.
const (
	// StateFiles covers the state, and makes it independent of the log's earlier entries.
	StateFiles Scope = iota
	// AllFiles also covers the log and the copies of the state.
	AllFiles
)

// errBehind means that a follower lacks the entry up to which it should scrub.
var errBehind = errors.New("this node has not applied the log that far yet")

// Options connect a Scrubber to the engine's files.
type Options struct {
	// Settle writes the in-memory deliveries to the state, and returns the applied index.
	Settle func() (applied uint64, err error)

	// ScrubLog deletes the files that hold the entries so far.
	ScrubLog func(context.Context) error

	// CheckCopies returns an error while a copy of the state may hold data erased up to index.
	CheckCopies func(index uint64) error

	// Compacted returns how many files compactions have created.
	Compacted func() uint64
}

// A Scrubber removes erased data from the files of one node. It is safe for concurrent use.
type Scrubber struct {
	core   *core.Core
	opts   Options
	queued chan struct{}

	plan      schedule    // owned by the task
	rewriting atomic.Bool // the state is being scrubbed

	mu       sync.Mutex
	rounds   []*round // running or queued
	progress progress
	since    time.Time // when the task first saw the erased data that is in the files, or zero
}

// progress has, for each step, the index up to which it has removed the erased data.
type progress struct {
	of                 core.Memory // a follower's state may be replaced
	state, log, copies uint64
}

// A round removes the data that was erased up to an index.
type round struct {
	index uint64
	scope Scope
	done  chan struct{} // closed when err is set
	err   error
}

// NewScrubber returns a Scrubber. Requests wait until its task runs.
func NewScrubber(c *core.Core, o Options) *Scrubber {
	return &Scrubber{core: c, opts: o, queued: make(chan struct{}, 1)}
}

// Scrub removes the data that was erased up to a log index. If ctx ends first, the work continues,
// and a repeated call waits for it.
func (s *Scrubber) Scrub(ctx context.Context, index uint64, scope Scope) error {
	r, err := s.request(index, scope)
	if r == nil {
		return err
	}
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return ctx.Err()
	case <-s.core.Context().Done():
		return s.core.Err()
	}
}

// request returns the round for an index and a scope, or nil if none is needed.
func (s *Scrubber) request(index uint64, scope Scope) (*round, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.progressLocked(); index <= p.copies || scope == StateFiles && index <= p.state {
		return nil, nil
	}
	if i := slices.IndexFunc(s.rounds, func(r *round) bool { return r.index == index && r.scope == scope }); i >= 0 {
		return s.rounds[i], nil
	}
	if len(s.rounds) == maxRounds {
		return nil, core.ErrOverloaded
	}
	r := &round{index: index, scope: scope, done: make(chan struct{})}
	s.rounds = append(s.rounds, r)
	wake.Signal(s.queued)
	return r, nil
}

func (s *Scrubber) progressLocked() *progress {
	if st := s.core.State(); s.progress.of != st {
		s.progress = progress{of: st}
	}
	return &s.progress
}

// Age returns for how long the files have held erased data, counted from the start at most.
func (s *Scrubber) Age() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since.IsZero() {
		return 0
	}
	return max(s.core.Now().Sub(s.since), 0)
}

// Task returns the task that serves requests, and scrubs when that is due. The state must be open.
func (s *Scrubber) Task() runner.Task {
	s.plan = schedule{delay: Delay, checkAt: time.Now().Add(checkInterval)}
	if s.noteErased() {
		s.plan.delay = startDelay
	}
	return runner.Task{Name: "scrub", Every: checkInterval, Step: s.step, Wake: s.queued, Progress: func() uint64 {
		if s.rewriting.Load() {
			return s.opts.Compacted()
		}
		return 0
	}}
}

// step serves a request, whose error goes to its callers, and makes the scrub that is due.
func (s *Scrubber) step(context.Context) (runner.Next, error) {
	s.mu.Lock()
	rounds := s.rounds
	s.mu.Unlock()
	if len(rounds) > 0 {
		r := rounds[0]
		r.err = s.scrub(r.index, r.scope)
		s.mu.Lock()
		s.rounds = s.rounds[1:]
		s.mu.Unlock()
		close(r.done)
	}
	plan := &s.plan
	if !time.Now().Before(plan.checkAt) {
		plan.err = s.scrubIfDue(plan)
		plan.checkAt = time.Now().Add(checkInterval)
	}
	if len(rounds) > 1 {
		return runner.Again, plan.err
	}
	return runner.In(time.Until(plan.checkAt)), plan.err
}

// A schedule decides when the task scrubs unasked.
type schedule struct {
	delay   time.Duration
	index   uint64    // of the scrub that is being retried, which then repeats only the failed step
	freedAt time.Time // when the last scrub to free space began
	checkAt time.Time
	err     error // of the last check
}

func (s *Scrubber) scrubIfDue(plan *schedule) error {
	switch {
	case !s.noteErased():
	case s.Age() >= plan.delay:
		if err := s.opts.CheckCopies(s.core.State().Erased()); err != nil && s.Age() < copyAge {
			return runner.Waiting(err)
		}
		plan.index = cmp.Or(plan.index, s.core.State().Erased())
		if err := s.scrub(plan.index, AllFiles); err != nil {
			return s.excuse(err, plan.index)
		}
	case s.core.Space.IsShort() && time.Since(plan.freedAt) > shortInterval:
		plan.freedAt = time.Now()
		return s.scrub(s.core.State().Erased(), StateFiles)
	default:
		return nil
	}
	plan.delay, plan.index = Delay, 0
	return nil
}

// excuse marks the error of a scrub as a wait, if only the steps that depend on others are left and
// there is still time.
func (s *Scrubber) excuse(err error, index uint64) error {
	s.mu.Lock()
	stateIsClean := s.progressLocked().state >= index
	s.mu.Unlock()
	if stateIsClean && s.Age() < maxAge {
		return runner.Waiting(err)
	}
	return err
}

// noteErased reports whether the files hold erased data, and notes since when.
func (s *Scrubber) noteErased() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.progressLocked(); p.of.Erased() <= p.copies {
		s.since = time.Time{}
	} else if now := s.core.Now(); s.since.IsZero() || now.Before(s.since) { // or the clock was set back
		s.since = now
	}
	return !s.since.IsZero()
}

// scrub makes the steps of a scope that have not reached index.
func (s *Scrubber) scrub(index uint64, scope Scope) error {
	s.mu.Lock()
	p := *s.progressLocked()
	s.mu.Unlock()
	defer s.save(&p)
	began := s.core.Now()
	if p.state < index {
		if err := s.scrubState(&p, index); err != nil {
			return err
		}
		s.save(&p) // a backup need not wait for the other steps
	}
	if scope == StateFiles || p.copies >= index {
		return nil
	}
	if p.log < index {
		if err := s.opts.ScrubLog(s.core.Context()); err != nil {
			return err
		}
		p.log = p.state
	}
	if err := s.opts.CheckCopies(min(p.log, p.of.Erased())); err != nil {
		return err
	}
	if s.core.State() != p.of {
		return errReplaced
	}
	p.copies = p.log
	s.mu.Lock()
	s.since = time.Time{}
	if p.of.Erased() > p.copies {
		s.since = began
	}
	s.mu.Unlock()
	s.core.Logger.Info("erased data was removed from the disk", "index", p.copies, "took", s.core.Now().Sub(began))
	return nil
}

var errReplaced = errors.New("the state was replaced by a snapshot meanwhile")

// scrubState is the first step of a scrub. It reads the applied index first, so it may cover more
// than it reports.
func (s *Scrubber) scrubState(p *progress, index uint64) error {
	applied, err := s.opts.Settle() // outside LongRead, for which the applier may be waiting
	for end := time.Now().Add(behindWait); err == nil && applied < index && time.Now().Before(end) && s.core.Err() == nil; {
		time.Sleep(behindWait / 10)
		applied, err = s.opts.Settle()
	}
	if err != nil {
		return err
	}
	if applied < index {
		return fmt.Errorf("%w: it is at %d of %d", errBehind, applied, index)
	}
	err = s.core.LongRead(func(st *state.State) error {
		if st != p.of {
			return errReplaced
		}
		s.rewriting.Store(true)
		defer s.rewriting.Store(false)
		return st.Scrub(s.core.Context())
	})
	if err == nil {
		p.state = applied
	}
	return err
}

// save stores a round's progress. progressLocked discards it if the state was replaced.
func (s *Scrubber) save(p *progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress = *p
}
