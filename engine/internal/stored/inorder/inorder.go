// Package inorder relates ordered endpoints to the ordering keys of the state.
package inorder

import (
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

// Reason is why a message waits for an earlier one, as the API shows it.
const Reason = "order"

// MaxCounted bounds a count in which each waiting delivery costs a step. Line.Waiting is such a count
// in the first seconds of a server with a large backlog.
const MaxCounted = 10_000

// KeyOf returns the ordering key of an endpoint's messages. No send's key ends with a space.
func KeyOf(endpoint fanout.ID) string { return fanout.EndpointPrefix.Format(endpoint) + " " }

// Blocks reports whether a message that has failed for good keeps an endpoint's later ones waiting.
// The backlog of a disabled endpoint ends, as it does without an order.
func Blocks(ep *fanout.Endpoint) bool { return ep.Ordered && !ep.SkipFailed && !ep.Disabled }

// A Line is the state of an endpoint's ordered messages. It is zero if none is pending or blocking.
type Line struct {
	Head    delivery.ID // the delivery whose turn it is
	Blocked bool        // Head is a dead letter
	Waiting int         // behind Head

	Release command.ReleaseOrder // ends the block, once it has its time
}
