package lane

import (
	"errors"
	"strings"
	"time"
)

// The limits of queues. The state applies commands by them, so a change needs a new protocol version.
const (
	MaxQueues           = 1000
	MaxQueueParallelism = 100 // a queue's row lists every delivery whose turn has come
	MaxQueueNameBytes   = 128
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

// A QueueChange sets the settings of a queue. A zero field keeps its setting.
type QueueChange struct {
	Parallelism int
	Paused      *bool
	KeyID       uint64 // for a queue that the change creates
}

// ApplyTo changes q, and reports whether a setting differs afterwards.
func (c QueueChange) ApplyTo(q *Queue) bool {
	was := *q
	if c.Parallelism != 0 {
		q.Parallelism = c.Parallelism
	}
	if c.Paused != nil {
		q.Paused = *c.Paused
	}
	return *q != was
}

// NewQueue returns an empty queue with the default settings.
func NewQueue(name string, at time.Time) Queue {
	return Queue{Name: name, Parallelism: 1, CreatedAt: at, UpdatedAt: at}
}

// ErrQueueNotEmpty means that a queue is not deleted, because it has pending deliveries.
var ErrQueueNotEmpty = errors.New("queue is not empty")

// QueueNameRule says which names are valid.
const QueueNameRule = "it must have 1 to 128 letters, digits, hyphens, underscores or dots, and not only dots"

// ValidQueueName reports whether a name follows QueueNameRule. Clients would remove "." and ".." from a path.
func ValidQueueName(name string) bool {
	for _, c := range []byte(name) {
		isLetter, isDigit := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z', '0' <= c && c <= '9'
		if !isLetter && !isDigit && c != '-' && c != '_' && c != '.' {
			return false
		}
	}
	return len(name) <= MaxQueueNameBytes && strings.Trim(name, ".") != ""
}
