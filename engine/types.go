package engine

import (
	"errors"
	"fmt"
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
	Secret     = account.Secret
	Domain     = account.Domain
	DeliveryID = delivery.ID
	Status     = delivery.Status
	Outcome    = delivery.Outcome
	Policy     = delivery.Policy
	Backoff    = delivery.Backoff
	Jitter     = delivery.Jitter
	Header     = delivery.Header
	Target     = delivery.Target
	Timing     = delivery.Timing
	Attempt    = delivery.Attempt
	Delivery   = delivery.Delivery
	Filter     = delivery.Filter
	Job        = job.Job
	JobID      = job.ID
	JobKind    = job.Kind
	JobStatus  = job.Status
	Page       = delivery.Page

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

	JobReplay = job.Replay
	JobCancel = job.Cancel
	JobPurge  = job.Purge

	JobRunning  = job.Running
	JobDone     = job.Done
	JobCanceled = job.Canceled
)

// Bounds of a destination's settings; see package lane.
const (
	LeastRate       = lane.LeastRate
	MostRate        = lane.MostRate
	MostParallelism = lane.MostParallelism
)

// ParseDeliveryID parses a queue_id.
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
	// FormerIdempotencyKey is the key in the form that the previous release uses, or empty. A
	// duplicate is found under either form.
	FormerIdempotencyKey string
	Sign                 bool
	Metadata             []byte // raw JSON object, nil: none
	Labels               []string
	NotBefore            time.Time // zero: now
	ExpiresAt            time.Time // zero: never
	OrderingKey          string    // deliveries of one key go out one after another; empty: none
	SkipFailed           bool      // if the delivery fails for good, it does not block its ordering key
	Flow                 Flow      // zero: the lane is the target's
}

// A Flow puts all sends with the same key into one lane, regardless of their targets.
type Flow struct {
	Key string // empty: none

	// New limits for the flow, within the bounds of package lane. Zero keeps the current limit.
	// Limits set by an operator take precedence.
	Rate        float64 // attempts started per second
	Parallelism int     // concurrent attempts
}

// A Receipt confirms that a Send is durable.
type Receipt struct {
	ID        DeliveryID
	CreatedAt time.Time
	// Duplicate is set if ID belongs to an earlier send with the same idempotency key, target,
	// method and body.
	Duplicate bool
}

// A Key is an API key without its secret.
type Key struct {
	ID        KeyID
	Prefix    string // first characters, for recognition
	CreatedAt time.Time
	LastUsed  time.Time // zero: never; a crash may forget the last hour
}

// NewAccount is the result of CreateAccount. The API key cannot be read again, because only its
// hash is stored.
type NewAccount struct {
	Account       Account
	APIKey        string // "hp_live_" and 32 characters of base62
	SigningSecret string // "whsec_" and base64 of 32 bytes
}

// ReadOptions select the optional parts of a delivery to read.
type ReadOptions struct {
	Payload bool // headers and body
}

// Errors that callers branch on.
var (
	ErrNotFound     = errors.New("not found")       // absent, or another account's
	ErrUnauthorized = errors.New("invalid API key") //
	ErrOverloaded   = errors.New("overloaded")      // nothing was accepted; try again
	ErrUnknown      = errors.New("outcome unknown") // may or may not be durable: the engine failed or lost leadership
	ErrNotLeader    = errors.New("another node leads")
	ErrClosed       = errors.New("engine is closed")
	ErrTooMany      = errors.New("too many") // a bound on domains, keys, secrets or jobs is reached
	ErrSuspended    = errors.New("account is suspended")
	ErrPending      = errors.New("delivery is still pending")
	ErrFinished     = errors.New("already finished")
	ErrPayloadGone  = errors.New("payload is no longer kept")

	ErrTooLarge      = errors.New("larger than the log takes")   // nothing was accepted; see Options.LogSegmentBytes
	ErrStorageFull   = errors.New("storage limit reached")       // nothing was accepted; see Options.MaxDataBytes
	ErrBackupRunning = errors.New("a backup is already running") // one at a time
)

// A DomainNotVerifiedError reports that no verified domain of the account covers the target's host.
type DomainNotVerifiedError struct{ Host string }

func (e *DomainNotVerifiedError) Error() string {
	return fmt.Sprintf("no verified domain covers %s", e.Host)
}

// An AddressBlockedError reports that the target is, or resolves to, an address
// that the server does not connect to.
type AddressBlockedError struct {
	Host string

	// Reason names the address and the flag that would allow it. It is for trusted
	// accounts only: to others it would describe the server's own network.
	Reason string
}

func (e *AddressBlockedError) Error() string {
	return fmt.Sprintf("%s is not an allowed destination", e.Host)
}

// A RateLimitedError reports when the account may send again.
type RateLimitedError struct{ RetryAfter time.Duration }

func (e *RateLimitedError) Error() string {
	return fmt.Sprintf("rate limit passed, retry after %s", e.RetryAfter)
}

// A DomainPendingError reports why a domain could not be verified yet.
type DomainPendingError struct {
	Domain Domain
	Detail string // the lookup's result or error
}

func (e *DomainPendingError) Error() string {
	return fmt.Sprintf("domain %s is pending: %s", e.Domain.Name, e.Detail)
}
