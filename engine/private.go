package engine

import (
	"time"

	"github.com/harepost/harepost/engine/internal/services"
	"github.com/harepost/harepost/engine/internal/upkeep/lineagestore"
	"github.com/harepost/harepost/engine/internal/upkeep/shipping"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/audit"
	"github.com/harepost/harepost/internal/lineage"
	"github.com/harepost/harepost/internal/private"
)

// Private is only for this module, since no other can make a key.
func (e *Engine) Private(private.Key) *services.Private { return &e.private }

func (e *Engine) newPrivate() services.Private {
	return services.Private{
		Services: private.Services{
			Audit: e.trail, Conditions: e.conditions, Customers: e.customers, Search: e.finder,
			Lineage: e.lineages, Feed: e.feed, WhyBlocked: e.whyBlocked, AwaitViews: e.awaitViews,
		},
		Destinations: e.destinations, Inboxes: e.inboxes, Polls: e.polls, Stats: e.stats, SendTestEvent: e.sendTestEvent, IsDiskStalled: e.logDisk.isStalled,
		NeedsApproval: e.catalog.NeedsApproval, UnrestrictedReporter: e.customers.UnrestrictedReporter,
	}
}

func (e *Engine) awaitViews() {
	if e.core.Err() != nil {
		return // the views no longer change
	}
	_ = e.commits.between(func() error { return nil }) // fails only if the engine has
	e.conditions.Watch()
}

// StoredLineage is only for this module. It returns the lineage in a state that no engine has open.
func StoredLineage(_ private.Key, st *state.State) (lineage.Lineage, error) {
	return lineagestore.Stored(st)
}

// DescribeCommand is only for this module. It returns when a command was decided, or zero if it does
// not tell, and the entries that it adds to the audit trail. Their strings alias cmd.
func DescribeCommand(_ private.Key, cmd []byte) (time.Time, []audit.Entry) {
	return shipping.Describe(cmd)
}
