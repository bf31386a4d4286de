// Package account defines accounts, API keys and destination domains, and their encodings. The
// encodings are part of the log and state formats.
package account

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/delivery"
)

// ID identifies an account. Its text form is "acc_" and 13 characters of
// lower-case base32.
type ID uint64

// All stands for all accounts together in lists and statistics. No account has this id.
const All ID = 0

// KeyID identifies an API key. Its text form is "key_" and 13 characters of
// lower-case base32.
type KeyID uint64

// ErrInvalidID means that a string is not a valid id.
var ErrInvalidID = errors.New("invalid id")

var crockford = base32.NewEncoding("0123456789abcdefghjkmnpqrstvwxyz").WithPadding(base32.NoPadding)

// FormatID returns the text form of an id: the prefix and 13 characters of lower-case base32.
func FormatID(prefix string, v uint64) string {
	return prefix + crockford.EncodeToString(binary.BigEndian.AppendUint64(nil, v))
}

// ParseIDText parses the output of FormatID. It accepts only that canonical form.
func ParseIDText(prefix, s string) (uint64, error) {
	var b [8]byte
	if len(s) != len(prefix)+crockford.EncodedLen(len(b)) || s[:len(prefix)] != prefix {
		return 0, ErrInvalidID
	}
	if _, err := crockford.Decode(b[:], []byte(s[len(prefix):])); err != nil {
		return 0, ErrInvalidID
	}
	v := binary.BigEndian.Uint64(b[:])
	if FormatID(prefix, v) != s { // not canonical; see delivery.ParseID
		return 0, ErrInvalidID
	}
	return v, nil
}

// String returns the text form of the id.
func (id ID) String() string { return FormatID("acc_", uint64(id)) }

// LogValue returns the text form, so that logs show the same id as the API.
func (id ID) LogValue() slog.Value { return slog.StringValue(id.String()) }

// String returns the text form of the id.
func (id KeyID) String() string { return FormatID("key_", uint64(id)) }

// ParseID parses the text form of an account id.
func ParseID(s string) (ID, error) {
	v, err := ParseIDText("acc_", s)
	return ID(v), err
}

// ParseKeyID parses the text form of a key id.
func ParseKeyID(s string) (KeyID, error) {
	v, err := ParseIDText("key_", s)
	return KeyID(v), err
}

// An Account is a tenant. It owns API keys, domains and deliveries.
type Account struct {
	ID            ID
	Name          string
	CreatedAt     time.Time // whole milliseconds
	RatePerMinute int       // 0 for the server's default, or NoRateLimit
	Suspended     bool      // sends are refused, attempts wait

	// Trusted accounts may send to every address that the server may connect to, without
	// a verified domain, and with credentials.
	Trusted bool

	// DefaultPolicy is the policy that the API gives the account's sends, or nil for the server's. Its
	// unnamed fields have the server's values. It is shared and must not be modified.
	DefaultPolicy *delivery.Policy

	// Secrets are the signing secrets, newest first. The API shows the first. The slice is shared
	// and must not be modified; use WithSecret.
	Secrets []Secret
}

// NoRateLimit is the RatePerMinute that exempts an account from the server's default limit.
const NoRateLimit = -1

// A Secret signs deliveries until it expires.
type Secret struct {
	Text      string // "whsec_" and base64 of 24 to 64 bytes; 32 if generated
	CreatedAt time.Time
	ExpiresAt time.Time // zero if it never expires
}

// LiveAt reports whether the secret is still valid at t.
func (s *Secret) LiveAt(t time.Time) bool { return s.ExpiresAt.IsZero() || t.Before(s.ExpiresAt) }

// A Key is a stored API key. Only the hash of its text is kept.
type Key struct {
	Account   ID
	ID        KeyID
	Hash      [sha256.Size]byte
	Prefix    string // first characters, for recognition
	CreatedAt time.Time
	LastUsed  time.Time // the last recorded use; zero if none
	KeyOptions
}

// A Domain is a destination domain of an account.
type Domain struct {
	Account    ID
	Name       string
	Token      string // the value after "harepost-verify=" in the TXT record
	CreatedAt  time.Time
	VerifiedAt time.Time // zero while pending
}

const (
	keyPrefix    = "hp_live_"
	keyChars     = 32
	shownChars   = len(keyPrefix) + 4
	base62       = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	secretPrefix = "whsec_"
	secretBytes  = 32
)

// NewKey generates an API key and returns it with its text, which is stored nowhere. The text is
// "hp_live_" and 32 characters of base62 (190 bits). random must be cryptographically secure.
func NewKey(random io.Reader, owner ID, now time.Time) (Key, string, error) {
	text := []byte(keyPrefix)
	var b [1]byte
	for len(text) < len(keyPrefix)+keyChars {
		if _, err := io.ReadFull(random, b[:]); err != nil {
			return Key{}, "", fmt.Errorf("account: generate a key: %w", err)
		}
		if b[0] < 248 { // 4 * 62, to avoid modulo bias
			text = append(text, base62[b[0]%62])
		}
	}
	k, err := KeyOf(random, string(text), owner, now)
	return k, string(text), err
}

// ErrNotKey means that a text does not have the form of an API key.
var ErrNotKey = errors.New(`it is not "hp_live_" and 32 letters or digits`)

// KeyOf returns the API key with a given text and a random id, or ErrNotKey.
func KeyOf(random io.Reader, text string, owner ID, now time.Time) (Key, error) {
	chars, ok := strings.CutPrefix(text, keyPrefix)
	if !ok || len(chars) != keyChars || strings.Trim(chars, base62) != "" {
		return Key{}, ErrNotKey
	}
	id, err := randomID(random)
	return Key{Account: owner, ID: KeyID(id), Hash: HashKey([]byte(text)), Prefix: strings.Clone(text[:shownChars]), CreatedAt: now}, err
}

// HashKey returns the stored hash of a key. With 190 random bits, a key needs neither a salt nor a
// slow hash.
func HashKey(text []byte) [sha256.Size]byte { return sha256.Sum256(text) }

// New creates an account with a random id and signing secret.
func New(random io.Reader, name string, now time.Time) (Account, error) {
	id, err := randomID(random)
	if err != nil {
		return Account{}, err
	}
	secret, err := NewSecret(random, now)
	if err != nil {
		return Account{}, err
	}
	return Account{ID: ID(id), Name: name, CreatedAt: now, Secrets: []Secret{secret}}, nil
}

// NewDomain creates an unverified domain with a random token.
func NewDomain(random io.Reader, owner ID, name string, now time.Time) (Domain, error) {
	var token [16]byte
	if _, err := io.ReadFull(random, token[:]); err != nil {
		return Domain{}, fmt.Errorf("account: generate a token: %w", err)
	}
	return Domain{Account: owner, Name: name, Token: crockford.EncodeToString(token[:]), CreatedAt: now}, nil
}

// randomID returns a random non-zero number.
func randomID(random io.Reader) (uint64, error) {
	var b [8]byte
	for {
		if _, err := io.ReadFull(random, b[:]); err != nil {
			return 0, fmt.Errorf("account: generate an id: %w", err)
		}
		if v := binary.BigEndian.Uint64(b[:]); v != 0 {
			return v, nil
		}
	}
}
