// Package session implements the console's sign-in: its cookie, the defence against forged
// requests, and the limit on failed attempts.
//
// The server stores nothing for a session. The cookie contains a ticket, which is the API key or admin
// token in encrypted form. The encryption key is derived from the hash of that API key or token, which
// the server already has. Therefore:
//
//   - every node can decrypt a ticket, even after a restart;
//   - a ticket is useless once its key is revoked, because the hash is gone;
//   - the holder of a ticket cannot read the key or change the expiry without the hash;
//   - the holder of the hash, from a backup for example, cannot make a ticket without the key.
//
// Signing in writes nothing, so it works on a full disk. The drawback is that an individual session
// cannot be revoked.
package session

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"time"
)

// Lifetime is how long a session lasts after the sign-in.
const Lifetime = 12 * time.Hour

// A KeyRef identifies the API key of a ticket. The zero value stands for the admin token.
type KeyRef struct{ Account, Key uint64 }

// A Hash is the SHA-256 hash of an API key or the admin token.
type Hash = [sha256.Size]byte

// headerBytes is the size of a ticket's readable part: the KeyRef and the expiry in Unix seconds.
const headerBytes = 24

var encoding = base64.RawURLEncoding.Strict()

// Seal returns a ticket for key that expires Lifetime after now.
func Seal(ref KeyRef, key []byte, now time.Time) string {
	header := binary.BigEndian.AppendUint64(nil, ref.Account)
	header = binary.BigEndian.AppendUint64(header, ref.Key)
	header = binary.BigEndian.AppendUint64(header, uint64(now.Add(Lifetime).Unix()))
	sealed := newCipher(sha256.Sum256(key), header).Seal(nil, nil, key, nil)
	return encoding.EncodeToString(append(header, sealed...))
}

// Open returns the key in a ticket, or nil if the ticket is invalid or has expired. hashOf returns
// the hash of a key that has not been revoked.
func Open(ticket []byte, now time.Time, hashOf func(KeyRef) (Hash, bool)) []byte {
	raw, err := encoding.AppendDecode(nil, ticket)
	if err != nil || len(raw) < headerBytes || now.Unix() >= int64(binary.BigEndian.Uint64(raw[16:])) {
		return nil
	}
	hash, ok := hashOf(KeyRef{binary.BigEndian.Uint64(raw), binary.BigEndian.Uint64(raw[8:])})
	if !ok {
		return nil
	}
	key, err := newCipher(hash, raw[:headerBytes]).Open(nil, nil, raw[headerBytes:], nil)
	if err != nil || sha256.Sum256(key) != hash {
		return nil
	}
	return key
}

// newCipher returns a ticket's cipher. Its key depends on the header, which authenticates that too.
func newCipher(hash Hash, header []byte) cipher.AEAD {
	mac := hmac.New(sha256.New, hash[:])
	mac.Write([]byte("harepost session 1"))
	mac.Write(header)
	block, _ := aes.NewCipher(mac.Sum(nil))        // fails only for a wrong key size
	aead, _ := cipher.NewGCMWithRandomNonce(block) // fails only for a cipher other than AES
	return aead
}
