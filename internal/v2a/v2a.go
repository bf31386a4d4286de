// Package v2a implements the asymmetric signature of Standard Webhooks: Ed25519 over the SHA-256 of
// "<endpoint id>.<message id>.<timestamp>.<body>".
//
// The endpoint's id is not in the request, so a receiver must be given it. Every verifier takes it
// together with the public key, as the one secret "<endpoint id>.whpk_<base64>". The specification
// forbids a dot in the id. The package depends only on the standard library, as client/webhook does.
package v2a

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
)

// Version precedes each signature in the header.
const Version = "v2a,"

const keyPrefix = "whpk_"

// maxSignatures bounds the signatures of one request that are verified.
const maxSignatures = 16

// Digest returns the bytes to sign. prefix is "<message id>.<timestamp>.".
func Digest(endpointID string, prefix, body []byte) []byte {
	h := sha256.New()
	h.Write([]byte(endpointID + "."))
	h.Write(prefix)
	h.Write(body)
	return h.Sum(nil)
}

// A Key verifies the requests to one endpoint.
type Key struct {
	endpointID string
	public     ed25519.PublicKey
}

// IsKey reports whether a secret is meant as a Key, even if it is malformed.
func IsKey(secret string) bool {
	return strings.HasPrefix(secret, keyPrefix) || strings.Contains(secret, "."+keyPrefix)
}

// ParseKey reads "<endpoint id>.whpk_<base64>". Its error continues the secret's name.
func ParseKey(secret string) (Key, error) {
	endpointID, encoded, found := strings.Cut(secret, "."+keyPrefix)
	if !found || endpointID == "" || strings.ContainsAny(endpointID, ". ") {
		return Key{}, errors.New("must be the endpoint's id at the sender, a dot and the public key, as in ep_123.whpk_KEY")
	}
	public, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || len(public) != ed25519.PublicKeySize {
		return Key{}, errors.New("must have 32 bytes in base64 after whpk_: copy the public key again")
	}
	return Key{endpointID, public}, nil
}

// Signatures returns the first signatures of this version in the value of webhook-signature.
func Signatures(header string) (signatures [][]byte) {
	for entry := range strings.FieldsSeq(header) {
		if encoded, ok := strings.CutPrefix(entry, Version); ok && len(signatures) < maxSignatures {
			if signature, err := base64.StdEncoding.DecodeString(encoded); err == nil {
				signatures = append(signatures, signature)
			}
		}
	}
	return signatures
}

// Verify reports whether one of the signatures holds for prefix and body, see Digest.
func (k Key) Verify(prefix string, body []byte, signatures [][]byte) bool {
	digest := Digest(k.endpointID, []byte(prefix), body)
	return slices.ContainsFunc(signatures, func(signature []byte) bool { return ed25519.Verify(k.public, digest, signature) })
}
