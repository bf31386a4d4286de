// Package amend describes changes to accepted deliveries, and applies them to their records. It has
// no I/O and no goroutines.
//
// The leader applies a [Change] to each record before it appends the command to the log, so that only
// the leader needs the keys for encrypted headers. The state then replaces the whole record; see
// command.Amend.
package amend

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/delivery"
)

// A Change lists what to change in a delivery. A zero field changes nothing. As for a send, the
// caller validates the values.
type Change struct {
	// NextAttemptAt is the time of the next attempt. If it has come, the attempt is due immediately,
	// and the destination's waits for a probe or a Retry-After end.
	NextAttemptAt time.Time

	// CountsRunning lets an attempt in flight satisfy a change to now. Otherwise its retry
	// is due immediately. A job ignores it.
	CountsRunning bool

	// KeepRetries makes that attempt a manual one: if it fails, the planned attempt follows at its time.
	// NextAttemptAt must have come. A delivery that is due already gets no further attempt.
	KeepRetries bool

	// Target is the new URL. If From is set, Target replaces only that prefix of the URL, which must
	// end with a whole segment of the path. Neither may then have a query. The delivery's callbacks
	// follow if they have that prefix too.
	Target, From delivery.Target

	SetHeaders    []delivery.Header // they replace the headers with their names, in any case
	RemoveHeaders []string

	// PolicyFields names the fields that are taken from Policy, as the API does: "max_attempts".
	PolicyFields []string
	Policy       delivery.Policy

	SetsExpiry bool
	ExpiresAt  time.Time // zero: never

	// Replay extends the change to dead letters, which are replayed with it.
	Replay bool

	// A change that would make a delivery grow beyond one of these is refused. 0 means no limit.
	MaxURLChars, MaxHeaders, MaxHeaderBytes int

	// Text is the change as it was asked for, by which a job recognizes its repeat. It is not stored.
	Text string

	sealedValues []byte // see Seal
}

// ChangesRequest reports whether c changes the target or the headers.
func (c *Change) ChangesRequest() bool { return c.Target.Host != "" || c.changesHeaders() }

// ChangesSend reports whether c changes more than the time of the next attempt.
func (c *Change) ChangesSend() bool {
	return c.ChangesRequest() || len(c.PolicyFields) > 0 || c.SetsExpiry
}

func (c *Change) changesHeaders() bool { return len(c.SetHeaders)+len(c.RemoveHeaders) > 0 }

// namesHeader reports whether c sets or removes a header.
func (c *Change) namesHeader(name string) bool {
	return slices.ContainsFunc(c.RemoveHeaders, func(other string) bool { return strings.EqualFold(other, name) }) ||
		slices.ContainsFunc(c.SetHeaders, func(h delivery.Header) bool { return strings.EqualFold(h.Name, name) })
}

// A RefusedError explains why a change does not fit a delivery, and what to do.
type RefusedError struct{ Reason string }

func (e *RefusedError) Error() string { return "the delivery cannot be changed: " + e.Reason }

// Refuse returns a [*RefusedError].
func Refuse(format string, args ...any) error { return &RefusedError{fmt.Sprintf(format, args...)} }

// ErrOtherURL is the [*RefusedError] for a delivery whose URL does not begin with Change.From.
var ErrOtherURL = Refuse("its target does not begin with the prefix to replace")

// Apply changes a record whose headers are in clear text, or returns a [*RefusedError]. replayed
// means that the delivery is or will be replayed, and so does not expire.
func Apply(c *Change, rec *delivery.Record, replayed bool) error {
	target, ok := c.targetFor(&rec.Target)
	switch {
	case !ok:
		return ErrOtherURL
	case rec.OfMessage() && c.ChangesRequest():
		return Refuse("it carries a message, so each attempt uses the endpoint's URL and headers: change the endpoint")
	case rec.OfMessage() && c.ChangesSend():
		return Refuse("it carries a message, which follows the server's retry schedule: change only the time of its next attempt")
	}
	if err := c.setTarget(rec, &target); err != nil {
		return err
	}
	if err := c.setHeaders(rec); err != nil {
		return err
	}
	if err := c.setPolicy(rec); err != nil {
		return err
	}
	return c.setExpiry(rec, replayed)
}

func (c *Change) setHeaders(rec *delivery.Record) error {
	if !c.changesHeaders() {
		return nil
	}
	kept := slices.DeleteFunc(slices.Clone(rec.Headers), func(h delivery.Header) bool { return c.namesHeader(h.Name) })
	headers := append(kept, c.SetHeaders...)
	if outgrows(len(rec.Headers), len(headers), c.MaxHeaders) || outgrows(sizeOf(rec.Headers), sizeOf(headers), c.MaxHeaderBytes) {
		return Refuse("it would have more than %d headers, or more than %d bytes of them: remove some", c.MaxHeaders, c.MaxHeaderBytes)
	}
	rec.Headers = headers
	return nil
}

func sizeOf(headers []delivery.Header) (n int) {
	for _, h := range headers {
		n += len(h.Name) + len(h.Value)
	}
	return n
}

// outgrows reports whether a size grows beyond a limit. A delivery that was accepted under a higher
// limit thus stays changeable.
func outgrows(before, after, limit int) bool { return limit != 0 && after > max(limit, before) }

func (c *Change) setPolicy(rec *delivery.Record) error {
	to, from := &rec.Policy, &c.Policy
	for _, name := range c.PolicyFields {
		if slices.Contains([]string{"backoff", "base_delay_ms", "max_delay_ms", "jitter"}, name) {
			if rec.QStash.Enabled {
				return Refuse("it was published under /v2, where delays follow an expression: leave out %s", name)
			}
			rec.RetryDelay = "" // the expression would override it
		}
		to.MarkNamed(delivery.PolicyField(name))
		switch name {
		case "max_attempts":
			to.MaxAttempts = from.MaxAttempts
		case "backoff":
			to.Backoff = from.Backoff
		case "base_delay_ms":
			to.BaseDelay = from.BaseDelay
		case "max_delay_ms":
			to.MaxDelay = from.MaxDelay
		case "jitter":
			to.Jitter = from.Jitter
		case "timeout_ms":
			to.Timeout = from.Timeout
		case "respect_retry_after":
			to.RespectRetryAfter = from.RespectRetryAfter
		case "retry_on":
			to.RetryOn = from.RetryOn
		default:
			return Refuse("its policy has no field %q that can be changed", name)
		}
	}
	return nil
}

func (c *Change) setExpiry(rec *delivery.Record, replayed bool) error {
	switch {
	case !c.SetsExpiry:
	case c.ExpiresAt.IsZero():
		rec.ExpiresAt = 0
	case replayed:
		return Refuse("a replayed delivery does not expire: leave out expires_at")
	default:
		rec.ExpiresAt = c.ExpiresAt.UnixMilli()
	}
	if !replayed && rec.ExpiresAt != 0 && c.NextAttemptAt.UnixMilli() >= rec.ExpiresAt {
		return Refuse("it expires at %s, before that attempt: choose an earlier time, or change or remove its expiry (expires_at) too",
			time.UnixMilli(rec.ExpiresAt).UTC().Format(time.RFC3339))
	}
	return nil
}
