package history

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/wire"
)

// A Message is a stored message without its payload.
type Message struct {
	Account   account.ID
	ID        delivery.ID
	App       fanout.ID
	EventID   string
	EventType string
	Channels  []string
	ExpiresAt int64 // of the payload, Unix milliseconds
	Raw       bool
	Sealed    bool // the payload is encrypted under the message's id
	Expunged  bool

	ReplayFrom  int64  // see command.Message
	Pooled      bool   // the same
	ContentType string // the same

	// Tracked means that Missed is known: the endpoints that subscribed to the message, but were
	// disabled. Only then can retention tell that the message has arrived everywhere.
	Tracked bool
	Missed  [][endpointBytes]byte
}

// The flags of a message.
const (
	messageRaw = 1 << iota
	messageSealed
	messageExpunged
	messageHasReplayFrom
	messageTracked
	messagePooled
	messageHasContentType
	messageFlagsEnd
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
		flagIf(m.ContentType != "", messageHasContentType))
	dst = append(dst, m.App[:]...)
	dst = binary.AppendVarint(dst, m.ExpiresAt-m.ID.UnixMilli())
	if m.ReplayFrom != 0 {
		dst = binary.AppendVarint(dst, m.ReplayFrom)
	}
	dst = wire.AppendString(wire.AppendString(dst, m.EventType), m.EventID)
	if m.ContentType != "" {
		dst = wire.AppendString(dst, m.ContentType)
	}
	if m.Tracked {
		dst = binary.AppendUvarint(dst, uint64(len(m.Missed)))
		for i := range m.Missed {
			dst = append(dst, m.Missed[i][:]...)
		}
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
	if flags >= messageFlagsEnd {
		r.Fail()
	}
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
			r.Fail()
		}
	}
	if m.Tracked = flags&messageTracked != 0; m.Tracked {
		for n := r.Int(len(r.Rest())); n > 0 && r.Err() == nil; n-- {
			var endpoint [endpointBytes]byte
			copy(endpoint[:], r.Fixed(endpointBytes))
			m.Missed = append(m.Missed, endpoint)
		}
	}
	for len(r.Rest()) > 0 {
		m.Channels = append(m.Channels, r.String())
	}
	return m, r.Err()
}

// trackedDays is set in the days of a tracked message's payload, so that retention finds those
// payloads without reading the others.
const trackedDays = 1 << 15

func (m *Message) appendPayloadKey(dst []byte) []byte {
	days := min(keys.DayOf(m.ExpiresAt-m.ID.UnixMilli()+keys.DayMillis-1), math.MaxUint16)
	if m.Tracked {
		days = trackedDays | min(days, trackedDays-1)
	}
	dst = binary.BigEndian.AppendUint16(keys.AppendAccount(dst, keys.SpacePayload, m.Account), uint16(days))
	return append(dst, m.ID[:]...)
}

func (m *Message) appendEventIDKey(dst []byte) []byte {
	return appendList(dst, keys.SpaceEventID, m.Account, dayOf(m.ID)/periodDays, hashOf(m.App, fanout.ID{}, m.EventID))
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
		ExpiresAt: time.UnixMilli(m.ExpiresAt).UTC(),
		Raw:       m.Raw,
		Expired:   m.payloadGone(now.UnixMilli()),

		ContentType: m.ContentType,
	}
}
