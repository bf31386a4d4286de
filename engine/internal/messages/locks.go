package messages

import (
	"context"
	"fmt"
	"sync"

	"github.com/harepost/harepost/engine/internal/core"
)

// locks is a mutex for each key. Striped mutexes would make unrelated messages wait for each
// other's commits. The gate bounds the number of held keys.
type locks[K comparable] struct {
	mu   sync.Mutex
	held map[K]chan struct{} // closed by unlock; nil until a second caller waits
}

// lock waits until the key is free and acquires it, unless ctx ends first.
func (l *locks[K]) lock(ctx context.Context, key K) error {
	for {
		released := l.tryLock(key)
		if released == nil {
			return nil
		}
		select {
		case <-released:
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", core.ErrUnknown, ctx.Err())
		}
	}
}

// tryLock returns nil if it acquired the key, and otherwise a channel to wait on.
func (l *locks[K]) tryLock(key K) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held == nil {
		l.held = make(map[K]chan struct{})
	}
	released, taken := l.held[key]
	if taken && released == nil {
		released = make(chan struct{})
	}
	l.held[key] = released
	return released
}

func (l *locks[K]) unlock(key K) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if released := l.held[key]; released != nil {
		close(released)
	}
	delete(l.held, key)
}
