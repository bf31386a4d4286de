// Package services lists the engine's services that the API and the harepost program may call, but
// that have no compatibility promise. Engine.Private returns the list, and callers reach that method
// through private.Of.
package services

import (
	"context"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/internal/delivery/polls"
	"github.com/harepost/harepost/engine/internal/intake/inboxes"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/private"
)

// Private has the services. Add a new one here with its concrete type. Code outside the engine cannot
// name that type, but can call its methods.
type Private struct {
	private.Services

	Destinations *destinations.Service
	Inboxes      *inboxes.Service
	Polls        *polls.Service
	Stats        *stats.Collector

	// IsDiskStalled reports whether a write or a sync of this node's log hangs.
	IsDiskStalled func() bool

	// NeedsApproval reports whether an endpoint is restricted only because all endpoints are.
	NeedsApproval func(account.ID, *fanout.Endpoint) bool
	// UnrestrictedReporter returns the reporter for a server that lets endpoints reach these private ranges.
	UnrestrictedReporter func(ranges string) condition.Reporter

	// SendTestEvent accepts an operator event with a single attempt. The id is zero if events have no target.
	SendTestEvent func(context.Context) (delivery.ID, error)
}
