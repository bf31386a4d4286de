package engine

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/command"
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
	saved time.Time // owned by the maintenance loop
}

type keyUse struct {
	account AccountID
	at      atomic.Int64 // Unix milliseconds
}

func (l *lastUse) set(a AccountID, k KeyID, now time.Time) {
	v, ok := l.m.Load(k)
	if !ok {
		v, _ = l.m.LoadOrStore(k, &keyUse{account: a})
	}
	// Storing at most once a second avoids contention on the cache line.
	if u, ms := v.(*keyUse), now.UnixMilli(); ms-u.at.Load() >= 1000 {
		u.at.Store(ms)
	}
}

// get returns when the key was last used. recorded is the time in the state.
func (l *lastUse) get(k KeyID, recorded time.Time) time.Time {
	if v, ok := l.m.Load(k); ok {
		if at := time.UnixMilli(v.(*keyUse).at.Load()).UTC(); at.After(recorded) {
			return at
		}
	}
	return recorded
}

// changedUses returns the last-use times that are not stored yet. It forgets revoked keys.
func (e *Engine) changedUses() (uses []command.KeyUse) {
	e.lastUse.m.Range(func(key, value any) bool {
		k, u := key.(KeyID), value.(*keyUse)
		known, ok := e.state().Directory().Key(u.account, k)
		if !ok {
			e.lastUse.m.Delete(k)
		} else if at := u.at.Load(); at > known.LastUsed.UnixMilli() {
			uses = append(uses, command.KeyUse{Account: u.account, Key: k, At: at})
		}
		return true
	})
	return uses
}

// saveLastUse commits the last-use times that have changed.
func (e *Engine) saveLastUse(ctx context.Context) error {
	term := e.term.Load()
	if term == 0 {
		return nil
	}
	uses := e.changedUses()
	for len(uses) > 0 {
		n := min(len(uses), command.MostKeyUses)
		if err := e.commits.propose(ctx, term, command.AppendTouchKeys(nil, uses[:n])); err != nil {
			return err
		}
		uses = uses[n:]
	}
	return nil
}

// saveLastUseIfDue stores the keys' last-use times, at most once an hour.
func (e *Engine) saveLastUseIfDue() {
	now := e.opts.Now()
	if e.lastUse.saved.IsZero() {
		e.lastUse.saved = now
	}
	if now.Sub(e.lastUse.saved).Abs() < lastUseEvery {
		return
	}
	e.lastUse.saved = now
	if err := e.saveLastUse(e.ctx); err != nil && e.ended() == nil {
		e.opts.Logger.Error("storing the last-use times of API keys failed and will be retried", "error", err)
	}
}

// saveLastUseAtClose stores the keys' last-use times at shutdown. A failure is only logged, since
// it loses no more than a crash.
func (e *Engine) saveLastUseAtClose() {
	if e.ended() != ErrClosed { // failed
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lastUseAtClose)
	defer cancel()
	if err := e.saveLastUse(ctx); err != nil {
		e.opts.Logger.Warn("the last-use times of API keys were not stored at shutdown", "error", err)
	}
}
