package account

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// MaxSecrets is the maximum number of live secrets per account. Each adds a signature to every
// request, and receivers limit the size of headers.
const MaxSecrets = 4

// ErrTooManySecrets means that an account already has MaxSecrets live secrets.
var ErrTooManySecrets = errors.New("too many signing secrets are live")

// NewSecret generates a signing secret.
func NewSecret(random io.Reader, now time.Time) (Secret, error) {
	var secret [secretBytes]byte
	if _, err := io.ReadFull(random, secret[:]); err != nil {
		return Secret{}, fmt.Errorf("account: generate a secret: %w", err)
	}
	return Secret{Text: secretPrefix + base64.StdEncoding.EncodeToString(secret[:]), CreatedAt: now}, nil
}

// IsSecret reports whether a user-supplied text is a valid secret. The verification libraries of
// receivers accept 24 to 64 bytes.
func IsSecret(text string) bool {
	encoded, ok := strings.CutPrefix(text, secretPrefix)
	secret, err := base64.StdEncoding.Strict().DecodeString(encoded)
	return ok && err == nil && len(secret) >= 24 && len(secret) <= 64
}

// LiveSecrets appends the texts of the secrets that are valid at now, newest first.
func (a *Account) LiveSecrets(dst []string, now time.Time) []string {
	for i := range a.Secrets {
		if a.Secrets[i].LiveAt(now) {
			dst = append(dst, a.Secrets[i].Text)
		}
	}
	return dst
}

// WithSecret returns a copy of the account with s as its newest secret, or ErrTooManySecrets. All
// earlier secrets expire within overlap, so an overlap of 0 revokes a leaked secret immediately.
// Expired secrets are removed.
func (a Account) WithSecret(s Secret, overlap time.Duration, now time.Time) (Account, error) {
	end := now.Add(max(overlap, 0))
	secrets := []Secret{s}
	for _, old := range a.Secrets {
		if old.ExpiresAt.IsZero() || old.ExpiresAt.After(end) {
			old.ExpiresAt = end
		}
		if old.LiveAt(now) {
			secrets = append(secrets, old)
		}
	}
	if len(secrets) > MaxSecrets {
		return a, ErrTooManySecrets
	}
	a.Secrets = secrets
	return a, nil
}

// WithoutEnded returns a copy of the account without its expired secrets.
func (a Account) WithoutEnded(now time.Time) Account {
	// The result is never empty: the newest secret does not expire.
	a.Secrets = slices.DeleteFunc(slices.Clone(a.Secrets), func(s Secret) bool { return !s.LiveAt(now) })
	return a
}
