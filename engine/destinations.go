package engine

import (
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/scheduler"
)

// FlowPrefix distinguishes the name of a flow from a host name.
const FlowPrefix = lane.FlowPrefix

// See package scheduler.
const (
	BreakerClosed   = scheduler.Closed
	BreakerOpen     = scheduler.Open     // no attempts start
	BreakerHalfOpen = scheduler.HalfOpen // one attempt probes the destination
)

// MaxURLs is how many URLs of a destination are listed.
const MaxURLs = destinations.MaxURLs

// Values of DestinationState.
const (
	PausedDestination  = destinations.PausedDestination
	BrokenDestination  = destinations.BrokenDestination  // its breaker is not closed
	FailingDestination = destinations.FailingDestination // its last attempts failed
	WaitingDestination = destinations.WaitingDestination // a due delivery has not started
	BehindDestination  = destinations.BehindDestination  // see Destination.Behind
)

// A Destination describes one lane: an account's traffic to one scheme, host and port, or with one
// flow key.
type Destination = destinations.Destination

// A DestinationState selects lanes.
type DestinationState = destinations.DestinationState

// A DestinationQuery selects the lanes of an account and their order. A zero field
// selects all.
type DestinationQuery = destinations.DestinationQuery

// A DestinationRef selects a flow of an account, or its lanes to one host.
type DestinationRef = destinations.DestinationRef

// A DestinationChange describes an update of settings. Nil fields are left unchanged.
type DestinationChange = destinations.DestinationChange

// MaxInFlight returns the server's limit on concurrent attempts, including slow jobs.
func (e *Engine) MaxInFlight() int { return e.opts.MaxInFlight + e.opts.MaxLongInFlight }
