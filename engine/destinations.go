package engine

import (
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/scheduler"
)

// LaneName is the name of a destination.
type LaneName = lane.Name

// FlowPrefix distinguishes the name of a flow from a host name.
const FlowPrefix = lane.FlowPrefix

// Breaker is the state of a lane's circuit breaker.
type Breaker = scheduler.Breaker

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
	AnyDestination     = destinations.AnyDestination
	PausedDestination  = destinations.PausedDestination
	BrokenDestination  = destinations.BrokenDestination  // its breaker is not closed
	FailingDestination = destinations.FailingDestination // its last attempts failed
	WaitingDestination = destinations.WaitingDestination // a due delivery has not started
	BehindDestination  = destinations.BehindDestination  // see Destination.Behind
)

// A Destination describes one lane: an account's traffic to one scheme, host and port, or with one
// flow key.
type Destination = destinations.Destination

// DestinationURLs lists the URLs of a destination that have deliveries, recent attempts or
// settings. Their Pending field leaves out running attempts, deliveries that wait in orders, and a part
// of a very large backlog.
type DestinationURLs = destinations.DestinationURLs

// Behind describes a healthy destination that falls behind because of its limit on concurrent
// attempts.
type Behind = destinations.Behind

// A DestinationState selects lanes.
type DestinationState = destinations.DestinationState

// A DestinationQuery selects the lanes of an account and their order. A zero field
// selects all.
type DestinationQuery = destinations.DestinationQuery

// A LaneError describes the last unsuccessful attempt of a lane.
type LaneError = destinations.LaneError

// A DestinationRef selects a flow of an account, or its lanes to one host.
type DestinationRef = destinations.DestinationRef

// A DestinationChange describes an update of settings. Nil fields are left unchanged.
type DestinationChange = destinations.DestinationChange

// MaxInFlight returns the server's limit on concurrent attempts, including slow jobs.
func (e *Engine) MaxInFlight() int { return e.opts.MaxInFlight + e.opts.MaxLongInFlight }
