package web

import (
	"bytes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/keylock"
)

// A Replayer stores successful responses and returns them for repeated requests.
//
// A response is stored after the handler's own command, so a crash between the two lets a repeated
// request run again. Creating a message, application or endpoint has no such gap: one command
// stores the object and its key.
type Replayer struct {
	running keylock.Locks[[16]byte] // by the hash of each running request
}

// A Repeatable identifies a request with an idempotency key.
type Repeatable struct {
	Owner  engine.AccountID // of the stored response
	Hash   [16]byte
	Cipher cipher.AEAD // encrypts the stored response with a nonce of its own, unless it is nil

	// Digest is that of a body which Hash leaves out, or nil. It is stored with the response.
	Digest *[DigestBytes]byte
}

// errOtherBody is the error for a request whose key has a response to another body.
var errOtherBody = fmt.Errorf("key %w: it belongs to a request with another body; give each request its own key, or none", fanout.ErrConflict)

// Once calls handle unless the same request has succeeded. handle reports whether to store its response.
func (r *Replayer) Once(c *Call, request Repeatable, handle func() (store bool, err error)) error {
	catalog := c.Engine.Catalog()
	if err := r.running.Lock(c.Context, request.Hash); err != nil {
		return err
	}
	defer r.running.Unlock(request.Hash)
	stored, found, err := catalog.Response(c.Context, request.Owner, request.Hash)
	if found && request.Cipher != nil {
		stored, err = request.Cipher.Open(nil, nil, stored, nil)
	}
	if err != nil {
		return err
	}
	if rest, hasDigest := bytes.CutPrefix(stored, []byte(digestMark)); hasDigest && len(rest) >= DigestBytes {
		if request.Digest != nil && *request.Digest != [DigestBytes]byte(rest) {
			return errOtherBody
		}
		stored = rest[DigestBytes:]
	}
	if found && len(stored) >= statusBytes {
		c.Reads = true
		jsonenc.Write(c.HTTP, int(binary.BigEndian.Uint16(stored)), stored[statusBytes:])
		return nil
	}
	if store, err := handle(); err != nil || !store {
		return err
	}
	stored = EncodeStored(request.Digest, c.HTTP.Response.StatusCode(), c.HTTP.Response.Body())
	if request.Cipher != nil {
		stored = request.Cipher.Seal(nil, nil, stored, nil)
	}
	// The request has taken effect. Reporting a failure here would make the client repeat it.
	_ = catalog.SaveResponse(c.Context, request.Owner, request.Hash, stored)
	return nil
}

// A stored response has two bytes for its status, and then its body. From commands 10 on, digestMark and
// the digest of the request's body may precede them.
const (
	statusBytes = 2
	digestMark  = "\x00\x00" // which is no status
	DigestBytes = 16
)

// EncodeStored returns the form in which the response to an idempotent request is stored. digest may be nil.
func EncodeStored(digest *[DigestBytes]byte, status int, body []byte) (stored []byte) {
	if digest != nil {
		stored = append([]byte(digestMark), digest[:]...)
	}
	return append(binary.BigEndian.AppendUint16(stored, uint16(status)), body...)
}

// HashParts returns the hash that identifies a request by its parts.
func HashParts(parts ...[]byte) [sha256.Size]byte {
	b := make([]byte, 0, 512)
	for _, part := range parts {
		b = append(binary.AppendUvarint(b, uint64(len(part))), part...)
	}
	return sha256.Sum256(b)
}
