package svix

import (
	"context"
	"sync"

	"github.com/harepost/harepost/api/internal/svix/rest"
)

// The requests of one application that a node serves concurrently. A read keeps a processor busy,
// whereas a change mostly waits.
const (
	concurrentReads  = 1
	concurrentWrites = 4
)

// slots is a semaphore that serves its waiters in order.
type slots chan struct{}

// take reports whether it got a slot before ctx ended. It always gets a free one.
func (s slots) take(ctx context.Context) bool {
	select {
	case s <- struct{}{}:
		return true
	default:
	}
	select {
	case s <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s slots) release() { <-s }

// turns queues the requests of each application. Only applications with a request take memory. The
// zero value is ready to use.
type turns struct {
	mu     sync.Mutex
	queues map[rest.AppKey]*appQueue
}

type appQueue struct {
	reads, writes slots
	requests      int // waiting or running; guarded by the mu of turns
}

// take waits for a turn, and reports false if ctx ends first. The caller must call end in either
// case.
func (t *turns) take(ctx context.Context, app rest.AppKey, read bool) (end func(), ok bool) {
	q := t.join(app)
	s := q.writes
	if read {
		s = q.reads
	}
	ok = s.take(ctx)
	return func() {
		if ok {
			s.release()
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		q.requests--
		if q.requests == 0 {
			delete(t.queues, app)
		}
	}, ok
}

func (t *turns) join(app rest.AppKey) *appQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queues == nil {
		t.queues = map[rest.AppKey]*appQueue{}
	}
	q := t.queues[app]
	if q == nil {
		q = &appQueue{reads: make(slots, concurrentReads), writes: make(slots, concurrentWrites)}
		t.queues[app] = q
	}
	q.requests++
	return q
}
