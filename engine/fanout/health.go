package fanout

import "time"

// A HealthState summarizes the health of an endpoint.
type HealthState string

// The states. The first that applies counts.
const (
	StateDisabled HealthState = "disabled"
	StatePaused   HealthState = "paused"  // its destination is paused, or its account suspended
	StateFailing  HealthState = "failing" // it fails whatever the message, or its order is blocked
	StateHealthy  HealthState = "healthy" // it may still fail some messages
	StateIdle     HealthState = "idle"    // it has had no request for a day
)

// Health describes how an endpoint has responded lately, and its backlog.
type Health struct {
	State        HealthState
	FailingSince time.Time // the first failure after the last success; zero unless it is failing
	LastSuccess  time.Time // zero if there was none in the last 28 days

	// Cause is the last request if it has failed, and is always set with Blocked. It is nil even for a
	// failing endpoint once retention has dropped that request.
	Cause *FailedRequest

	// Blocked means that the message of Cause has failed for good, and later ones wait for it. That
	// is a failure since BlockedSince, whatever has succeeded meanwhile, and also during a pause.
	Blocked      bool
	BlockedSince time.Time

	DisabledByServer bool // for its failures, or at its receiver's wish

	Waiting     int64     // deliveries that wait for an attempt, or for their turn in its order
	Late        int64     // deliveries that the condition deliveries_overdue counts, if the endpoint has it
	NextAttempt time.Time // zero if none is planned
	WaitingFor  string    // why that attempt has not started, as for a delivery

	LastDay  [24]HourOfAttempts // oldest first; the last is the current hour
	Filtered int                // messages of the last day that its filter has dropped, if it has passed none; bounded
}

// FailedAttempts returns the failures of the last day.
func (h *Health) FailedAttempts() (n int64) {
	for _, hour := range h.LastDay {
		n += hour.Fail
	}
	return n
}

// A FailedRequest describes a failed request. It has nothing of the response but the status.
type FailedRequest struct {
	Code             string // such as "tls_failure"
	Text             string // the server's explanation
	HTTPStatus       int    // 0: no response
	At               time.Time
	Attempt, Message string // ids
}

// An HourOfAttempts counts the attempts of one hour.
type HourOfAttempts struct {
	Start         time.Time
	Success, Fail int64
}
