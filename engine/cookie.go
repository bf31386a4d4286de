package engine

import (
	"sync"

	"github.com/harepost/harepost/engine/state"
)

// A cookie travels through the log with a command that this node proposed. It is a *waiter or an
// *attemptResult.
type cookie interface {
	// delivery returns the delivery that the command accepts, or nil.
	delivery() *state.Young

	// applied reports what the command did to the state.
	applied(*state.Entry)

	// finish is the last call: the cookie may be reused immediately. err is nil after applied.
	// Otherwise it says why the log gave up the command.
	finish(err error)
}

// An attemptResult holds the result of an attempt until its record is applied.
type attemptResult struct {
	by      *dispatcher // made the attempt
	cmd     []byte      // the record; the state keeps no reference to it
	lane    state.Lane
	url     uint64 // Target.URLHash
	id      DeliveryID
	outcome Outcome
	status  Status
	ordered bool           // deliveries with the same ordering key may be waiting for it
	retry   state.Position // the next attempt, if status is StatusRetrying
}

// attemptResults saves an allocation for each attempt.
var attemptResults = sync.Pool{New: func() any { return new(attemptResult) }}

// maxPooledCommandBytes bounds the buffer that a pooled attemptResult keeps. A record that includes
// the response to a failed attempt can be longer.
const maxPooledCommandBytes = 1 << 10

func (a *attemptResult) delivery() *state.Young { return nil }

func (a *attemptResult) applied(entry *state.Entry) {
	if !entry.Ignored {
		a.by.engine.metrics.countAttempt(a)
	}
}

// finish ignores the error: the next leader repeats an attempt that was not recorded.
func (a *attemptResult) finish(error) { a.release() }

// release returns a to the pool.
func (a *attemptResult) release() {
	cmd := a.cmd[:0]
	if cap(cmd) > maxPooledCommandBytes {
		cmd = nil
	}
	*a = attemptResult{cmd: cmd}
	attemptResults.Put(a)
}
