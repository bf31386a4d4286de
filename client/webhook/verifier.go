package webhook

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/v2a"
)

// Options configure a Verifier.
type Options struct {
	// Secrets lists one to eight accepted signing secrets: normally one, or two during a rotation.
	// They must not contain white space, so trim secrets read from a file. For an endpoint with an
	// Ed25519 key, give its id, a dot and its public key: "ep_....whpk_...".
	Secrets []string

	// Tolerance is the maximum difference between a signature's timestamp and the clock. Default 5
	// minutes. Only the function Verify can disable the check.
	Tolerance time.Duration

	// MaxBodyBytes is the largest body that Middleware accepts. The default of 1 MiB fits every
	// delivery from a server with default limits, except a callback, which can need 4 MiB, and a
	// request that an inbox forwards, which can need 25 MiB.
	MaxBodyBytes int64

	// Refused, if set, is called for each request that Middleware refuses, in the request's
	// goroutine. Use it for logs or metrics.
	Refused func(r *http.Request, reason error)

	// Now is the clock. Default time.Now.
	Now func() time.Time
}

// maxSecrets bounds the work that one request can cause.
const maxSecrets = 8

// defaultBodyBytes equals the server's default limit for a whole send request.
const defaultBodyBytes = 1 << 20

// A Verifier checks requests against an account's signing secrets. It is safe
// for concurrent use.
type Verifier struct {
	options Options
	secrets atomic.Pointer[[]string]
}

// New returns a Verifier, or an error if a secret is malformed or an option is invalid.
func New(o Options) (*Verifier, error) {
	switch {
	case o.Tolerance < 0:
		return nil, fmt.Errorf("webhook: Tolerance %s is negative", o.Tolerance)
	case o.MaxBodyBytes < 0:
		return nil, fmt.Errorf("webhook: MaxBodyBytes %d is negative", o.MaxBodyBytes)
	}
	if o.MaxBodyBytes == 0 {
		o.MaxBodyBytes = defaultBodyBytes
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	v := &Verifier{options: o}
	if err := v.SetSecrets(o.Secrets...); err != nil {
		return nil, err
	}
	return v, nil
}

// SetSecrets atomically replaces the secrets, for rotation without a restart. On error they are
// unchanged.
func (v *Verifier) SetSecrets(secrets ...string) error {
	if len(secrets) == 0 || len(secrets) > maxSecrets {
		return fmt.Errorf("webhook: %w: got %d secrets, want 1 to %d", ErrBadSecret, len(secrets), maxSecrets)
	}
	for i, secret := range secrets {
		if err := checkSpace(secret); err != nil {
			return fmt.Errorf("webhook: secret %d: %w", i+1, err)
		}
		if v2a.IsKey(secret) {
			if _, err := v2a.ParseKey(secret); err != nil {
				return fmt.Errorf("webhook: secret %d: %w: it %w", i+1, ErrBadSecret, err)
			}
			continue
		}
		encoded, ok := strings.CutPrefix(secret, "whsec_")
		key, err := base64.StdEncoding.DecodeString(encoded)
		if !ok || err != nil || len(key) == 0 {
			return fmt.Errorf("webhook: secret %d: %w: it is not whsec_ and base64", i+1, ErrBadSecret)
		}
	}
	kept := slices.Clone(secrets)
	v.secrets.Store(&kept)
	return nil
}

// A Delivery holds the metadata of a verified request.
type Delivery struct {
	// ID is the delivery's queue id, the same for all attempts. See Signed.
	ID string

	// Signed is true if the signature covers ID. It is false if the request has only
	// X-Harepost-Signature; an attacker replaying it could then have changed the id.
	Signed bool

	// SignedAt is when this attempt was signed, in whole seconds.
	SignedAt time.Time

	// Attempt counts from 1, or is 0 if the header is missing. It is not signed.
	Attempt int

	// IdempotencyKey is the sender's, if it gave one. It is not signed.
	IdempotencyKey string
}

// Verify checks a request's headers and exact body bytes. It is an alternative to Middleware.
func (v *Verifier) Verify(h http.Header, body []byte) (Delivery, error) {
	if err := Verify(h, body, *v.secrets.Load(), v.options.Tolerance, v.options.Now()); err != nil {
		return Delivery{}, err
	}
	return deliveryOf(h), nil
}

// deliveryOf parses the headers of a verified request, whose signed headers are well formed.
func deliveryOf(h http.Header) Delivery {
	d := Delivery{ID: h.Get(headerDelivery), IdempotencyKey: h.Get(headerIdempotencyKey)}
	timestamp := ""
	if h.Get(headerStandardSignature) != "" {
		d.ID, d.Signed = h.Get(headerStandardID), true
		timestamp = h.Get(headerStandardTimestamp)
	} else if parsed, err := parseHarepost(h.Get(headerHarepost)); err == nil {
		timestamp = parsed.timestamp
	}
	if seconds, err := parseTime(timestamp); err == nil {
		d.SignedAt = seconds
	}
	if n, err := strconv.ParseUint(h.Get(headerAttempt), 10, 31); err == nil {
		d.Attempt = int(n)
	}
	return d
}
