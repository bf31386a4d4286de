package retention

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/engine/internal/runner"
)

// eachSpan calls fn for ranges of AccountsPerCommand accounts, so that no command blocks the
// applier for long. The first range begins at 0, and the last has no upper bound. A range that fails
// is repeated account by account.
func eachSpan(ctx context.Context, c *core.Core, fn func(first, last account.ID) error) error {
	accounts := append([]account.ID{0}, c.State().Directory().Accounts()...)
	var singly []account.ID
	for len(accounts) > 0 && ctx.Err() == nil {
		span, last := accounts, account.ID(math.MaxUint64)
		if len(span) > AccountsPerCommand {
			span, last = span[:AccountsPerCommand], span[AccountsPerCommand]-1
		}
		accounts = accounts[len(span):]
		if fn(span[0], last) != nil {
			singly = append(singly, span...)
		}
		runner.Advanced(ctx)
	}
	return cmp.Or(runner.EachAccount(ctx, singly, func(a account.ID) error { return fn(a, a) }), ctx.Err())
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
