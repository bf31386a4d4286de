package seal

import (
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"hash"
	"strings"
	"sync"
)

// A Box encrypts and decrypts with the data key of one account. It is safe for concurrent use.
type Box struct {
	macs sync.Pool // of hash.Hash: HMACs with the data key
	text cipher.AEAD
	hash []byte
}

// The fields of a delivery. Their numbers are part of the format.
const (
	Headers         byte = 1
	Body            byte = 2
	Response        byte = 3 // the body of a response
	ResponseHeaders byte = 4
	Record          byte = 5 // the confidential part of a record, whose hashed key serves as the id
	CallbackHeaders byte = 6
	// 7 is a compressed body, which only the engine reads and writes.
)

// Overhead is the number of bytes that sealing adds.
const Overhead = boxOverhead

// The HKDF labels of derived keys.
const (
	forDelivery = "harepost delivery "
	forText     = "harepost text"
	forHash     = "harepost hash"
)

func newBox(data []byte) (_ *Box, err error) {
	b := new(Box)
	b.macs.New = func() any { return hmac.New(sha256.New, data) }
	b.hash = b.derive(forHash)
	b.text, err = newAEAD(b.derive(forText))
	return b, err
}

// derive is HKDF-Expand with SHA-256 for a key of one block. Unlike crypto/hkdf, it reuses the keyed
// HMAC, which saves a tenth of a search in encrypted payloads.
func (b *Box) derive(purpose string) []byte {
	mac := b.macs.Get().(hash.Hash)
	defer b.macs.Put(mac)
	mac.Reset()
	buf := append(append(make([]byte, 0, 2*keyBytes), purpose...), 1)
	mac.Write(buf)
	return mac.Sum(buf[:0])
}

// A Delivery seals and opens the fields of one delivery.
type Delivery struct{ aead cipher.AEAD }

// Delivery derives the key of a delivery, which takes a microsecond or two.
func (b *Box) Delivery(id [16]byte) (Delivery, error) {
	aead, err := newAEAD(b.derive(forDelivery + string(id[:])))
	return Delivery{aead}, err
}

// Seal encrypts a field. It returns nil for empty input.
func (d Delivery) Seal(field byte, plain []byte) []byte {
	if len(plain) == 0 {
		return nil
	}
	return d.aead.Seal(make([]byte, 0, len(plain)+Overhead), nil, plain, []byte{field})
}

// Open decrypts the output of Seal, or returns an error that wraps ErrOpen.
func (d Delivery) Open(field byte, sealed []byte) ([]byte, error) {
	if len(sealed) == 0 {
		return nil, nil
	}
	plain, err := d.aead.Open(nil, nil, sealed, []byte{field})
	if err != nil {
		return nil, fmt.Errorf("seal: field %d: %w", field, ErrOpen)
	}
	return plain, nil
}

// Hash returns a keyed hash of h. Without the data key, an attacker cannot use the result to
// confirm a guessed payload.
func (b *Box) Hash(h [16]byte) (keyed [16]byte) {
	m := hmac.New(sha256.New, b.hash)
	m.Write(h[:])
	copy(keyed[:], m.Sum(nil))
	return keyed
}

// textPrefix marks sealed texts. It is unambiguous, because the plaintexts are signing secrets and
// begin with "whsec_".
const textPrefix = "sealed:"

// SealText encrypts a short string and returns it in printable form.
func (b *Box) SealText(plain string) string {
	return textPrefix + base64.RawStdEncoding.EncodeToString(b.text.Seal(nil, nil, []byte(plain), nil))
}

// IsSealedText reports whether SealText made s.
func IsSealedText(s string) bool { return strings.HasPrefix(s, textPrefix) }

// OpenText decrypts the output of SealText, or returns an error that wraps ErrOpen.
func (b *Box) OpenText(s string) (string, error) {
	sealed, err := base64.RawStdEncoding.DecodeString(strings.TrimPrefix(s, textPrefix))
	if err == nil {
		var plain []byte
		if plain, err = b.text.Open(nil, nil, sealed, nil); err == nil {
			return string(plain), nil
		}
	}
	return "", fmt.Errorf("seal: text: %w", ErrOpen)
}
