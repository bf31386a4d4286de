package engine

import (
	"time"

	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/internal/upkeep/shipping"
	"github.com/harepost/harepost/engine/state"
)

// openFeed connects the feed to the log. Half of LogBytes lets the log shrink below that size.
// If more than that is not yet backed up, the continuous backup has a gap and needs a new full backup.
func (e *Engine) openFeed() {
	e.feed.Applied(e.state().Applied())
	if l, ok := e.log.(shipping.Log); ok {
		e.feed.Attach(l, e.opts.LogBytes/2)
		if e.opts.ShipsLog {
			e.feed.Keep(1) // until the shipper knows what its target has
		}
	}
}

// releaseAgain repeats the last release, for which the feed may have kept entries.
func (e *Engine) releaseAgain(st *state.State) error {
	if !e.feed.IsKeeping() {
		return nil
	}
	_, low, err := st.Durable()
	if err == nil {
		e.releaseLog(low)
	}
	return err
}

// DescribeCommand returns when a command was decided, or zero if it does not tell, and the entries
// that it adds to the audit trail. Their strings alias cmd.
func DescribeCommand(cmd []byte) (time.Time, []audit.Entry) { return shipping.Describe(cmd) }
