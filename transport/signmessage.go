package transport

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/internal/v2a"
)

// appendMessageSignatures appends the signature headers of a message to an endpoint:
//
//	svix-id, svix-timestamp, svix-signature
//	webhook-id, webhook-timestamp, webhook-signature
//
// Both families have the same values, so each signature is computed only once.
func appendMessageSignatures(b []byte, secrets []string, endpointID, id string, body []byte, now time.Time) []byte {
	if !validID(id) {
		return b
	}
	var prefixBuf [64]byte
	prefix := append(append(prefixBuf[:0], id...), '.')
	prefix = append(strconv.AppendInt(prefix, now.Unix(), 10), '.')
	timestamp := prefix[len(id)+1 : len(prefix)-1]

	var entriesBuf [256]byte
	entries := entriesBuf[:0]
	for _, secret := range secrets {
		entries = appendMessageSignature(entries, secret, endpointID, prefix, body)
	}
	if len(entries) == 0 {
		return b
	}
	for _, family := range [...]string{"svix-", "webhook-"} {
		b = appendHeader(append(b, family...), "id", id)
		b = append(append(b, family...), "timestamp: "...)
		b = append(append(b, timestamp...), "\r\n"...)
		b = append(append(b, family...), "signature:"...)
		b = append(append(b, entries...), "\r\n"...)
	}
	return b
}

// appendMessageSignature appends a space and the signature of prefix and body. It appends nothing
// if the secret is malformed, or is an inbox's public key. An Ed25519 key signs twice: receivers that
// were written for Svix's server verify v1a, and the libraries of Standard Webhooks only v2a.
func appendMessageSignature(b []byte, secret, endpointID string, prefix, body []byte) []byte {
	if text, ok := strings.CutPrefix(secret, "whsk_"); ok {
		key, err := base64.StdEncoding.DecodeString(text)
		if err != nil || len(key) != ed25519.PrivateKeySize {
			return b
		}
		signed := signedTexts.Get().(*[]byte)
		defer signedTexts.Put(signed)
		*signed = append(append((*signed)[:0], prefix...), body...)
		b = base64.StdEncoding.AppendEncode(append(b, " v1a,"...), ed25519.Sign(key, *signed))
		digest := v2a.Digest(endpointID, (*signed)[:len(prefix)], body) // prefix itself must stay on the stack
		return base64.StdEncoding.AppendEncode(append(b, " "+v2a.Version...), ed25519.Sign(key, digest))
	}
	var keyBuf [96]byte
	key, err := base64.StdEncoding.AppendDecode(keyBuf[:0], []byte(strings.TrimPrefix(secret, "whsec_")))
	if err != nil || len(key) == 0 {
		return b
	}
	sum := hmacSHA256(key, prefix, body)
	return base64.StdEncoding.AppendEncode(append(b, " v1,"...), sum[:])
}

// signedTexts holds buffers for Ed25519, which needs its input in one piece. Without them, every
// signature would allocate a copy of the payload.
var signedTexts = sync.Pool{New: func() any { return new([]byte) }}

// The pads of RFC 2104.
var (
	innerPad = slices.Repeat([]byte{0x36}, sha256.BlockSize)
	outerPad = slices.Repeat([]byte{0x5c}, sha256.BlockSize)
)

// hmacSHA256 returns the HMAC of prefix followed by body, without allocating. Package hmac
// allocates a state for each key, and endpoints have too many keys to cache those as signers does.
func hmacSHA256(key, prefix, body []byte) [sha256.Size]byte {
	var padded [sha256.BlockSize]byte
	if len(key) > len(padded) {
		hashed := sha256.Sum256(key)
		key = hashed[:]
	}
	copy(padded[:], key)

	var buf [sha256.BlockSize + sha256.Size]byte
	block := buf[:sha256.BlockSize]
	subtle.XORBytes(block, padded[:], innerPad)
	inner := sha256.New()
	inner.Write(block)
	inner.Write(prefix)
	inner.Write(body)
	subtle.XORBytes(block, padded[:], outerPad)
	return sha256.Sum256(inner.Sum(block))
}
