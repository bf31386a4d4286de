// Package locator formats and parses tokens that consist of the ids of an object, followed by a secret.
//
// Such a token needs no index: the server reads the object by its ids, and compares the token's secret
// with the object's stored secrets. A token has only lower-case letters and digits, so it passes
// unchanged through any form or URL.
package locator

import (
	"crypto/rand"
	"encoding/base32"
	"encoding/binary"
	"strings"
)

var encoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// NewSecret returns a secret of 128 bits or more.
func NewSecret() string { return strings.ToLower(rand.Text()) }

// Format returns the token of an object, which an account and some ids name.
func Format(account uint64, secret string, ids ...[20]byte) string {
	name := binary.BigEndian.AppendUint64(nil, account)
	for i := range ids {
		name = append(name, ids[i][:]...)
	}
	return encoding.EncodeToString(name) + secret
}

// Parse reverses Format for up to two ids. The secret aliases the token.
func Parse(token []byte, ids ...*[20]byte) (account uint64, secret []byte, ok bool) {
	var name [8 + 2*20]byte
	size := 8 + 20*len(ids)
	chars := encoding.EncodedLen(size)
	if len(token) <= chars {
		return 0, nil, false
	}
	if n, err := encoding.Decode(name[:], token[:chars]); err != nil || n != size {
		return 0, nil, false
	}
	for i, id := range ids {
		copy(id[:], name[8+20*i:])
	}
	return binary.BigEndian.Uint64(name[:]), token[chars:], true
}
