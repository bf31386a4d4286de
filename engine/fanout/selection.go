package fanout

import (
	"time"

	"github.com/harepost/harepost/engine/delivery"
)

// A Selection names the messages that a job resends to one endpoint, or expunges.
type Selection struct {
	Kind          SelectionKind
	App, Endpoint ID
	Since, Until  time.Time // both included, to the millisecond

	// AsOf, unless it is zero, leaves out the messages that were not selected just before that time.
	AsOf time.Time

	ByCustomer bool // the application's customer pays for the attempts; Tasks.Start sets it

	// Only Attempted has further filters. A zero field selects all.
	EventTypes  []string
	Channel     string
	Tag         string
	Status      *Status // of the message at the endpoint
	StatusClass *int    // of its last attempt there; see Filter
}

// A SelectionKind is the rule by which messages are selected.
type SelectionKind uint8

// The kinds. Their numbers are part of the stored format.
const (
	// Failed selects the messages that have a failed attempt in the period, and never arrived.
	// It leaves out test events, and the deliveries that a user has canceled.
	Failed SelectionKind = 1

	// Missing selects the subscribed messages of the period that have no delivery to the endpoint.
	Missing SelectionKind = 2

	// Attempted selects the messages of the period that have an attempt at the endpoint. It leaves out
	// those that a person has canceled, unless Status asks for them.
	Attempted SelectionKind = 3

	// Stored selects all messages of the application, to expunge them. It has no endpoint or Since.
	Stored SelectionKind = 4

	// Missed selects the messages of the period that were meant for the endpoint, have never arrived
	// and do not wait: it was disabled or did not subscribe for a time, or their attempts have failed. It leaves
	// out those that a person, a script or the receiver has given up.
	Missed SelectionKind = 5
)

// String returns the API's name for a task with this kind of selection.
func (k SelectionKind) String() string {
	return [...]string{
		Failed: "endpoint.recover", Missing: "endpoint.replay", Attempted: "endpoint.bulk-replay",
		Stored: "application.purge_content", Missed: "endpoint.replay",
	}[k]
}

// TaskID returns the id of a job as a background task. Such ids sort by time, and then by job.
func TaskID(createdAt time.Time, job uint64) ID {
	return IDOf(delivery.MakeID(delivery.Sequence(createdAt), job))
}

// A Count is the size of one part of a selection.
type Count struct {
	Sendable int
	Expired  int         // selected, but their payload is gone
	Next     delivery.ID // where the next part starts, with its time; zero after the last
}
