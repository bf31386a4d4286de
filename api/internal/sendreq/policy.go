package sendreq

import (
	"fmt"
	"strconv"
	"time"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// Ranges of the delivery policy. Numbers outside are clamped with a warning, never an error.
const (
	minAttempts, MaxAttempts   = 1, 25
	minBaseDelay, maxBaseDelay = 100, 60_000       // ms
	minMaxDelay, maxMaxDelay   = 1_000, 43_200_000 // ms
	minTimeout, maxTimeout     = 1_000, 30_000     // ms
)

var defaultPolicy = engine.Policy{
	MaxAttempts:       5,
	Backoff:           engine.BackoffExponential,
	Jitter:            engine.JitterFull,
	BaseDelay:         time.Second,
	MaxDelay:          time.Hour,
	Timeout:           10 * time.Second,
	RespectRetryAfter: true,
}

func (r *Request) readPolicyField(name []byte) (err error) {
	p := &r.Send.Policy
	switch string(name) {
	case "max_attempts":
		n := int64(p.MaxAttempts)
		err = r.readClamped("delivery.max_attempts", &n, minAttempts, MaxAttempts)
		p.MaxAttempts = int(n)
	case "backoff":
		err = r.readBackoff(p)
	case "jitter":
		err = r.readJitter(p)
	case "base_delay_ms":
		err = r.readMillis("delivery.base_delay_ms", &p.BaseDelay, minBaseDelay, maxBaseDelay)
	case "max_delay_ms":
		err = r.readMillis("delivery.max_delay_ms", &p.MaxDelay, minMaxDelay, maxMaxDelay)
	case "timeout_ms":
		err = r.readMillis("delivery.timeout_ms", &p.Timeout, minTimeout, maxTimeout)
	case "respect_retry_after":
		var v, given bool
		if v, given, err = r.ReadBool("delivery.respect_retry_after"); given {
			p.RespectRetryAfter = v
		}
	case "retry_on":
		err = r.readRetryOn(p)
	default:
		r.UnknownField("delivery.", name)
		_, err = r.Value()
	}
	return err
}

// readClamped reads a number and moves it into its range; null leaves n unchanged.
func (r *Request) readClamped(field string, n *int64, lowest, highest int64) error {
	v, given, err := r.ReadInt(field)
	if given {
		*n = min(max(v, lowest), highest)
		if *n != v {
			r.Warn(fmt.Sprintf("%s is treated as %d: the range is %d to %d", field, *n, lowest, highest))
		}
	}
	return err
}

func (r *Request) readMillis(field string, d *time.Duration, lowest, highest int64) error {
	n := d.Milliseconds()
	err := r.readClamped(field, &n, lowest, highest)
	*d = time.Duration(n) * time.Millisecond
	return err
}

func (r *Request) readBackoff(p *engine.Policy) error {
	v, given, err := r.ReadString("delivery.backoff")
	if err != nil || !given {
		return err
	}
	switch string(v) {
	case "exponential":
		p.Backoff = engine.BackoffExponential
	case "fixed":
		p.Backoff = engine.BackoffFixed
	default:
		return problem.Invalid("delivery.backoff", problem.Quote(v), "exponential or fixed")
	}
	return nil
}

func (r *Request) readJitter(p *engine.Policy) error {
	v, given, err := r.ReadString("delivery.jitter")
	if err != nil || !given {
		return err
	}
	switch string(v) {
	case "full":
		p.Jitter = engine.JitterFull
	case "none":
		p.Jitter = engine.JitterNone
	default:
		return problem.Invalid("delivery.jitter", problem.Quote(v), "full or none")
	}
	return nil
}

// readRetryOn reads the statuses to retry. Statuses that are always retried are allowed too.
func (r *Request) readRetryOn(p *engine.Policy) error {
	i := 0
	return r.ReadArray("delivery.retry_on", "an array of HTTP statuses, such as [409, 423]", func() error {
		field := "delivery.retry_on[" + strconv.Itoa(i) + "]"
		i++
		status, given, err := r.ReadInt(field)
		switch {
		case err != nil:
			return err
		case !given:
			return problem.Invalid(field, "null", "a status from 300 to 599")
		case status < 300 || status > 599:
			return problem.Invalid(field, strconv.FormatInt(status, 10), "a status from 300 to 599, because a 2xx counts as delivered")
		}
		p.RetryOn.Add(int(status))
		return nil
	})
}
