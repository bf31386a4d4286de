package fanout

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/harepost/harepost/internal/pasted"
)

// The prefixes of secrets and public keys.
const (
	hmacPrefix       = "whsec_"
	privateKeyPrefix = "whsk_"
	publicKeyPrefix  = "whpk_"
)

// The sizes of an HMAC secret. A generated secret has the minimum size.
const (
	minSecretBytes = 24
	maxSecretBytes = 75
)

// MaxOldSecrets bounds the secrets that still sign for an endpoint after they were replaced.
const MaxOldSecrets = 10

// ParseSecret checks a signing secret and returns its canonical text. A text without a prefix is
// an HMAC secret. It may be in quotes, and its base64 may be URL-safe or lack the padding. The error
// does not contain the text.
func ParseSecret(text string) (string, error) {
	bare := strings.TrimPrefix(pasted.Unquote(text), "v1,") // some systems show the signature's version
	prefix := hmacPrefix
	if strings.HasPrefix(bare, privateKeyPrefix) {
		prefix = privateKeyPrefix
	}
	encoded, hasPrefix := strings.CutPrefix(bare, prefix)
	key, err := decodeSecret(text, encoded, hasPrefix)
	switch {
	case strings.HasPrefix(bare, publicKeyPrefix):
		return "", errors.New("a public key cannot sign: give the private key, which begins with whsk_")
	case err != nil:
		return "", fmt.Errorf("a secret must be whsec_ or whsk_, followed by base64: %w", err)
	case prefix == hmacPrefix:
		if len(key) < minSecretBytes || len(key) > maxSecretBytes {
			return "", fmt.Errorf("a secret must have %d to %d bytes, not %d", minSecretBytes, maxSecretBytes, len(key))
		}
	case len(key) == ed25519.SeedSize: // the form of Standard Webhooks; Svix's includes the public key
		key = ed25519.NewKeyFromSeed(key)
	case len(key) != ed25519.PrivateKeySize:
		return "", fmt.Errorf("an Ed25519 private key must have %d or %d bytes, not %d", ed25519.SeedSize, ed25519.PrivateKeySize, len(key))
	case !bytes.Equal(ed25519.NewKeyFromSeed(key[:ed25519.SeedSize]), key):
		return "", errors.New("an Ed25519 private key must end with its own public key")
	}
	return prefix + base64.StdEncoding.EncodeToString(key), nil
}

var (
	notBase64   = regexp.MustCompile(`[^A-Za-z0-9+/_=\r\n-]`)
	otherPrefix = regexp.MustCompile(`^(?:[a-z]{2,}|[A-Z]{2,})[_-]`) // as in sk_live_ or hp_live_
)

// decodeSecret decodes encoded, which is a part of text.
//
// Nearly every password or API key is valid as URL-safe base64 without padding, and its receiver
// would verify with another key. So that form needs the prefix, or must look random.
func decodeSecret(text, encoded string, hasPrefix bool) ([]byte, error) {
	if key, err := base64.StdEncoding.DecodeString(encoded); err == nil {
		return key, nil
	}
	if at := notBase64.FindStringIndex(encoded); at != nil {
		return nil, errors.New("it has " + pasted.At(text, strings.Index(text, encoded)+at[0]) + ", so copy it again")
	}
	alphabet := base64.RawStdEncoding
	if strings.ContainsAny(encoded, "-_") {
		alphabet = base64.RawURLEncoding
	}
	key, err := alphabet.Strict().DecodeString(strings.TrimRight(encoded, "="))
	isOneCase := encoded == strings.ToLower(encoded) || encoded == strings.ToUpper(encoded)
	switch {
	case strings.HasPrefix(encoded, hmacPrefix), strings.HasPrefix(encoded, privateKeyPrefix):
		return nil, errors.New("it has two prefixes, so remove one")
	case !hasPrefix && (err != nil || isOneCase || otherPrefix.MatchString(encoded)):
		return nil, errors.New("it may be a password or another kind of key; write whsec_ before the base64 of the key's bytes")
	case err != nil:
		return nil, errors.New("it is cut short or changed, so copy it again")
	}
	return key, nil
}

// NewSecret generates an Ed25519 private key or an HMAC secret.
func NewSecret(useEd25519 bool) string {
	var random [ed25519.SeedSize]byte
	rand.Read(random[:])
	if useEd25519 {
		return privateKeyPrefix + base64.StdEncoding.EncodeToString(ed25519.NewKeyFromSeed(random[:]))
	}
	return hmacPrefix + base64.StdEncoding.EncodeToString(random[:minSecretBytes])
}

// PublicSecret returns the text with which a receiver verifies signatures. That is an HMAC secret
// itself, or the public half of an Ed25519 key. It returns "" for a malformed private key.
func PublicSecret(text string) string {
	encoded, ok := strings.CutPrefix(text, privateKeyPrefix)
	if !ok {
		return text
	}
	key, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(key) != ed25519.PrivateKeySize {
		return ""
	}
	return publicKeyPrefix + base64.StdEncoding.EncodeToString(key[ed25519.SeedSize:])
}
