package fanout

import "time"

// An Outcome is the status of a message over all of its endpoints.
type Outcome string

// The outcomes. A message has the first that holds at any of its endpoints.
const (
	OutcomeFailed    Outcome = "failed"    // it has not arrived, and no attempt is planned
	OutcomePending   Outcome = "pending"   // it waits for an attempt
	OutcomeDelivered Outcome = "delivered" // it has arrived
	OutcomeCanceled  Outcome = "canceled"  // see IsCancellation
	OutcomeSkipped   Outcome = "skipped"   // the endpoint was left out, see Skip, or its transformation canceled it
	OutcomeUnmatched Outcome = "unmatched" // no endpoint subscribed to it
)

// Outcomes lists the outcomes by rank.
var Outcomes = [...]Outcome{OutcomeFailed, OutcomePending, OutcomeDelivered, OutcomeCanceled, OutcomeSkipped, OutcomeUnmatched}

// A Summary counts the endpoints of a message by its status there.
type Summary struct {
	Failed, Pending, Delivered, Canceled, Skipped int

	// Exact is false if endpoints may be missing from the counts: release 0.2.0 did not store the
	// skipped ones, and retention may keep a message longer than its attempts.
	Exact bool

	// Next and WaitingFor describe the pending delivery that is due first, as in Progress.
	Next       time.Time
	WaitingFor string
}

// Outcome returns the message's status. A skipped endpoint ranks below a delivery, or an endpoint
// that is disabled for good would hide the status at all others.
func (s *Summary) Outcome() Outcome {
	for i, n := range [...]int{s.Failed, s.Pending, s.Delivered, s.Canceled, s.Skipped} {
		if n > 0 {
			return Outcomes[i]
		}
	}
	return OutcomeUnmatched
}

// A Skip is an endpoint that subscribed to a message, but got no delivery when that was accepted.
type Skip struct {
	Endpoint ID
	Reason   SkipReason
}

// A Placement is a message's place at a polling endpoint.
type Placement struct {
	Endpoint  ID
	Offset    uint64 // set by the applier
	Undecided bool   // the endpoint's filter was not finished at acceptance, so a poll decides
}

// A SkipReason is the reason of a Skip. Zero means that the endpoint was not skipped.
type SkipReason uint8

// The reasons. Their numbers are stored.
const (
	SkippedDisabled SkipReason = 1 // the endpoint was disabled
	SkippedFiltered SkipReason = 2 // the message did not pass its payload filter

	// SkippedUndecided is stored for a filter that was not finished at acceptance. The endpoint has a
	// delivery, which leaves no attempt if the message does not pass. Lists then show SkippedFiltered.
	SkippedUndecided SkipReason = 3
)

var skipReasons = [1 << 8]string{SkippedDisabled: "disabled", SkippedFiltered: "filter", SkippedUndecided: "filter"}

// String returns the API's name for the reason, or "" if there is none.
func (r SkipReason) String() string { return skipReasons[r] }

// MaxSearchBytes bounds the text that payloads are searched for.
const MaxSearchBytes = 256

// A Search selects messages by what no index of an application has. A zero field selects all.
type Search struct {
	Outcome Outcome
	Text    string // a part of the payload, whatever its ASCII case, JSON escapes and white space between tokens

	WithSummary bool // summarize the messages too
}

// A Found is a message that a Search has selected.
type Found struct {
	Message
	Summary Summary // only with Search.WithSummary
}

// Scanned says how far a bounded scan has looked.
type Scanned struct {
	Messages int       // the number examined
	Last     ID        // the last one examined, after which the scan continues; may be zero if done
	Until    time.Time // the time of Last, or the end of the period if the scan is done
}
