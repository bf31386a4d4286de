package fanout

import (
	"cmp"
	"crypto/subtle"
	"slices"
	"time"

	"github.com/harepost/harepost/internal/provider"
)

// DuplicateWindow is how long a provider's key marks a request as a duplicate. Meta retries for that long.
const DuplicateWindow = 7 * 24 * time.Hour

// SourcePrefix replaces the prefix of the application's id under the routes of Svix Ingest.
const SourcePrefix = "src_"

// An Inbox is the part of an application that receives. It is replaced, never modified, so copies of
// an application share it.
type Inbox struct {
	Provider string         // a provider's name or alias, or provider.NameCustom
	Rules    provider.Rules // only of a custom provider

	// SourceType is the type of a source of Svix Ingest that was given no secret, and so has no check.
	SourceType string

	Secrets     InboxSecrets // the provider's; empty until it has revealed one
	VerifyToken string       // of a handshake
	URLSecrets  InboxSecrets // the ends of its URLs
}

// Row returns the provider. One that this release does not know refuses every request.
func (in *Inbox) Row() *provider.Provider {
	if in.Provider == provider.NameCustom {
		return provider.Custom(in.Rules)
	}
	if p := provider.Find(in.Provider); p != nil {
		return p
	}
	return provider.Custom(provider.Rules{Check: "token", Header: "X-Unknown-Provider"})
}

// usualBodyBytes is the limit of a body whose provider documents no larger one.
const usualBodyBytes = 4 << 20

// DefaultBodyBytes returns the limit of a body, unless the operator has set one. Not every inbox gets
// the largest limit, because a chunked body reserves that much memory until it has been read.
func (in *Inbox) DefaultBodyBytes() int {
	if p := provider.Find(cmp.Or(in.SourceType, in.Provider)); p != nil {
		return max(p.MaxBodyBytes, usualBodyBytes)
	}
	return usualBodyBytes
}

// RealSecrets returns the provider's secrets without the placeholders. Only these verify and sign.
func (in *Inbox) RealSecrets() InboxSecrets {
	p := in.Row()
	return slices.DeleteFunc(slices.Clone(in.Secrets), func(s InboxSecret) bool { return p.IsPlaceholder(s.Text) })
}

// An InboxSecret is valid until a rotation has replaced it, and its grace period has ended.
type InboxSecret struct {
	Text      string
	ExpiresAt time.Time // zero for the newest
}

// IsLive reports whether the secret is valid at a time.
func (s *InboxSecret) IsLive(now time.Time) bool {
	return s.ExpiresAt.IsZero() || now.Before(s.ExpiresAt)
}

// InboxSecrets is a list of secrets, the newest first.
type InboxSecrets []InboxSecret

// The limits for the replaced secrets of a list that are live.
const (
	MaxOldInboxSecrets = 3  // a stranger's request is verified with each
	MaxOldInboxURLs    = 10 // as in Svix
)

// Live returns the texts of the secrets that are valid at a time.
func (list InboxSecrets) Live(now time.Time) []string {
	texts := make([]string, 0, len(list))
	for i := range list {
		if list[i].IsLive(now) {
			texts = append(texts, list[i].Text)
		}
	}
	return texts
}

// Find returns the secret with a text, even if it has expired, or nil.
func (list InboxSecrets) Find(text []byte) *InboxSecret {
	for i := range list {
		if subtle.ConstantTimeCompare(text, []byte(list[i].Text)) == 1 {
			return &list[i]
		}
	}
	return nil
}

// revoked is the end of a secret without a grace period. A clock that is set back never reaches it.
var revoked = time.Unix(1, 0).UTC()

// Rotated returns a list that begins with text, and whose other secrets expire within grace. ok is
// false if more than maxOld of them would be live.
func (list InboxSecrets) Rotated(text string, now time.Time, grace time.Duration, maxOld int) (rotated InboxSecrets, ok bool) {
	rotated = InboxSecrets{{Text: text}}
	for _, old := range list {
		if !old.IsLive(now) || old.Text == text {
			continue
		}
		if end := now.Add(grace); grace == 0 {
			old.ExpiresAt = revoked
		} else if old.IsLive(end) {
			old.ExpiresAt = end
		}
		rotated = append(rotated, old)
	}
	return rotated, len(rotated.Live(now)) <= 1+maxOld
}

// OldUntil returns when the last replaced secret expires, or zero if none is live.
func (list InboxSecrets) OldUntil(now time.Time) (until time.Time) {
	for _, s := range list {
		if s.ExpiresAt.After(now) && s.ExpiresAt.After(until) {
			until = s.ExpiresAt
		}
	}
	return until
}
