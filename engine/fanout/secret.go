package fanout

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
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
// an HMAC secret. The error does not contain the text.
func ParseSecret(text string) (string, error) {
	prefix := hmacPrefix
	if strings.HasPrefix(text, privateKeyPrefix) {
		prefix = privateKeyPrefix
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(text, prefix))
	switch {
	case strings.HasPrefix(text, publicKeyPrefix):
		return "", errors.New("a public key cannot sign: give the private key, which begins with whsk_")
	case err != nil:
		return "", errors.New("a secret must be whsec_ or whsk_, followed by base64")
	case prefix == hmacPrefix:
		if len(key) < minSecretBytes || len(key) > maxSecretBytes {
			return "", fmt.Errorf("a secret must have %d to %d bytes, not %d", minSecretBytes, maxSecretBytes, len(key))
		}
	case len(key) != ed25519.PrivateKeySize:
		return "", fmt.Errorf("an Ed25519 private key must have %d bytes, not %d", ed25519.PrivateKeySize, len(key))
	case !bytes.Equal(ed25519.NewKeyFromSeed(key[:ed25519.SeedSize]), key):
		return "", errors.New("an Ed25519 private key must end with its own public key")
	}
	return prefix + base64.StdEncoding.EncodeToString(key), nil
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
