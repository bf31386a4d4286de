package fanout

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/internal/ksuid"
)

// An ID identifies an organization, application, endpoint, message, attempt or task.
//
// It has the layout of Svix's ids, so imported ids stay valid: 4 bytes of seconds since idEpoch,
// 1 byte of milliseconds divided by four, and 15 further bytes. Ids sort by time, as bytes and as
// text.
type ID [20]byte

// A Prefix begins the text form of an id and names its kind.
type Prefix string

// The prefixes of ids.
const (
	OrgPrefix      Prefix = "org_"
	AppPrefix      Prefix = "app_"
	EndpointPrefix Prefix = "ep_"
	MessagePrefix  Prefix = "msg_"
	AttemptPrefix  Prefix = "atmpt_"
	TaskPrefix     Prefix = "qtask_"
)

const idEpoch = 1_400_000_000 // Unix seconds

// IDOf converts an id from the engine's generator. It preserves the order and the millisecond.
func IDOf(d delivery.ID) ID {
	var id ID
	ms := d.UnixMilli()
	binary.BigEndian.PutUint32(id[:], uint32(ms/1000-idEpoch))
	id[4], id[5] = byte(ms%1000/4), byte(ms%4)
	copy(id[6:], d[6:])
	return id
}

// Short reverses IDOf. If IDOf cannot return id, exact is false and d is an id of the same time.
func (id ID) Short() (d delivery.ID, exact bool) {
	d = delivery.FirstID(id.Time())
	copy(d[6:], id[6:])
	return d, IDOf(d) == id
}

// Time returns when the id was created. For an imported id it may be off by up to 3 ms.
func (id ID) Time() time.Time {
	seconds := binary.BigEndian.Uint32(id[:]) + idEpoch // wraps, which covers 1970 to 2106
	return time.UnixMilli(int64(seconds)*1000 + int64(id[4])*4 + int64(min(id[5], 3))).UTC()
}

// IsZero reports whether id is the zero ID.
func (id ID) IsZero() bool { return id == ID{} }

// Compare returns -1, 0 or 1 if id sorts before, with or after other.
func (id ID) Compare(other ID) int { return bytes.Compare(id[:], other[:]) }

// Format returns the text form of id.
func (p Prefix) Format(id ID) string {
	var buf [len(AttemptPrefix) + ksuid.Chars]byte
	return string(p.Append(buf[:0], id))
}

// Append appends the text form of id: the prefix and 27 digits of base 62.
func (p Prefix) Append(dst []byte, id ID) []byte { return ksuid.Append(dst, string(p), id) }

// Parse parses the text form of an id with this prefix.
func (p Prefix) Parse(text string) (id ID, ok bool) { return ksuid.Parse(string(p), text) }

// AttemptID returns the id of a delivery's attempt. Such ids sort by the time at which the attempt
// ended. Within a millisecond, they follow the order of recent deliveries and of their attempts.
func AttemptID(d delivery.ID, at *delivery.Attempt) ID {
	const mix = 0x9e3779b97f4a7c15
	age := min(max(at.CreatedAt.UnixMilli()-d.UnixMilli(), 0), 0xffff)
	hash := (d.Sequence()*mix ^ binary.BigEndian.Uint64(d[8:])) * mix >> 17
	return IDOf(delivery.MakeID(
		delivery.Sequence(at.CreatedAt)|uint64(0xffff-age),
		d.Sequence()<<48|(hash+uint64(at.Number)),
	))
}
