package history

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/skips"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A Message is a stored message without its payload.
type Message struct {
	Account   account.ID
	ID        delivery.ID
	App       fanout.ID
	EventID   string
	EventType string
	Channels  []string
	Tags      []string
	ExpiresAt int64 // of the payload, Unix milliseconds
	Raw       bool
	Sealed    bool // the payload is encrypted under the message's id
	Expunged  bool

	ReplayFrom  int64  // see command.Message
	Pooled      bool   // the same
	ContentType string // the same

	// Tracked means that Skipped is known. Only then can retention tell that the message has arrived
	// everywhere.
	Tracked bool
	Skipped []fanout.Skip

	Received bool // see command.Message
	Polled   []fanout.Placement
}

func (m *Message) hasTaggedFields() bool { return m.Received || len(m.Polled) > 0 }

// taggedFields names the fields that follow an empty content type, as one string.
func taggedFields(c *codec.Coder, m *Message) {
	c.String(&m.ContentType)
	if c.Optional(1, protocol.Release0_4, "inboxes", m.Received) {
		c.Bool(&m.Received)
	}
	if c.Optional(2, protocol.Release0_4, "polling endpoints", len(m.Polled) > 0) {
		for i := range codec.List(c, &m.Polled) {
			c.Fixed(m.Polled[i].Endpoint[:])
			c.Uvarint(&m.Polled[i].Offset)
			c.Bool(&m.Polled[i].Undecided)
		}
	}
}

// NeverReplayed is the ReplayFrom of a test event, and marks it as such.
const NeverReplayed = math.MaxInt64

// The flags of a message, which are used up. messageHasContentType with an empty content type, which
// earlier releases refuse, announces taggedFields.
const (
	messageRaw = 1 << iota
	messageSealed
	messageExpunged
	messageHasReplayFrom
	messageTracked
	messagePooled
	messageHasContentType
	messageHasTags
)

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

func (m *Message) append(dst []byte) []byte {
	dst = append(dst, flagIf(m.Raw, messageRaw)|flagIf(m.Sealed, messageSealed)|flagIf(m.Expunged, messageExpunged)|
		flagIf(m.ReplayFrom != 0, messageHasReplayFrom)|flagIf(m.Tracked, messageTracked)|flagIf(m.Pooled, messagePooled)|
		flagIf(m.ContentType != "" || m.hasTaggedFields(), messageHasContentType)|flagIf(len(m.Tags) > 0, messageHasTags))
	dst = append(dst, m.App[:]...)
	dst = binary.AppendVarint(dst, m.ExpiresAt-m.ID.UnixMilli())
	if m.ReplayFrom != 0 {
		dst = binary.AppendVarint(dst, m.ReplayFrom)
	}
	dst = wire.AppendString(wire.AppendString(dst, m.EventType), m.EventID)
	if m.hasTaggedFields() {
		c := codec.Encoder(make([]byte, 0, 128), nil)
		taggedFields(&c, m)
		dst = wire.AppendBytes(wire.AppendString(dst, ""), c.Encoded())
	} else if m.ContentType != "" {
		dst = wire.AppendString(dst, m.ContentType)
	}
	if m.Tracked {
		dst = skips.Append(dst, m.Skipped)
	}
	if len(m.Tags) > 0 {
		dst = wire.AppendStrings(dst, m.Tags)
	}
	for _, c := range m.Channels {
		dst = wire.AppendString(dst, c)
	}
	return dst
}

// decodeMessage decodes a message. Its strings alias value.
func decodeMessage(a account.ID, id delivery.ID, value []byte) (Message, error) {
	r := wire.NewReader(value)
	flags := r.Byte()
	m := Message{Account: a, ID: id, Pooled: flags&messagePooled != 0}
	m.Raw, m.Sealed, m.Expunged = flags&messageRaw != 0, flags&messageSealed != 0, flags&messageExpunged != 0
	copy(m.App[:], r.Fixed(len(m.App)))
	m.ExpiresAt = id.UnixMilli() + r.Varint()
	if flags&messageHasReplayFrom != 0 {
		m.ReplayFrom = r.Varint()
	}
	m.EventType, m.EventID = r.String(), r.String()
	if flags&messageHasContentType != 0 {
		if m.ContentType = r.String(); m.ContentType == "" {
			c := codec.Decoder(r.Bytes(), nil)
			taggedFields(&c, &m)
			if _, err := c.Finish(); err != nil || !m.hasTaggedFields() {
				r.Fail()
			}
		}
	}
	if m.Tracked = flags&messageTracked != 0; m.Tracked {
		m.Skipped = skips.Read(&r)
	}
	if flags&messageHasTags != 0 {
		m.Tags = r.Strings(nil)
	}
	for len(r.Rest()) > 0 {
		m.Channels = append(m.Channels, r.String())
	}
	return m, r.Err()
}

// A period is how long a payload is kept, as its key has it: a number of days, rounded up, and flags.
type period uint16

const (
	// trackedPeriod marks the payload of a tracked message, so that retention finds those payloads
	// without reading the others.
	trackedPeriod period = 1 << 15

	// hourlyPeriod marks a tracked period that counts hours instead. Release 0.2.0 knows only days.
	hourlyPeriod period = 1 << 14

	hourMillis = 60 * minuteMillis
)

func (m *Message) period() period {
	kept := m.ExpiresAt - m.ID.UnixMilli()
	days, hours := keys.DayOf(kept+keys.DayMillis-1), (kept+hourMillis-1)/hourMillis
	switch {
	case !m.Tracked:
		return period(min(days, math.MaxUint16))
	case hours > 0 && hours%24 != 0 && hours < int64(hourlyPeriod):
		return trackedPeriod | hourlyPeriod | period(hours)
	}
	return trackedPeriod | period(min(days, uint32(hourlyPeriod-1)))
}

// periodOf returns the period in the key of a payload, or in its prefix.
func periodOf(key []byte) period { return period(binary.BigEndian.Uint16(key[accountEnd:])) }

func (p period) millis() int64 {
	if flags := trackedPeriod | hourlyPeriod; p&flags == flags {
		return int64(p&^flags) * hourMillis
	}
	return int64(p&^trackedPeriod) * keys.DayMillis
}

func (m *Message) appendPayloadKey(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint16(keys.AppendAccount(dst, keys.SpacePayload, m.Account), uint16(m.period()))
	return append(dst, m.ID[:]...)
}

func (m *Message) appendEventIDKey(dst []byte) []byte {
	period, name := dayOf(m.ID)/periodDays, hashOf(m.App, fanout.ID{}, m.EventID)
	if !m.Tracked { // it is from before protocol.Release0_3
		return appendList(dst, keys.SpaceOldEventID, m.Account, period, name)
	}
	return appendList(dst, keys.SpaceEventID, m.Account, period, name.inGroupOf(m.EventID))
}

func (m *Message) payloadGone(now int64) bool { return m.Expunged || now >= m.ExpiresAt }

// View returns the message as the API shows it at time now, without its payload.
func (m *Message) View(now time.Time) fanout.Message {
	return fanout.Message{
		ID:        fanout.IDOf(m.ID),
		App:       m.App,
		EventID:   m.EventID,
		EventType: m.EventType,
		Channels:  m.Channels,
		Tags:      m.Tags,
		ExpiresAt: time.UnixMilli(m.ExpiresAt).UTC(),
		Raw:       m.Raw,
		Expired:   m.payloadGone(now.UnixMilli()),
		Test:      m.ReplayFrom == NeverReplayed,

		ContentType: m.ContentType,
	}
}
