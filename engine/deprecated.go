package engine

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
)

// LeastRate is the old name of MinRate.
//
// Deprecated: use [MinRate].
const LeastRate = MinRate

// MostRate is the old name of MaxRate.
//
// Deprecated: use [MaxRate].
const MostRate = MaxRate

// MostParallelism is the old name of MaxParallelism.
//
// Deprecated: use [MaxParallelism].
const MostParallelism = MaxParallelism

// A CatalogSnapshot is a copy of an application with its endpoints.
//
// Deprecated: use Catalog.App and Catalog.Endpoints.
type CatalogSnapshot = catalog.Snapshot

// Subscribers returns the snapshot of an application.
//
// Deprecated: use Catalog.App and Catalog.Endpoints.
func (c *Catalog) Subscribers(a AccountID, ref string) (*CatalogSnapshot, error) {
	return c.engine.catalog.Subscribers(a, ref)
}

// SubscribersByID is like Subscribers, and also finds the hidden application.
//
// Deprecated: use Catalog.App and Catalog.Endpoints.
func (c *Catalog) SubscribersByID(a AccountID, app fanout.ID) (*CatalogSnapshot, error) {
	return c.engine.catalog.SubscribersByID(a, app)
}

// OrgOf returns the id of an account's organization.
//
// Deprecated: use Catalog.OrgName.
func (c *Catalog) OrgOf(ctx context.Context, a AccountID) (fanout.ID, error) {
	return c.engine.catalog.OrgOf(ctx, a)
}

// AccountOfOrg returns the account of an organization.
//
// Deprecated: use Catalog.AccountOfOrgName.
func (c *Catalog) AccountOfOrg(ctx context.Context, org fanout.ID, create bool) (AccountID, error) {
	return c.engine.catalog.AccountOfOrg(ctx, org, create)
}

// UpdateHealth stores the values that change gives to FailingSince and Disabled.
//
// Deprecated: the engine maintains these fields.
func (c *Catalog) UpdateHealth(ctx context.Context, a AccountID, app, id fanout.ID, change func(*fanout.Endpoint)) (fanout.Endpoint, error) {
	return c.engine.catalog.UpdateHealth(ctx, a, app, id, func(ep *fanout.Endpoint) [][]byte { change(ep); return nil })
}

// An EndpointHook is notified of the creation, update or deletion of an endpoint.
//
// Deprecated: the engine sets its own hook.
type EndpointHook = catalog.EndpointHook

// OnEndpointChange replaces the hook that announces the changes of endpoints.
//
// Deprecated: the engine sets its own hook.
func (c *Catalog) OnEndpointChange(hook EndpointHook) { c.engine.catalog.OnEndpointChange(hook) }

// Invalidate drops the cached objects that a command has changed.
//
// Deprecated: the engine does so by itself.
func (c *Catalog) Invalidate(changes *command.Records) { c.engine.catalog.Invalidate(changes) }

// InvalidateAll drops all cached objects.
//
// Deprecated: the engine does so by itself.
func (c *Catalog) InvalidateAll() { c.engine.catalog.InvalidateAll() }

// Recover starts a task that resends the messages that failed at an endpoint between since and until.
//
// Deprecated: use [Engine.Tasks].
func (m *Messages) Recover(ctx context.Context, a AccountID, app, endpoint fanout.ID, since, until time.Time) (task fanout.ID, err error) {
	j, err := m.engine.Tasks().Start(ctx, a, fanout.Selection{Kind: fanout.Failed, App: app, Endpoint: endpoint, Since: since, Until: until})
	if err != nil {
		return task, err
	}
	return fanout.TaskID(j.CreatedAt, uint64(j.ID)), nil
}

// Run returns when the engine stops.
//
// Deprecated: the engine makes the runs by itself.
func (s *Schedules) Run() { <-s.engine.core.Context().Done() }

// Wake makes the engine look for due runs.
//
// Deprecated: the engine does so by itself.
func (s *Schedules) Wake() { s.engine.schedules.Wake() }

// Forget frees the memory of a deleted account.
//
// Deprecated: the engine does so by itself.
func (s *Schedules) Forget(a AccountID) { s.engine.schedules.Forget(a) }

// TryFilter returns the path of a field for which a message fails a filter, or "" if it passes.
//
// Deprecated: pass the result of Receivers.FilterEvent to PayloadFilter.Explain.
func (r *Receivers) TryFilter(f *PayloadFilter, m *fanout.Message) string {
	return f.Explain(r.engine.receivers.FilterEvent(m))
}
