package retention

import (
	"math"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/meter"
)

// eachSpan calls fn for ranges of AccountsPerCommand accounts, so that no command blocks the
// applier for long. The last range has no upper bound.
func eachSpan(c *core.Core, fn func(first, last account.ID) error) error {
	accounts, first := c.State().Directory().Accounts(), account.ID(0)
	for {
		last, more := account.ID(math.MaxUint64), len(accounts) > AccountsPerCommand
		if more {
			last = accounts[AccountsPerCommand-1]
			accounts = accounts[AccountsPerCommand:]
		}
		if err := fn(first, last); err != nil || !more {
			return err
		}
		first = last + 1
	}
}

var dropWords = [...]string{
	meter.DroppedForAge:  "expired deliveries",
	meter.DroppedForSize: "the oldest finished deliveries to stay within the data limit",
	meter.DroppedBodies:  "expired bodies",
}

// reportDrop counts and logs a pass that dropped data older than until.
func reportDrop(c *core.Core, why meter.DropReason, diskBytes int64, until time.Time, more ...any) {
	c.Metrics.CountDrop(why, diskBytes)
	c.Logger.Info("retention dropped "+dropWords[why],
		append([]any{"until", until.UTC(), "bytes_about", diskBytes}, more...)...)
}
