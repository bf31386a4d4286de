package delivery

import (
	"slices"
	"time"
)

// Backoff selects how the ceiling of the retry delay grows with each attempt.
type Backoff uint8

// The two forms of backoff.
const (
	Exponential Backoff = iota
	Fixed
)

// Jitter selects how the retry delay is randomized below its ceiling.
type Jitter uint8

// The two forms of jitter.
const (
	FullJitter Jitter = iota // uniform in [0, ceiling]
	NoJitter                 // exactly the ceiling
)

// A Policy holds the retry and timeout settings of a delivery.
type Policy struct {
	MaxAttempts       int // including the first
	Backoff           Backoff
	Jitter            Jitter
	BaseDelay         time.Duration // whole milliseconds
	MaxDelay          time.Duration // whole milliseconds; caps both forms of backoff
	Timeout           time.Duration // per attempt, in whole milliseconds
	RespectRetryAfter bool
	RetryOn           ClientErrors // statuses to retry instead of rejecting the delivery

	// Unnamed has the fields whose values are the server's, because neither the send nor its account
	// has named them. A delivery stores only those of AdaptiveFields.
	Unnamed PolicyFields
}

// PolicyFields is a set of the fields of a Policy. RetryOn needs no member, because it is empty
// unless it is named. The values are stored.
type PolicyFields uint8

// The fields, in the order of policyFieldNames.
const (
	FieldAttempts PolicyFields = 1 << iota
	FieldBackoff
	FieldBaseDelay
	FieldMaxDelay
	FieldJitter
	FieldTimeout
	FieldRetryAfter

	// CopiedTimeout marks an account's policy that has the timeout which the releases up to 0.11.0 copied
	// into every policy. Sends keep that timeout, but a schedule does not take it for a named one.
	CopiedTimeout

	// AdaptiveFields count exactly only if they are named. Otherwise the number of attempts depends on
	// how they fail, see [Tally], and a stream may outlast the timeout.
	AdaptiveFields = FieldAttempts | FieldTimeout
)

var policyFieldNames = []string{"max_attempts", "backoff", "base_delay_ms", "max_delay_ms", "jitter", "timeout_ms", "respect_retry_after"}

// PolicyField returns the field with the name that the API uses, or 0.
func PolicyField(name string) PolicyFields {
	if i := slices.Index(policyFieldNames, name); i >= 0 {
		return 1 << i
	}
	return 0
}

// Names reports whether the send or its account has named a field.
func (p *Policy) Names(field PolicyFields) bool { return p.Unnamed&field == 0 }

// MarkNamed makes the present value of a field count exactly.
func (p *Policy) MarkNamed(field PolicyFields) {
	if field == FieldTimeout {
		field |= CopiedTimeout
	}
	p.Unnamed &^= field
}

// ServerPolicy returns the policy in which nothing is named. See [DefaultAttemptsOf] for a send's attempts.
func ServerPolicy() Policy {
	return Policy{
		MaxAttempts: DefaultAttempts, BaseDelay: time.Second, MaxDelay: time.Hour, Timeout: 30 * time.Second, RespectRetryAfter: true,
		Unnamed: ^CopiedTimeout,
	}
}

// MaxStreamTime is the time that a stream has by default, from the start of its attempt.
const MaxStreamTime = 15 * time.Minute

// MayStreamLong reports whether the stream of a 2xx may outlast the timeout. Of messages, only those
// to the handler of an inbox can have a stream.
func (r *Record) MayStreamLong() bool { return r.OfMessage() || !r.Policy.Names(FieldTimeout) }

// HasAdaptivePolicy reports whether the send or a callback leaves one of AdaptiveFields unnamed. The
// record then needs protocol.Release0_12.
func (r *Record) HasAdaptivePolicy() bool {
	isAdaptive := func(c *Callback) bool { return c != nil && c.Policy.Unnamed&AdaptiveFields != 0 }
	return r.Policy.Unnamed&AdaptiveFields != 0 || isAdaptive(r.Callback) || isAdaptive(r.FailureCallback)
}

// MakePolicyExact gives the send and its callbacks fixed numbers, which a node of release 0.11.0 can read.
func (r *Record) MakePolicyExact(isScheduled bool) {
	if !r.Policy.Names(FieldAttempts) && (isScheduled || r.isBrief()) {
		r.Policy.MaxAttempts = BriefAttempts
	}
	r.Policy.Unnamed = 0
	for _, c := range []**Callback{&r.Callback, &r.FailureCallback} {
		if *c != nil {
			*c = new(**c) // it is shared
			(*c).Policy.Unnamed = 0
		}
	}
}
