// Package keylock provides a mutex for each key, with a wait that a context can end.
package keylock

import (
	"context"
	"sync"
)

// Locks is a mutex for each key. Striped mutexes would make unrelated requests wait for each
// other's commits. Only held keys take memory. The zero value is ready to use.
type Locks[K comparable] struct {
	mu   sync.Mutex
	held map[K]chan struct{} // closed by Unlock; nil until a second caller waits
}

// Lock waits until the key is free and acquires it, or returns ctx's error.
func (l *Locks[K]) Lock(ctx context.Context, key K) error {
	for {
		released := l.tryLock(key)
		if released == nil {
			return nil
		}
		select {
		case <-released:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// TryLock acquires the key if it is free, and reports whether it was.
func (l *Locks[K]) TryLock(key K) bool { return l.tryLock(key) == nil }

// Len returns the number of held keys.
func (l *Locks[K]) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.held)
}

// tryLock returns nil if it acquired the key, and otherwise a channel to wait on.
func (l *Locks[K]) tryLock(key K) <-chan struct{} {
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

// Unlock releases a key.
func (l *Locks[K]) Unlock(key K) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if released := l.held[key]; released != nil {
		close(released)
	}
	delete(l.held, key)
}
