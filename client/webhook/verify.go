package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/harepost/harepost/internal/v2a"
)

// DefaultTolerance is how far the time of a signature may be from the
// receiver's clock, either way.
const DefaultTolerance = 5 * time.Minute

// Every verification error wraps one of these.
var (
	ErrNoSignature        = errors.New("no signature")
	ErrMalformedSignature = errors.New("malformed signature")
	ErrWrongSignature     = errors.New("signature does not match")
	ErrSignatureTooOld    = errors.New("signature is too old")
	ErrSignatureTooNew    = errors.New("signature is from the future")
	ErrBadSecret          = errors.New("signing secret is not usable")
)

// Errors that keep Middleware from verifying a request.
var (
	ErrBodyTooLarge = errors.New("webhook: body is too large")
	ErrBodyUnread   = errors.New("webhook: body cannot be read")
)

// maxSignatures bounds how many signatures of one request are compared.
const maxSignatures = 16

// The headers of the two schemes, and those that are not signed.
const (
	headerDelivery       = "X-Harepost-Delivery"
	headerAttempt        = "X-Harepost-Attempt"
	headerIdempotencyKey = "X-Harepost-Idempotency-Key"

	headerHarepost          = "X-Harepost-Signature"
	headerStandardID        = "Webhook-Id"
	headerStandardTimestamp = "Webhook-Timestamp"
	headerStandardSignature = "Webhook-Signature"
)

// Verify checks that a request was signed with one of the secrets. At least one of the two schemes
// (VerifyHarepost, VerifyStandard) must be present, and each one present must be valid. body is the
// exact bytes received. A tolerance of 0 means DefaultTolerance. A negative tolerance disables the
// timestamp check, which allows replays at any time.
//
// Harepost or an attacker may send a delivery again. Deduplicate by Webhook-Id, which is signed and
// the same for all attempts. X-Harepost-Delivery has the same value but is not signed.
func Verify(h http.Header, body []byte, secrets []string, tolerance time.Duration, now time.Time) error {
	harepost := VerifyHarepost(h, body, secrets, tolerance, now)
	if harepost != nil && !errors.Is(harepost, ErrNoSignature) {
		return harepost
	}
	standard := VerifyStandard(h, body, secrets, tolerance, now)
	if harepost == nil && errors.Is(standard, ErrNoSignature) {
		return nil
	}
	return standard
}

// VerifyHarepost checks the header X-Harepost-Signature:
//
//	t=<unix seconds>,v1=<hex>[,v1=<hex>...]
//
// v1 is HMAC-SHA256 over t, a full stop and the body; its key is the whole text
// of the secret, "whsec_" included. Any v1 may match any of the secrets.
func VerifyHarepost(h http.Header, body []byte, secrets []string, tolerance time.Duration, now time.Time) error {
	if err := verifyHarepost(h, body, secrets, tolerance, now); err != nil {
		return fmt.Errorf("webhook: %s: %w", headerHarepost, err)
	}
	return nil
}

func verifyHarepost(h http.Header, body []byte, secrets []string, tolerance time.Duration, now time.Time) error {
	value, err := onlyValue(h, headerHarepost)
	if err != nil {
		return err
	}
	signed, err := parseHarepost(value)
	if err != nil {
		return err
	}
	if len(secrets) == 0 {
		return fmt.Errorf("%w: none given", ErrBadSecret)
	}
	var keys [][]byte
	for _, secret := range secrets {
		if secret == "" {
			return fmt.Errorf("%w: it is empty", ErrBadSecret)
		}
		if err := checkSpace(secret); err != nil {
			return err
		}
		if !v2a.IsKey(secret) { // anyone can make an HMAC with a public text
			keys = append(keys, []byte(secret))
		}
	}
	return check(matchesHMAC(signed.timestamp+".", body, keys, signed.macs), len(signed.macs), signed.timestamp, tolerance, now)
}

// A harepostSignature is a parsed X-Harepost-Signature header.
type harepostSignature struct {
	timestamp string
	macs      [][]byte // the v1 values that are valid hex
}

// parseHarepost parses the header. It ignores unknown fields, for forward compatibility.
func parseHarepost(value string) (harepostSignature, error) {
	var s harepostSignature
	for part := range strings.SplitSeq(value, ",") {
		name, value, ok := strings.Cut(part, "=")
		switch {
		case !ok || name == "t" && s.timestamp != "":
			return s, ErrMalformedSignature
		case name == "t":
			s.timestamp = value
		case name == "v1":
			if mac, err := hex.DecodeString(value); err == nil {
				s.macs = append(s.macs, mac)
			}
		}
	}
	return s, nil
}

// VerifyStandard checks the headers of Standard Webhooks 1.0.0: webhook-id,
// webhook-timestamp (unix seconds) and webhook-signature, which is
//
//	v1,<base64>[ v1,<base64>...]
//
// v1 is HMAC-SHA256 over id, timestamp and body, joined by dots. Its key is the base64-decoded part
// of the secret after "whsec_". The secret "<endpoint id>.whpk_<base64>" verifies the Ed25519
// signatures of the version v2a instead. Signatures of other versions are ignored.
func VerifyStandard(h http.Header, body []byte, secrets []string, tolerance time.Duration, now time.Time) error {
	if err := verifyStandard(h, body, secrets, tolerance, now); err != nil {
		return fmt.Errorf("webhook: %s: %w", strings.ToLower(headerStandardSignature), err)
	}
	return nil
}

func verifyStandard(h http.Header, body []byte, secrets []string, tolerance time.Duration, now time.Time) error {
	value, err := onlyValue(h, headerStandardSignature)
	if err != nil {
		return err
	}
	id, err := onlyValue(h, headerStandardID)
	if err != nil {
		return fmt.Errorf("%w: webhook-id is missing or repeated", ErrMalformedSignature)
	}
	timestamp, err := onlyValue(h, headerStandardTimestamp)
	if err != nil {
		return fmt.Errorf("%w: webhook-timestamp is missing or repeated", ErrMalformedSignature)
	}
	var given [][]byte
	for part := range strings.FieldsSeq(value) {
		if text, ok := strings.CutPrefix(part, "v1,"); ok {
			if mac, err := base64.StdEncoding.DecodeString(text); err == nil {
				given = append(given, mac)
			}
		}
	}
	if len(secrets) == 0 {
		return fmt.Errorf("%w: none given", ErrBadSecret)
	}
	prefix := id + "." + timestamp + "."
	var keys [][]byte
	match := false
	for _, secret := range secrets {
		if err := checkSpace(secret); err != nil {
			return err
		}
		if v2a.IsKey(secret) {
			public, err := v2a.ParseKey(secret)
			if err != nil {
				return fmt.Errorf("%w: it %w", ErrBadSecret, err)
			}
			match = match || public.Verify(prefix, body, v2a.Signatures(value))
			continue
		}
		key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, "whsec_"))
		if err != nil || len(key) == 0 {
			return fmt.Errorf("%w: it is not whsec_ and base64", ErrBadSecret)
		}
		keys = append(keys, key)
	}
	return check(match || matchesHMAC(prefix, body, keys, given), len(given), timestamp, tolerance, now)
}

// checkSpace rejects a secret with white space, such as a newline from a file. Base64 decoding
// would ignore a newline, but the other scheme would make it part of the key.
func checkSpace(secret string) error {
	if strings.ContainsFunc(secret, unicode.IsSpace) {
		return fmt.Errorf("%w: there is white space in it", ErrBadSecret)
	}
	return nil
}

// onlyValue returns the value of a header that must occur exactly once. A second value could be
// forged.
func onlyValue(h http.Header, name string) (string, error) {
	values := h.Values(name)
	switch {
	case len(values) == 0 || len(values) == 1 && values[0] == "":
		return "", ErrNoSignature
	case len(values) > 1:
		return "", fmt.Errorf("%w: %d headers", ErrMalformedSignature, len(values))
	}
	return values[0], nil
}

// matchesHMAC reports whether one of the keys has made one of the signatures of prefix and body.
func matchesHMAC(prefix string, body []byte, keys, given [][]byte) (match bool) {
	for _, key := range keys {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(prefix))
		mac.Write(body)
		want := mac.Sum(nil)
		for _, got := range given[:min(len(given), maxSignatures)] {
			match = hmac.Equal(got, want) || match
		}
	}
	return match
}

// check returns the verdict on a request with a number of signatures. It checks the timestamp last,
// so that only authentic requests are reported as too old.
func check(match bool, signatures int, timestamp string, tolerance time.Duration, now time.Time) error {
	signedAt, err := parseTime(timestamp)
	switch {
	case err != nil:
		return err
	case signatures > maxSignatures:
		return fmt.Errorf("%w: %d signatures are too many", ErrMalformedSignature, signatures)
	case !match:
		return ErrWrongSignature
	}
	return checkTime(signedAt, tolerance, now)
}

// parseTime reads unix seconds, until the year 36812.
func parseTime(text string) (time.Time, error) {
	seconds, err := strconv.ParseUint(text, 10, 40)
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: its time is not unix seconds", ErrMalformedSignature)
	}
	return time.Unix(int64(seconds), 0), nil
}

func checkTime(signed time.Time, tolerance time.Duration, now time.Time) error {
	if tolerance < 0 {
		return nil
	}
	if tolerance == 0 {
		tolerance = DefaultTolerance
	}
	switch {
	case now.Sub(signed) > tolerance:
		return fmt.Errorf("%w: signed at %s", ErrSignatureTooOld, signed.UTC().Format(time.RFC3339))
	case signed.Sub(now) > tolerance:
		return fmt.Errorf("%w: signed at %s", ErrSignatureTooNew, signed.UTC().Format(time.RFC3339))
	}
	return nil
}
