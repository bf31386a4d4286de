package messages

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/bodytext"
	"github.com/harepost/harepost/internal/filter"
	"github.com/harepost/harepost/internal/script"
)

// A draft is a message with its chosen endpoints, before it is in the log.
type draft struct {
	account     account.ID
	app         fanout.ID
	message     fanout.Message
	endpoints   []*fanout.Endpoint
	polled      []fanout.Placement // its polling endpoints, which get no delivery
	skipped     []fanout.Skip
	retention   time.Duration // 0: defaultRetention
	idempotency *[16]byte     // or nil
	directed    bool          // a test or an example, which is meant for one endpoint
	moved       error         // refuses the message, unless it is a duplicate

	event     *filter.Event             // nil until a filter needs it
	filtered  int                       // of skipped
	undecided map[*fanout.Endpoint]bool // of endpoints; nil until a filter is not finished
	refusal   error                     // refuses the message, because a filter cannot decide

	types *catalog.TypeCounter // of the application, or nil

	needsProof   bool // it is no duplicate of a message whose payload is gone
	isKeyOfBatch bool // its batch holds the key from which idempotency follows, and looks for duplicates

	holdsKey, holdsEventID bool // see Service.prepare
}

// checkSame returns fanout.ErrConflict unless the draft repeats the message that has its key.
//
// A client may retry after the payload has expired or was expunged, so then the other fields decide.
// The time of a scheduled message never counts, because a retry may compute it again.
func (d *draft) checkSame(first *fanout.Message) error {
	m := &d.message
	sameEvent := first.App == d.app && first.EventType == m.EventType && first.EventID == m.EventID &&
		sameSet(first.Channels, m.Channels) && sameSet(first.Tags, m.Tags) && first.ContentType == m.ContentType
	// Release 0.3.0 has not stored large parameters.
	sameParams := first.ScriptParams == nil || sameJSON(first.ScriptParams, script.FitParams(m.ScriptParams))
	what := "is different"
	switch {
	case first.Expired && d.needsProof:
		what = "has no payload left to compare"
	case sameEvent && (first.Expired || sameParams && sameJSON(first.Payload, m.Payload)):
		return nil
	}
	owner := "message"
	if d.isKeyOfBatch {
		owner = "batch"
	}
	return fmt.Errorf("key %w: it belongs to %s, which %s; give each %s its own key, or none", fanout.ErrConflict, fanout.MessagePrefix.Format(first.ID), what, owner)
}

func sameJSON(a, b []byte) bool {
	return bytes.Equal(a, b) || bytes.Equal(bodytext.NormalJSON(a), bodytext.NormalJSON(b))
}

// sameSet compares lists without repeated names. Some libraries keep them in sets, whose order varies.
func sameSet(a, b []string) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(name string) bool { return !slices.Contains(b, name) })
}

// replayFrom returns command.Message.ReplayFrom.
func (d *draft) replayFrom() int64 {
	switch {
	case d.directed:
		return state.NeverReplayed
	case !d.message.DeliverAt.IsZero():
		return d.message.DeliverAt.UnixMilli()
	}
	return 0
}

// pools returns command.Message.Pooled, once the message has its id. Tests and examples are always
// pooled, so that the types that a customer chooses for them add nothing to the count.
func (d *draft) pools() bool {
	return d.directed || d.types != nil && d.types.Add(d.message.EventType, d.message.ID.Time())
}

// choose selects the endpoints whose filters the message passes, and returns d.
func (d *draft) choose(endpoints *catalog.EndpointList, c *core.Core) *draft {
	d.endpoints = make([]*fanout.Endpoint, 0, min(endpoints.Len(), usualEndpoints))
	for ep := range endpoints.All {
		d.offer(ep, c)
	}
	return d
}

// usualEndpoints bounds the space that a draft reserves, since few of many endpoints may subscribe.
const usualEndpoints = 1024

// offer selects an endpoint unless the message fails its filters, and returns d.
func (d *draft) offer(ep *fanout.Endpoint, c *core.Core) *draft {
	if !ep.Subscribes(d.message.EventType, d.message.Channels) {
		return d
	}
	passes, decided := true, true
	if ep.Filter != nil {
		passes, decided = d.tryFilter(ep, c)
	}
	skip := func(reason fanout.SkipReason) {
		d.skipped = append(d.skipped, fanout.Skip{Endpoint: ep.ID, Reason: reason})
	}
	switch {
	case decided && !passes:
		skip(fanout.SkippedFiltered)
		d.filtered++
	case ep.Disabled:
		skip(fanout.SkippedDisabled)
	case ep.Polling:
		d.polled = append(d.polled, fanout.Placement{Endpoint: ep.ID, Undecided: !decided})
	case passes:
		d.endpoints = append(d.endpoints, ep)
	default:
		skip(fanout.SkippedUndecided)
		if d.undecided == nil {
			d.undecided = make(map[*fanout.Endpoint]bool)
		}
		d.endpoints, d.undecided[ep] = append(d.endpoints, ep), true
	}
	return d
}
