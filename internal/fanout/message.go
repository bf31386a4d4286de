package fanout

import "time"

// A Message is an event of one application. Its id contains its time.
type Message struct {
	ID        ID
	App       ID
	EventID   string // optional; unique within the application
	EventType string
	Channels  []string
	ExpiresAt time.Time // when the payload is dropped
	DeliverAt time.Time // optional: the earliest first attempt; stored only in the deliveries

	Payload []byte // the request body of its deliveries; read only on request
	Raw     bool   // Payload is arbitrary text rather than a JSON object
	Expired bool   // the payload has expired or was expunged
}

// Status is the result of an attempt, or the progress of a message at an endpoint.
type Status uint8

// The statuses. Their numbers are those of the API.
const (
	Success Status = iota
	Pending
	Fail
	Sending // failed so far, and a retry is planned
)

// An Attempt is one request for a message to an endpoint. Its id contains its time.
type Attempt struct {
	ID         ID
	Message    ID
	Endpoint   ID
	URL        string
	Status     Status // Success or Fail
	HTTPStatus int    // 0 if there was no response
	Duration   time.Duration
	Manual     bool      // caused by a resend or a recovery
	Next       time.Time // when the retry was planned for, or zero

	Response []byte // the start of the response body, or the error; read only on request
	Expunged bool
}

// Progress summarizes the attempts of one message at one endpoint.
type Progress struct {
	Message  Message
	Endpoint ID
	Last     Status    // of the last attempt
	Next     time.Time // when the next attempt is due, or zero
}

// Stats counts an endpoint's attempts.
type Stats struct{ Success, Fail int64 }
