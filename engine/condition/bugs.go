package condition

import (
	"time"

	"github.com/harepost/harepost/internal/panics"
)

// bugMemory is how long a panic stays a condition. It also spaces the log's lines about one place.
const bugMemory = 10 * time.Minute

// A bug is the panics of one place.
type bug struct {
	count        int64
	last, logged time.Time // by the monotonic clock
}

// Observe calls fn, which must only observe. It logs a panic of fn, and notes it as NotePanic does.
func (b *Board) Observe(place string, fn func()) {
	err := panics.Catch(func() error { fn(); return nil })
	if b.NotePanic(place, err) {
		b.opts.Logger.With("place", place).Error("a bug has interrupted code that only observes; deliveries are not affected", panics.Attrs(err)...)
	}
}

// NotePanic raises the condition internal_error if err is a recovered panic. place completes "A bug has
// interrupted …", and must come from a bounded set. The result says whether a line in the log is due.
func (b *Board) NotePanic(place string, err error) (shouldLog bool) {
	if err == nil || !panics.Is(err) {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	known, now := b.bugs[place], time.Now()
	known.count, known.last = known.count+1, now
	if shouldLog = now.Sub(known.logged) >= bugMemory; shouldLog {
		known.logged = now
	}
	b.bugs[place] = known
	return shouldLog
}

// ReportPanics is the Reporter of the places that have panicked lately.
func (b *Board) ReportPanics(s *Survey) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for place, known := range b.bugs {
		if time.Since(known.last) >= bugMemory {
			delete(b.bugs, place)
			continue
		}
		s.Add(Condition{Kind: InternalError, Subject: Subject{Type: OfServer, ID: place}, Count: known.count, Cause: "A bug has interrupted " + place + "."})
	}
	return nil
}
