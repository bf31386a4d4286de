// Package ksuid converts ids of 20 bytes to and from the text form that Svix uses.
package ksuid

import (
	"encoding/binary"
	"strings"
)

// Chars is the length of an id's text, without its prefix.
const Chars = 27

const base62 = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

// Append appends the text form of id: the prefix and 27 digits of base 62.
func Append(dst []byte, prefix string, id [20]byte) []byte {
	var text [Chars]byte
	// Each long division yields five digits, because every attempt formats an id.
	const digits, divisor = 5, 62 * 62 * 62 * 62 * 62
	for end := Chars; end > 0; end -= digits {
		rest := uint64(0)
		for at := 0; at < len(id); at += 4 {
			rest = rest<<32 | uint64(binary.BigEndian.Uint32(id[at:]))
			binary.BigEndian.PutUint32(id[at:], uint32(rest/divisor))
			rest %= divisor
		}
		for i := end - 1; i >= max(end-digits, 0); i-- {
			text[i], rest = base62[rest%62], rest/62
		}
	}
	return append(append(dst, prefix...), text[:]...)
}

// Parse parses the text form of an id with this prefix.
func Parse(prefix, text string) (id [20]byte, ok bool) {
	digits, ok := strings.CutPrefix(text, prefix)
	if !ok || len(digits) != Chars {
		return [20]byte{}, false
	}
	for i := range len(digits) {
		digit := strings.IndexByte(base62, digits[i])
		if digit < 0 {
			return [20]byte{}, false
		}
		carry := uint64(digit)
		for at := len(id) - 4; at >= 0; at -= 4 {
			carry += uint64(binary.BigEndian.Uint32(id[at:])) * 62
			binary.BigEndian.PutUint32(id[at:], uint32(carry))
			carry >>= 32
		}
		if carry != 0 {
			return [20]byte{}, false
		}
	}
	return id, true
}
