// Package groupcommit provides the queue in which commands gather to share one commit.
//
// Many producers push items. One consumer takes them in order and commits them together: package
// wal as a frame, package raftstore as a raft entry. An urgent item makes the queue ready
// immediately. A deferred item waits for the next urgent one, or until a delay expires.
//
// The queue is bounded in bytes. An item counts from its push until the consumer calls
// [Queue.Release], so the bound includes commits in progress.
//
// A queue uses its owner's mutex, so that the owner can check its own state (closed, failed, not
// the leader) and push under one lock. It has a timer and no goroutine.
package groupcommit

import (
	"slices"
	"sync"
	"time"
)

// A Queue holds items until the consumer takes them. Every method but Init and Stop requires the
// mutex passed to Init. A Queue must not be copied.
type Queue[T any] struct {
	maxBytes int64
	maxDelay time.Duration
	timer    *time.Timer

	items   []T
	bytes   int64 // pushed and not released
	urgent  bool  // items must not wait for the timer
	expired bool  // the timer has fired
	blocked int   // producers in WaitForSpace

	consumer  sync.Cond
	producers sync.Cond
}

// Init prepares an empty queue guarded by mu. Deferred items become ready within maxDelay.
func (q *Queue[T]) Init(mu *sync.Mutex, maxBytes int64, maxDelay time.Duration) {
	q.maxBytes, q.maxDelay = maxBytes, maxDelay
	q.consumer.L, q.producers.L = mu, mu
	q.timer = time.AfterFunc(time.Hour, func() {
		mu.Lock()
		defer mu.Unlock()
		q.expired = true
		q.consumer.Signal()
	})
	q.timer.Stop()
}

// Stop stops the timer. Call it after the consumer has exited.
func (q *Queue[T]) Stop() { q.timer.Stop() }

// Len returns the number of queued items.
func (q *Queue[T]) Len() int { return len(q.items) }

// Bytes returns the size of the items that were pushed and not released.
func (q *Queue[T]) Bytes() int64 { return q.bytes }

// Fits reports whether that many more bytes stay within the bound. Producers check it before a push.
func (q *Queue[T]) Fits(bytes int64) bool { return q.bytes+bytes <= q.maxBytes }

// Blocked returns the number of producers in WaitForSpace. While there are any, the owner should
// refuse other items, which could starve them.
func (q *Queue[T]) Blocked() int { return q.blocked }

// Push adds an urgent item.
func (q *Queue[T]) Push(item T, bytes int64) {
	q.items, q.bytes = append(q.items, item), q.bytes+bytes
	q.expedite()
}

// PushDeferred adds an item that may wait to share a commit.
func (q *Queue[T]) PushDeferred(item T, bytes int64) {
	q.items, q.bytes = append(q.items, item), q.bytes+bytes
	if q.blocked > 0 {
		q.expedite()
	} else if len(q.items) == 1 {
		q.StartTimer()
	}
}

// expedite makes the queued items ready.
func (q *Queue[T]) expedite() {
	if !q.urgent && len(q.items) > 0 {
		q.urgent = true
		q.consumer.Signal()
	}
}

// WaitForSpace blocks a producer until Release or WakeAll, and unlocks the mutex meanwhile. It
// makes deferred items ready, since only a commit frees space. The caller must check Fits again.
func (q *Queue[T]) WaitForSpace() {
	q.expedite()
	q.blocked++
	q.producers.Wait()
	q.blocked--
}

// Ready reports whether there are items that the consumer should take now.
func (q *Queue[T]) Ready() bool { return len(q.items) > 0 && (q.urgent || q.expired) }

// WaitForWork blocks the consumer until the queue becomes ready, the timer fires or the owner wakes
// it. It unlocks the mutex meanwhile. The caller must check Ready before and after.
func (q *Queue[T]) WaitForWork() { q.consumer.Wait() }

// WakeConsumer ends WaitForWork, after a change in the owner's state.
func (q *Queue[T]) WakeConsumer() { q.consumer.Signal() }

// WakeAll ends WaitForWork and every WaitForSpace.
func (q *Queue[T]) WakeAll() {
	q.consumer.Signal()
	q.producers.Broadcast()
}

// Items returns the queued items. The slice is valid until the queue changes.
func (q *Queue[T]) Items() []T { return q.items }

// Remove drops the first n items. If the queue was ready, the others stay ready.
func (q *Queue[T]) Remove(n int) {
	if q.items = slices.Delete(q.items, 0, n); len(q.items) == 0 {
		q.urgent, q.expired = false, false
	}
}

// TakeAll removes and returns all items without copying them. The queue continues in the memory of
// spare, which may be nil.
func (q *Queue[T]) TakeAll(spare []T) []T {
	items := q.items
	q.items, q.urgent, q.expired = spare[:0], false, false
	return items
}

// Release frees the space of items that were committed or dropped.
func (q *Queue[T]) Release(bytes int64) {
	q.bytes -= bytes
	q.producers.Broadcast()
}

// StartTimer restarts the delay. While the queue is empty, the consumer may call it to schedule
// idle work; see Expired.
func (q *Queue[T]) StartTimer() { q.timer.Reset(q.maxDelay) }

// Expired reports whether the timer has fired since the queue was emptied or ClearExpired was called.
func (q *Queue[T]) Expired() bool { return q.expired }

// ClearExpired resets Expired when the consumer starts its idle work. The queue must be empty.
func (q *Queue[T]) ClearExpired() { q.expired = false }
