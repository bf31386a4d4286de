package catalog

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// A counted is the creation or deletion of an object whose kind has a MaxCount.
type counted struct {
	key    []byte
	delta  int64 // 1 or -1
	limit  int64
	plural string
}

// countOf returns nil if the kind has no MaxCount.
func countOf[T any](kind *record.Kind[T], key []byte, delta int64) *counted {
	if kind.MaxCount == 0 {
		return nil
	}
	return &counted{key, delta, int64(kind.MaxCount), kind.Plural}
}

// A tally is the number of an account's objects of one kind, as the leader knows it in one term.
//
// The number is not stored, because creations would then wait for each other's sync, and earlier
// releases would not maintain it. Instead each creation of a new term counts one more part of the
// stored objects, until all are counted. So no request reads them all, but an account with more than
// one part can pass its limit by one object for each.
type tally struct {
	// mu is read-locked during a commit, and locked to count a part.
	mu   sync.RWMutex
	next []byte // the first key that is not counted; guarded by mu

	complete atomic.Bool
	objects  atomic.Int64 // before next, including those that are being created
}

// The bounds of a part, which takes about two milliseconds to count.
const (
	partObjects = 10_000
	partBytes   = 4 << 20
)

// tallies holds the tallies. In a new term, or when it is full, all begin again.
type tallies struct {
	mu   sync.Mutex
	all  map[tallyKey]*tally
	term uint64 // the newest
}

const maxTallies = 1 << 18

type tallyKey struct {
	account account.ID
	kind    record.Prefix
	term    uint64
}

func (ts *tallies) get(k tallyKey) *tally {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.all[k] == nil {
		if k.term > ts.term || len(ts.all) == maxTallies {
			ts.all, ts.term = make(map[tallyKey]*tally), max(ts.term, k.term)
		}
		ts.all[k] = &tally{next: k.kind.Key()}
	}
	return ts.all[k]
}

// submitCounted is submit for a write that creates or deletes a counted object. A write that fails
// has no effect, unless it ends the term.
func (s *store) submitCounted(w *write) error {
	c, kind := w.counted, record.Prefix(w.counted.key[0])
	t := s.tallies.get(tallyKey{w.Account, kind, w.term})
	if c.delta > 0 && !t.complete.Load() {
		if err := s.countPart(w.Account, kind, t); err != nil {
			return err
		}
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	delta := c.delta
	if !t.complete.Load() && bytes.Compare(c.key, t.next) >= 0 {
		delta = 0 // a later part will show the change
	}
	if c.delta < 0 {
		err := s.submit(w)
		if err == nil {
			t.objects.Add(delta)
		}
		return err
	}
	if !t.reserve(delta, c.limit) {
		return fmt.Errorf("%w: an account has at most %d %s: delete one first", fanout.ErrLimit, c.limit, c.plural)
	}
	err := s.submit(w)
	if err != nil {
		t.objects.Add(-delta)
	}
	return err
}

// set replaces the number by an exact one. No other write of the kind may be in progress.
func (t *tally) set(objects int) {
	t.objects.Store(int64(objects))
	t.complete.Store(true)
}

// reserve adds delta, unless the limit is reached.
func (t *tally) reserve(delta, limit int64) bool {
	for n := t.objects.Load(); n < limit; n = t.objects.Load() {
		if t.objects.CompareAndSwap(n, n+delta) {
			return true
		}
	}
	return false
}

// countPart counts the next part of the stored objects.
func (s *store) countPart(a account.ID, kind record.Prefix, t *tally) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.complete.Load() {
		return nil
	}
	_, upper := kind.Range()
	var next []byte
	objects, size := 0, 0
	err := s.scan(a, t.next, upper, false, func(key, value []byte) (bool, error) {
		if objects == partObjects || size >= partBytes {
			next = bytes.Clone(key)
			return false, nil
		}
		objects, size = objects+1, size+len(value)
		return true, nil
	})
	if err == nil {
		t.next = next
		t.objects.Add(int64(objects))
		t.complete.Store(next == nil)
	}
	return err
}
