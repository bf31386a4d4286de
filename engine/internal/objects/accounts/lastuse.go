package accounts

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
)

const (
	// lastUseEvery is how often the keys' last-use times are stored. It bounds the loss in a crash.
	lastUseEvery = time.Hour

	// lastUseAtClose bounds the time spent storing them at shutdown.
	lastUseAtClose = 5 * time.Second
)

// lastUse tracks in memory when each key was last used, so that a request costs no write.
type lastUse struct {
	m     sync.Map  // KeyID to *keyUse
	saved time.Time // owned by the caller of SaveLastUseIfDue
}

type keyUse struct {
	account account.ID
	at      atomic.Int64 // Unix milliseconds
}

// set records a use, and returns the time that get now reports.
func (l *lastUse) set(a account.ID, k account.KeyID, now time.Time) time.Time {
	v, ok := l.m.Load(k)
	if !ok {
		v, _ = l.m.LoadOrStore(k, &keyUse{account: a})
	}
	// Storing at most once a second avoids contention on the cache line.
	u := v.(*keyUse)
	if ms := now.UnixMilli(); ms-u.at.Load() >= 1000 {
		u.at.Store(ms)
	}
	return time.UnixMilli(u.at.Load()).UTC()
}

// get returns when the key was last used. recorded is the time in the state.
func (l *lastUse) get(k account.KeyID, recorded time.Time) time.Time {
	if v, ok := l.m.Load(k); ok {
		if at := time.UnixMilli(v.(*keyUse).at.Load()).UTC(); at.After(recorded) {
			return at
		}
	}
	return recorded
}

// changedUses returns the last-use times that are not stored yet. It forgets revoked keys.
func (s *Service) changedUses() (uses []command.KeyUse) {
	s.lastUse.m.Range(func(key, value any) bool {
		k, u := key.(account.KeyID), value.(*keyUse)
		known, ok := s.core.State().Directory().Key(u.account, k)
		if !ok {
			s.lastUse.m.Delete(k)
		} else if at := u.at.Load(); at > known.LastUsed.UnixMilli() {
			uses = append(uses, command.KeyUse{Account: u.account, Key: k, At: at})
		}
		return true
	})
	return uses
}

// saveLastUse commits the last-use times that have changed.
func (s *Service) saveLastUse(ctx context.Context) error {
	term := s.core.Term()
	if term == 0 {
		return nil
	}
	uses := s.changedUses()
	for len(uses) > 0 {
		n := min(len(uses), command.MaxKeyUses)
		if err := s.core.Propose(ctx, term, command.AppendTouchKeys(nil, uses[:n])); err != nil {
			return err
		}
		uses = uses[n:]
	}
	return nil
}

// SaveLastUseIfDue stores the keys' last-use times, at most once an hour.
func (s *Service) SaveLastUseIfDue(ctx context.Context) error {
	now := s.core.Now()
	if s.lastUse.saved.IsZero() {
		s.lastUse.saved = now
	}
	if now.Sub(s.lastUse.saved).Abs() < lastUseEvery {
		return nil
	}
	err := s.saveLastUse(ctx)
	if err == nil {
		s.lastUse.saved = now
	}
	return err
}

// SaveLastUseAtClose stores the keys' last-use times at shutdown. A failure is only logged, since
// it loses no more than a crash.
func (s *Service) SaveLastUseAtClose() {
	if s.core.Err() != core.ErrClosed { // the engine has failed
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lastUseAtClose)
	defer cancel()
	if err := s.saveLastUse(ctx); err != nil {
		s.core.Logger.Warn("the last-use times of API keys were not stored at shutdown", "error", err)
	}
}
