package load

import (
	"crypto/x509"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/report"
)

// Options describe the load to generate.
type Options struct {
	// URL of the system under load: scheme, host and port.
	URL string `json:"url,omitempty"`
	// CA holds PEM certificates to trust in addition to the system's.
	CA string `json:"ca,omitempty"`
	// Direct posts the payloads straight to the targets, ignoring URL, Keys and Delivery.
	Direct bool `json:"direct,omitempty"`

	// Keys are API keys, one per account, used round-robin. Without keys no header is sent.
	Keys []string `json:"keys,omitempty"`
	// Targets are used round-robin within each account; a URL listed twice gets twice the traffic.
	// With Direct, each connection posts to one target.
	Targets []string `json:"targets"`

	// Connections bounds the requests in flight. In an open loop, the time that a request waits for
	// a free connection is part of its latency.
	Connections int `json:"connections"`
	// Rate selects an open loop. If it is zero, each connection sends as soon as it has a response.
	Rate    Rate `json:"rate"`
	Poisson bool `json:"poisson,omitempty"` // arrivals at random instead of evenly

	Batch   int     `json:"batch,omitempty"` // sends or messages per batch; 0: single ones
	Payload Sizes   `json:"payload"`
	Repeat  float64 `json:"repeat,omitempty"` // share of requests that repeat the previous one exactly
	// OrderingKeys is the number of ordering keys, used round-robin.
	OrderingKeys int `json:"ordering_keys,omitempty"`
	// Delivery, if set, is the JSON delivery policy of every send.
	Delivery string `json:"delivery,omitempty"`
	// Sign requests signatures for every send. Messages are always signed.
	Sign bool `json:"sign,omitempty"`
	// Idempotent gives every send a random idempotency key, as Repeat does. Messages always have one.
	Idempotent bool `json:"idempotent,omitempty"`
	// Traceparents gives every single send a traceparent header.
	Traceparents bool `json:"traceparents,omitempty"`
	// Applications, if positive, replaces sends with messages to that many applications of the first
	// account; see CreateApplications. A message counts as one send for each target, and its mark
	// has the first of their sequence numbers.
	Applications int `json:"applications,omitempty"`
	// Inboxes, if not empty, has the path of an inbox for each of Applications, and replaces the
	// messages with GitHub's requests; see CreateInboxes.
	Inboxes []string `json:"inboxes,omitempty"`
	// Population, if not nil, is like Applications, and its endpoints replace Targets.
	Population *Population `json:"population,omitempty"`
	// EventIDs gives every message a random eventId.
	EventIDs bool `json:"event_ids,omitempty"`
	// WithContent has the response to a message repeat its payload.
	WithContent bool `json:"with_content,omitempty"`

	Warmup   time.Duration `json:"warmup_ns"`   // unmeasured load at the start
	Duration time.Duration `json:"duration_ns"` // how long to measure
	Run      uint32        `json:"run"`         // written into every mark
	Seed     uint64        `json:"seed"`        // seeds the Poisson arrivals
	// First is the first sequence number, so that one receiver can count several loads.
	First uint64 `json:"first,omitempty"`
	// Receipts, if set, is a file to which the [Receipt] of each accepted send is appended.
	Receipts string `json:"receipts,omitempty"`
	// AwayWait, if set, lets the load continue while the server is away, for up to that long.
	AwayWait time.Duration `json:"away_wait_ns,omitempty"`
	// Timeout, if set, limits the time of each request.
	Timeout time.Duration `json:"timeout_ns,omitempty"`
	// Bounded makes a closed loop wait while it has made Allowed sends or more. The caller raises Allowed.
	Bounded bool           `json:"bounded,omitempty"`
	Allowed *atomic.Uint64 `json:"-"`
	// Stop, when closed, ends the load early. Requests in flight finish, and those due count as unsent.
	Stop <-chan struct{} `json:"-"`
}

func (o *Options) sendsMessages() bool { return o.Applications > 0 || o.Population != nil }

const (
	// ResponseWait bounds the wait for one response, and for an open loop's backlog at its end.
	ResponseWait = 30 * time.Second
	// refusedPause is how long a closed-loop connection waits after a request that was not accepted. It is shorter
	// than Retry-After, so that the load recovers quickly, but refusals do not dominate it.
	refusedPause = 50 * time.Millisecond
	// maxFailuresInRow is the number of consecutive failures after which a connection gives up.
	maxFailuresInRow = 10
	// progressEvery is the interval between progress reports.
	progressEvery = 200 * time.Millisecond
)

func (o Options) validate() error {
	switch {
	case len(o.Targets) == 0 || o.Connections < 1 || o.Duration <= 0:
		return fmt.Errorf("bench: generator: targets (%d), connections (%d) and duration (%s) must be positive", len(o.Targets), o.Connections, o.Duration)
	case o.Payload.at == nil:
		return errors.New("bench: generator: no payload sizes")
	case o.Batch < 0 || o.Batch > 50_000:
		return fmt.Errorf("bench: generator: batches of %d, want 1 to 50,000", o.Batch)
	case o.Direct && (o.Batch > 0 || o.Repeat > 0):
		return errors.New("bench: generator: a direct POST has no batches and no idempotency keys")
	case o.sendsMessages() && o.Direct:
		return errors.New("bench: generator: messages cannot be posted directly")
	case o.sendsMessages() && o.Batch > 0 && (o.Population != nil || len(o.Inboxes) > 0 || len(o.Targets) > 1):
		return errors.New("bench: generator: messages in batches need applications with one endpoint each")
	case o.OrderingKeys < 0:
		return fmt.Errorf("bench: generator: %d ordering keys, want 0 or more", o.OrderingKeys)
	case !(o.Repeat >= 0 && o.Repeat < 1):
		return fmt.Errorf("bench: --repeat is %g, want 0 to below 1", o.Repeat)
	}
	return nil
}

// CertPool returns the system's roots plus the PEM certificates in ca, or nil if ca is empty.
func CertPool(ca string) (*x509.CertPool, error) {
	if ca == "" {
		return nil, nil
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		return nil, fmt.Errorf("bench: load the system's certificates: %w", err)
	}
	if !pool.AppendCertsFromPEM([]byte(ca)) {
		return nil, errors.New("bench: --ca contains no PEM certificate")
	}
	return pool, nil
}

// Result holds the totals of a finished load.
type Result struct {
	// Attempted is the end of the sequence numbers used: the distinct sends, plus Options.First.
	Attempted uint64 `json:"attempted"`
	// FirstMeasured is the sequence number of the first send after the warm-up, or else Attempted.
	FirstMeasured uint64 `json:"first_measured"`
	Accepted      uint64 `json:"accepted"` // distinct sends that got a 202
	Refused       uint64 `json:"refused"`  // got a 429 or 503
	Refused429    uint64 `json:"refused_429"`
	Refused503    uint64 `json:"refused_503"`
	Unadvised     uint64 `json:"unadvised"` // refused without a Retry-After
	Failed        uint64 `json:"failed"`    // got any other response, or none
	Repeated      uint64 `json:"repeated"`  // repeated deliberately
	// Unsent counts the sends that were due but never got a free connection.
	Unsent uint64 `json:"unsent"`
	// Due counts the sends of an open loop after its warm-up, and Queued those that found no free connection.
	Due    uint64 `json:"due"`
	Queued uint64 `json:"queued"`
	// With Options.AwayWait, FailedConnections counts the failures that would otherwise have ended the load,
	// and LongestPause is the longest time in which requests were made and none was accepted.
	FailedConnections uint64        `json:"failed_connections"`
	LongestPause      time.Duration `json:"longest_pause_ns"`
	// FirstFailure is the error of the first failed request.
	FirstFailure string `json:"first_failure,omitempty"`

	PayloadBytes     uint64        `json:"payload_bytes"`     // total over accepted sends
	MeasuredAccepted uint64        `json:"measured_accepted"` // accepted during the measurement, with repetitions
	MeasuredTime     time.Duration `json:"measured_ns"`
	Began            clock.Moment  `json:"began"`
	// ResponseLatency covers accepted requests. In an open loop it starts when a request was due.
	ResponseLatency report.Distribution `json:"answer_latency"`
	// LateMax is the generator's worst lag behind its schedule while a connection was free.
	LateMax       time.Duration     `json:"late_max_ns"`
	AcceptedMarks harness.Sequences `json:"accepted_marks"`
}

// Progress holds the counts of a running load.
type Progress struct {
	At        clock.Moment `json:"at"`
	Measuring bool         `json:"measuring,omitempty"` // the warm-up is over
	Measured  bool         `json:"measured,omitempty"`  // the measurement is over too
	Attempted uint64       `json:"attempted"`
	Accepted  uint64       `json:"accepted"`
	Refused   uint64       `json:"refused"`
	Failed    uint64       `json:"failed"`
}
