// Package queue declares named queues and their limits, for the engine and the API. It has no I/O
// and no goroutines.
package queue

import (
	"errors"
	"strings"
	"time"
)

// The limits. The state applies commands by them, so a change needs a new protocol version.
const (
	MaxPerAccount  = 1000
	MaxParallelism = 100 // a queue's row lists every delivery whose turn has come
	MaxNameBytes   = 128
)

// A Queue gives its deliveries their turns in the order of acceptance.
type Queue struct {
	Name        string
	Parallelism int  // how many deliveries may have their turn together
	Paused      bool // no attempt starts

	Lag    int64 // pending deliveries
	Active int   // those whose turn has come

	CreatedAt time.Time
	UpdatedAt time.Time // when a setting last changed

	KeyID uint64 // the account.KeyID of the API key that created it, or 0
}

// A Change sets the settings of a queue. A zero field keeps its setting.
type Change struct {
	Parallelism int
	Paused      *bool
	KeyID       uint64 // for a queue that the change creates
}

// ApplyTo changes q, and reports whether a setting differs afterwards.
func (c Change) ApplyTo(q *Queue) bool {
	was := *q
	if c.Parallelism != 0 {
		q.Parallelism = c.Parallelism
	}
	if c.Paused != nil {
		q.Paused = *c.Paused
	}
	return *q != was
}

// New returns an empty queue with the default settings.
func New(name string, at time.Time) Queue {
	return Queue{Name: name, Parallelism: 1, CreatedAt: at, UpdatedAt: at}
}

// ErrNotEmpty means that a queue is not deleted, because it has pending deliveries.
var ErrNotEmpty = errors.New("queue is not empty")

// NameRule says which names are valid.
const NameRule = "it must have 1 to 128 letters, digits, hyphens, underscores or dots, and not only dots"

// ValidName reports whether a name follows NameRule. Clients would remove "." and ".." from a path.
func ValidName(name string) bool {
	for _, c := range []byte(name) {
		isLetter, isDigit := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z', '0' <= c && c <= '9'
		if !isLetter && !isDigit && c != '-' && c != '_' && c != '.' {
			return false
		}
	}
	return len(name) <= MaxNameBytes && strings.Trim(name, ".") != ""
}
