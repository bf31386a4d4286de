package engine

import (
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/lane"
)

// These types are defined in packages that the state can import. The aliases let callers import
// only the engine.
type (
	AccountID  = account.ID
	KeyID      = account.KeyID
	Account    = account.Account
	Domain     = account.Domain
	DeliveryID = delivery.ID
	Status     = delivery.Status
	Policy     = delivery.Policy
	Backoff    = delivery.Backoff
	Jitter     = delivery.Jitter
	Header     = delivery.Header
	Target     = delivery.Target
	Attempt    = delivery.Attempt
	Delivery   = delivery.Delivery
	Filter     = delivery.Filter
	Job        = job.Job
	JobID      = job.ID
	JobKind    = job.Kind
	JobStatus  = job.Status
	Page       = delivery.Page
	Params     = delivery.Params

	ClientErrors = delivery.ClientErrors
)

// See package delivery.
const (
	StatusQueued     = delivery.Queued
	StatusRetrying   = delivery.Retrying
	StatusDelivered  = delivery.Delivered
	StatusRejected   = delivery.Rejected
	StatusDeadLetter = delivery.DeadLetter
	StatusCanceled   = delivery.Canceled

	OutcomeDelivered = delivery.OutcomeDelivered
	OutcomeFailed    = delivery.OutcomeFailed
	OutcomeRejected  = delivery.OutcomeRejected

	BackoffExponential = delivery.Exponential
	BackoffFixed       = delivery.Fixed

	JitterFull = delivery.FullJitter
	JitterNone = delivery.NoJitter

	NoResponse = delivery.NoResponse

	JobReplay = job.Replay
	JobCancel = job.Cancel
	JobPurge  = job.Purge
	JobChange = job.Change

	JobRunning  = job.Running
	JobDone     = job.Done
	JobCanceled = job.Canceled
)

// Bounds of a destination's settings; see package lane.
const (
	MinRate        = lane.MinRate
	MaxRate        = lane.MaxRate
	MaxParallelism = lane.MaxParallelism
	MaxQuota       = lane.MaxQuota
	MaxQuotaPeriod = lane.MaxQuotaPeriod
)

// ParseDeliveryID parses a queue_id, or the messageId that QStash's API has for it.
func ParseDeliveryID(s string) (DeliveryID, error) { return delivery.ParseID(s) }

// ParseAccountID parses an account id as the API shows it.
func ParseAccountID(s string) (AccountID, error) { return account.ParseID(s) }

// ParseJobID parses a job id as the API shows it.
func ParseJobID(s string) (JobID, error) { return job.ParseID(s) }

// ParseKeyID parses a key id as the API shows it.
func ParseKeyID(s string) (KeyID, error) { return account.ParseKeyID(s) }

// ParseStatus parses the API's name of a status.
func ParseStatus(word string) (Status, bool) { return delivery.ParseStatus(word) }

// A Send is a validated request for a delivery. The engine keeps no reference to it after
// [Engine.Send] returns, so its slices and strings may alias the request's buffers. The caller must
// clamp the policy to valid ranges.
type Send struct {
	Target         Target
	Method         string // POST, PUT, PATCH, DELETE or GET
	Headers        []Header
	Body           []byte // exact bytes to send; nil for GET
	Policy         Policy
	IdempotencyKey string // empty: none
	// FormerIdempotencyKey is the key with its quotes, as release 0.1.0 has stored it, or empty.
	// A duplicate is found under either form.
	FormerIdempotencyKey string
	// DeduplicateContent makes a send without an idempotency key a duplicate of one with the same
	// target, method, headers and body. It has an effect only with QStash.Enabled.
	DeduplicateContent bool
	Sign               bool
	Metadata           []byte // raw JSON object, nil: none
	Labels             []string
	Params
	NotBefore   time.Time // zero: now
	ExpiresAt   time.Time // zero: never
	OrderingKey string    // deliveries of one key go out one after another; empty: none
	SkipFailed  bool      // if the delivery fails for good, it does not block its ordering key
	Flow        Flow      // zero: the lane is the target's

	// Callback reports the end of the delivery, and FailureCallback its end as a dead letter. A
	// cancellation is not reported. Either may be nil.
	Callback, FailureCallback *Callback

	isEvent bool // an operator event, whose target the operator has named
}

// A Receipt confirms that a Send is durable.
type Receipt struct {
	ID        DeliveryID
	CreatedAt time.Time
	// Duplicate is set if ID belongs to an earlier send with the same idempotency key, target,
	// method and body. With QStash.Enabled the key alone counts, for ten minutes.
	Duplicate bool
}
