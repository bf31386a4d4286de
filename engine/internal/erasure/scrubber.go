package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/state"
)

const (
	// Delay is how long erased data waits for a scrub. Retention erases some every hour, so this is
	// also the usual time between scrubs. It leaves half a day for a slow or failing one.
	Delay = 12 * time.Hour

	// startDelay replaces Delay after a start, because the age of the erased data is unknown then.
	startDelay = 15 * time.Minute

	// checkInterval is how often Run checks whether a scrub is due, or retries one.
	checkInterval = time.Minute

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

	// DiskShort reports whether sends are refused for lack of disk space.
	DiskShort func() bool
}

// A Scrubber removes erased data from the files of one node. It is safe for concurrent use.
type Scrubber struct {
	core   *core.Core
	opts   Options
	queued chan *round

	mu       sync.Mutex
	rounds   []*round // running or queued
	progress progress
	since    time.Time // when Run first saw the erased data that is in the files, or zero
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

// NewScrubber returns a Scrubber. Requests wait until Run is called.
func NewScrubber(c *core.Core, o Options) *Scrubber {
	return &Scrubber{core: c, opts: o, queued: make(chan *round, maxRounds)}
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
	s.queued <- r // it has space for all rounds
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

// Run serves requests, and scrubs when that is due, until the engine stops.
func (s *Scrubber) Run() {
	check := time.Tick(checkInterval)
	plan := schedule{delay: Delay}
	if s.noteErased() {
		plan.delay = startDelay
	}
	for {
		select {
		case r := <-s.queued:
			r.err = s.scrub(r.index, r.scope)
			s.mu.Lock()
			s.rounds = slices.Delete(s.rounds, 0, 1)
			s.mu.Unlock()
			close(r.done)
		case <-check:
			if err := s.scrubIfDue(&plan); err != nil && s.core.Err() == nil {
				s.core.Logger.Warn("removing erased data from the disk failed and will be retried", "error", err)
			}
		case <-s.core.Context().Done():
			return
		}
	}
}

// A schedule decides when Run scrubs unasked.
type schedule struct {
	delay   time.Duration
	index   uint64    // of the scrub that is being retried, which then repeats only the failed step
	freedAt time.Time // when the last scrub to free space began
}

func (s *Scrubber) scrubIfDue(plan *schedule) error {
	switch {
	case !s.noteErased():
	case s.Age() >= plan.delay:
		plan.index = cmp.Or(plan.index, s.core.State().Erased())
		if err := s.scrub(plan.index, AllFiles); err != nil {
			return err
		}
	case s.opts.DiskShort() && time.Since(plan.freedAt) > shortInterval:
		plan.freedAt = time.Now()
		return s.scrub(s.core.State().Erased(), StateFiles)
	default:
		return nil
	}
	plan.delay, plan.index = Delay, 0
	return nil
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
	applied, err := s.opts.Settle() // outside WithState, for which the applier may be waiting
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
	s.core.WithState(func(st *state.State) {
		if err = errReplaced; st == p.of {
			err = st.Scrub(s.core.Context())
		}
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
