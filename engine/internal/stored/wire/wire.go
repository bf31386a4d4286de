// Package wire implements the encoding of the engine's records and commands: unsigned and zigzag
// varints, fixed-size big-endian numbers, single bytes, and strings with a uvarint length prefix.
//
// Encoding uses append-style functions. A [Reader] keeps its first error and then returns zero
// values, so a decoder can read all fields and check the error once. A Reader never panics on bad
// input and never allocates: its results alias the input.
package wire

import (
	"encoding/binary"
	"errors"
	"unsafe"
)

// ErrMalformed means that the input is truncated or holds a value out of range.
var ErrMalformed = errors.New("wire: malformed bytes")

// AppendBytes appends b with its length.
func AppendBytes(dst, b []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return append(dst, b...)
}

// AppendString appends s with its length.
func AppendString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// AppendBool appends 1 for true and 0 for false.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// A Reader decodes consecutive fields from a byte slice. Create it with [NewReader].
type Reader struct {
	b   []byte
	err error
}

// NewReader returns a reader of b. Its results alias b.
func NewReader(b []byte) Reader { return Reader{b: b} }

// Err returns the first error, or nil.
func (r *Reader) Err() error { return r.err }

// Rest returns the unread bytes.
func (r *Reader) Rest() []byte { return r.b }

// Fail makes the reader fail, for a decoder that finds a value out of range.
func (r *Reader) Fail() {
	if r.err == nil {
		r.err, r.b = ErrMalformed, nil
	}
}

// Uvarint reads an unsigned varint. One that is padded with zeros is malformed: no encoder writes it.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 || n > 1 && r.b[n-1] == 0 {
		r.Fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}

// Int reads an unsigned varint that must not exceed limit.
func (r *Reader) Int(limit int) int {
	v := r.Uvarint()
	if v > uint64(limit) {
		r.Fail()
		return 0
	}
	return int(v)
}

// Varint reads a zigzag varint.
func (r *Reader) Varint() int64 {
	v := r.Uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

// Uint64 reads eight bytes, big-endian.
func (r *Reader) Uint64() uint64 {
	b := r.Fixed(8)
	if b == nil {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// Uint32 reads four bytes, big-endian.
func (r *Reader) Uint32() uint32 {
	b := r.Fixed(4)
	if b == nil {
		return 0
	}
	return binary.BigEndian.Uint32(b)
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	b := r.Fixed(1)
	if b == nil {
		return 0
	}
	return b[0]
}

// Bool reads one byte that must be 0 or 1.
func (r *Reader) Bool() bool {
	v := r.Byte()
	if v > 1 {
		r.Fail()
	}
	return v == 1
}

// Fixed reads n bytes. It fails and returns nil if fewer remain.
func (r *Reader) Fixed(n int) []byte {
	if len(r.b) < n {
		r.Fail()
		return nil
	}
	v := r.b[:n:n]
	r.b = r.b[n:]
	return v
}

// Bytes reads a length-prefixed byte string. It returns nil for an empty string.
func (r *Reader) Bytes() []byte {
	n := r.Uvarint()
	if n > uint64(len(r.b)) {
		r.Fail()
		return nil
	}
	if n == 0 {
		return nil
	}
	return r.Fixed(int(n))
}

// String reads a byte string as a string. It aliases the input, which must
// therefore never change: the engine's records and commands are immutable
// once encoded.
func (r *Reader) String() string {
	b := r.Bytes()
	if len(b) == 0 {
		return ""
	}
	return unsafe.String(&b[0], len(b))
}

// AppendStrings appends the length of a list, and each of its strings.
func AppendStrings(dst []byte, list []string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, s := range list {
		dst = AppendString(dst, s)
	}
	return dst
}

// Strings reads the output of AppendStrings, and appends it to dst. The strings alias the input.
func (r *Reader) Strings(dst []string) []string {
	for n := r.Int(len(r.Rest())); n > 0 && r.Err() == nil; n-- {
		dst = append(dst, r.String())
	}
	return dst
}
