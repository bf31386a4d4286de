package delivery

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A MessagePart links a delivery to the message that it carries to one endpoint. Such a delivery
// stores no body, because the payload is stored once with the message.
type MessagePart struct {
	ID            ID // the message; zero for the delivery of a send
	App, Endpoint [20]byte
	Manual        bool // a resend of release 0.2.0, which is a delivery of its own

	// Copied from the message, so that an attempt need not read it.
	EventType string
	Channels  []string
	Tags      []string
	Pooled    bool // see command.Message
	Test      bool // a test event or an example; it needs protocol.Release0_3

	// Undecided means that the endpoint's filter must be finished before the first attempt. It needs
	// protocol.Release0_4.
	Undecided bool

	ContentType string // see command.Message
}

// The flags of a MessagePart.
const (
	messageManual = 1 << iota
	messagePooled
	messageHasContentType
	messageHasTags
	messageTest
	messageUndecided
	messageFlagsEnd
)

// OfMessage reports whether the delivery carries a message.
func (r *Record) OfMessage() bool { return !r.Message.ID.IsZero() }

// HasParts reports whether an encoded record may have optional parts, without decoding it.
func HasParts(record []byte) bool {
	return len(record) > 0 && record[0]&^versionFlags >= extendedVersion
}

// HasParams reports whether an encoded record has any of the tagged fields of Params.
func HasParams(record []byte) bool {
	return len(record) > 0 && record[0]&^versionFlags >= paramsVersion
}

// ForEndpoint returns the id of the delivery that the message with this id creates for an endpoint.
// Deriving it lets a resend find that delivery without an index.
func (id ID) ForEndpoint(endpoint [20]byte) ID {
	return MakeID(id.Sequence(), binary.BigEndian.Uint64(id[8:])^xxhash.Sum64(endpoint[:]))
}

func appendMessagePart(dst []byte, m *MessagePart) []byte {
	dst = append(append(append(dst, m.ID[:]...), m.App[:]...), m.Endpoint[:]...)
	flags := byte(0)
	if m.Manual {
		flags |= messageManual
	}
	if m.Pooled {
		flags |= messagePooled
	}
	if m.ContentType != "" {
		flags |= messageHasContentType
	}
	if len(m.Tags) > 0 {
		flags |= messageHasTags
	}
	if m.Test {
		flags |= messageTest
	}
	if m.Undecided {
		flags |= messageUndecided
	}
	dst = wire.AppendString(append(dst, flags), m.EventType)
	if len(m.Tags) > 0 {
		dst = wire.AppendStrings(dst, m.Tags)
	}
	dst = wire.AppendStrings(dst, m.Channels)
	if m.ContentType != "" {
		dst = wire.AppendString(dst, m.ContentType)
	}
	return dst
}

func readMessagePart(r *wire.Reader, m *MessagePart) {
	copy(m.ID[:], r.Fixed(len(m.ID)))
	copy(m.App[:], r.Fixed(len(m.App)))
	copy(m.Endpoint[:], r.Fixed(len(m.Endpoint)))
	flags := r.Byte()
	m.Manual, m.Pooled, m.Test = flags&messageManual != 0, flags&messagePooled != 0, flags&messageTest != 0
	m.Undecided, m.EventType = flags&messageUndecided != 0, r.String()
	if flags&messageHasTags != 0 {
		m.Tags = r.Strings(m.Tags)
	}
	m.Channels = r.Strings(m.Channels)
	if flags&messageHasContentType != 0 {
		if m.ContentType = r.String(); m.ContentType == "" {
			r.Fail()
		}
	}
	if m.ID.IsZero() || flags >= messageFlagsEnd {
		r.Fail()
	}
}
