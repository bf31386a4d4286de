package delivery

import (
	"encoding/base32"
	"encoding/binary"
	"errors"
	"strings"
	"time"
)

// An ID identifies a delivery. The first 48 bits are the time of acceptance in Unix milliseconds,
// the next 16 are a counter, and the last 64 are random. So ids sort by time. The first half is
// unique within a process, unless its clock is set back.
//
// Its text form, the public queue_id, is "hr_" and 26 characters of lower-case Crockford base32.
//
// Lists and retention rely on the time order. The random half keeps clients from guessing ids.
type ID [16]byte

// ErrInvalidID means that a string is not a valid delivery id.
var ErrInvalidID = errors.New("invalid delivery id")

const (
	idPrefix = "hr_"
	idChars  = 26 // 5 bits each

	// alphabet is the ULID alphabet in lower case. It preserves byte order and has no letter that
	// looks like a digit.
	alphabet = "0123456789abcdefghjkmnpqrstvwxyz"
)

// crockford decodes the output of Append.
var crockford = base32.NewEncoding(alphabet).WithPadding(base32.NoPadding)

// MakeID builds an id from a [Sequence] number and random bits.
func MakeID(sequence, random uint64) ID {
	var id ID
	binary.BigEndian.PutUint64(id[:8], sequence)
	binary.BigEndian.PutUint64(id[8:], random)
	return id
}

// Sequence returns the smallest first half of an id in t's millisecond. Times before 1970 or after
// the year 10889 are clamped.
func Sequence(t time.Time) uint64 {
	ms := min(max(t.UnixMilli(), 0), 1<<48-1)
	return uint64(ms) << 16
}

// FirstID returns the smallest id of time t. All earlier ids sort before it.
func FirstID(t time.Time) ID { return MakeID(Sequence(t), 0) }

// Sequence returns the first half of the id.
func (id ID) Sequence() uint64 { return binary.BigEndian.Uint64(id[:8]) }

// UnixMilli returns the time of acceptance in Unix milliseconds.
func (id ID) UnixMilli() int64 { return int64(id.Sequence() >> 16) }

// Time returns the time of acceptance.
func (id ID) Time() time.Time { return time.UnixMilli(id.UnixMilli()).UTC() }

// IsZero reports whether id is the zero ID.
func (id ID) IsZero() bool { return id == ID{} }

// String returns the text form of the id.
func (id ID) String() string {
	var text [len(idPrefix) + idChars]byte
	return string(id.Append(text[:0]))
}

// Append appends the text form to dst.
func (id ID) Append(dst []byte) []byte {
	// Encoded by hand, because every response and attempt needs an id and encoding/base32
	// allocates.
	hi, lo := binary.BigEndian.Uint64(id[:8]), binary.BigEndian.Uint64(id[8:])
	var text [idChars]byte
	text[idChars-1] = alphabet[lo&7<<2] // the last three bits
	hi, lo = hi>>3, lo>>3|hi<<61
	for i := idChars - 2; i >= 0; i-- {
		text[i] = alphabet[lo&31]
		hi, lo = hi>>5, lo>>5|hi<<59
	}
	dst = append(dst, idPrefix...)
	return append(dst, text[:]...)
}

// ParseID parses the text form, or returns [ErrInvalidID]. It also takes the form of QStash's API,
// which has "msg_" in place of "hr_".
func ParseID(s string) (ID, error) {
	var id ID
	text, ok := strings.CutPrefix(s, idPrefix)
	if !ok {
		text, ok = strings.CutPrefix(s, "msg_")
	}
	if !ok || len(text) != idChars {
		return ID{}, ErrInvalidID
	}
	if n, err := crockford.Decode(id[:], []byte(text)); err != nil || n != len(id) {
		return ID{}, ErrInvalidID
	}
	// 26 characters hold 130 bits. Reject non-canonical forms, whose last two bits are not zero.
	if id.String()[len(idPrefix):] != text {
		return ID{}, ErrInvalidID
	}
	return id, nil
}
