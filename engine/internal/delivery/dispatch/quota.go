package dispatch

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// commitRetryPause is how long an attempt keeps its slot after the log has refused its count.
const commitRetryPause = 50 * time.Millisecond

// commitQuotas makes the attempt's use of quotas durable before its request, so that no crash and no
// other leader grants it again. If that fails, it defers the attempt and returns false.
//
// Periods of a second are not worth a sync, since a restart or an election takes about as long.
func (w *attempter) commitQuotas() bool {
	c, d := w.opts.Core, w.dispatcher
	for _, destination := range [...]uint64{w.next.Lane.Destination, w.url} {
		l := state.Lane{Account: account.ID(w.next.Lane.Account), Destination: destination}
		set, _ := c.State().Directory().Setting(l)
		if set.Quota.Period <= time.Second {
			continue
		}
		use := command.UseQuota{Account: l.Account, Destination: destination, Used: d.inspector.Usage(l)}
		if use.Used.Exceeds(set.Used) && c.Propose(context.Background(), d.term, command.AppendUseQuota(nil, &use)) != nil {
			w.releasePayload()
			w.deferred, w.claim = true, scheduler.Claim{}
			select {
			case <-time.After(commitRetryPause):
			case <-d.stopTimer:
			}
			return false
		}
	}
	return true
}
