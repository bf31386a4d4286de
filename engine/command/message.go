package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/skips"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A Message stores a message and creates one delivery for each chosen endpoint. Payload:
//
//	flags        byte: 1 idempotent, 2 raw, 4 sealed, 8 has replay from, 16 tracked, 32 pooled,
//	             64 has content type, 128 has tags
//	idempotency  16 bytes, if idempotent
//	account      8 bytes
//	id           16 bytes
//	application  20 bytes
//	expires      zigzag milliseconds
//	replay from  zigzag milliseconds, if flagged
//	event id, event type: strings
//	content type string, if flagged
//	channels     count, then each
//	tags         if flagged: count, then each
//	skipped      if tracked: see package skips
//	records      count, then each as a string; see package delivery
//	payload      string
//
// The flags are used up. Further fields follow the payload as tagged ones, which older decoders refuse;
// see taggedMessageFields.
type Message struct {
	Idempotent bool
	Hash       [16]byte
	Account    account.ID
	ID         delivery.ID
	App        [20]byte
	ExpiresAt  int64 // when the payload expires, Unix milliseconds
	EventID    string
	EventType  string
	Channels   []string
	Records    [][]byte
	Raw        bool // the payload is arbitrary text rather than JSON
	Sealed     bool // the payload is encrypted with the key of ID
	Payload    []byte

	// ReplayFrom is when an endpoint without a delivery starts to miss the message, in Unix
	// milliseconds; 0 for immediately. It needs protocol.Release0_3.
	ReplayFrom int64

	// Tracked means that Skipped is known. It needs protocol.Release0_3.
	Tracked bool
	Skipped []fanout.Skip

	// Pooled has the history index the message together with other event types, because its
	// application has many. Its deliveries have the same flag. It needs protocol.Release0_3.
	Pooled bool

	// ContentType is the payload's, or empty for application/json. Its deliveries have a copy. It
	// needs protocol.Release0_3.
	ContentType string

	Tags []string // its deliveries have them too; they need protocol.Release0_3

	Received bool // an inbox has received it, so its event id is a key for duplicates

	// Polled has its polling endpoints, without offsets. Lineage is then the data's, as a number.
	Polled  []fanout.Placement
	Lineage uint64
}

func taggedMessageFields(c *codec.Coder, m *Message) {
	if c.Optional(1, protocol.Release0_4, "inboxes", m.Received) {
		c.Bool(&m.Received)
	}
	if c.Optional(2, protocol.Release0_4, "polling endpoints", len(m.Polled) > 0) {
		c.Uint64(&m.Lineage)
		for i := range codec.List(c, &m.Polled) {
			c.Fixed(m.Polled[i].Endpoint[:])
			c.Bool(&m.Polled[i].Undecided)
		}
	}
}

const (
	messageIdempotent = 1 << iota
	messageRaw
	messageSealed
	messageHasReplayFrom
	messageTracked
	messagePooled
	messageHasContentType
	messageHasTags
)

// AppendMessage appends the command.
func AppendMessage(dst []byte, m *Message) []byte {
	flags := byte(0)
	if m.Idempotent {
		flags |= messageIdempotent
	}
	if m.Raw {
		flags |= messageRaw
	}
	if m.Sealed {
		flags |= messageSealed
	}
	if m.ReplayFrom != 0 {
		flags |= messageHasReplayFrom
	}
	if m.Tracked {
		flags |= messageTracked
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
	dst = append(head(dst, KindMessage), flags)
	if m.Idempotent {
		dst = append(dst, m.Hash[:]...)
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(m.Account))
	dst = append(append(dst, m.ID[:]...), m.App[:]...)
	dst = binary.AppendVarint(dst, m.ExpiresAt)
	if m.ReplayFrom != 0 {
		dst = binary.AppendVarint(dst, m.ReplayFrom)
	}
	dst = wire.AppendString(dst, m.EventID)
	dst = wire.AppendString(dst, m.EventType)
	if m.ContentType != "" {
		dst = wire.AppendString(dst, m.ContentType)
	}
	dst = wire.AppendStrings(dst, m.Channels)
	if len(m.Tags) > 0 {
		dst = wire.AppendStrings(dst, m.Tags)
	}
	if m.Tracked {
		dst = skips.Append(dst, m.Skipped)
	}
	c := codec.Encoder(wire.AppendBytes(appendList(dst, m.Records), m.Payload), nil)
	taggedMessageFields(&c, m)
	return c.Encoded()
}

// ReadMessage decodes the payload. Strings and bytes alias it.
func ReadMessage(r *wire.Reader) (m Message, err error) {
	flags := r.Byte()
	m.Raw, m.Sealed, m.Pooled = flags&messageRaw != 0, flags&messageSealed != 0, flags&messagePooled != 0
	if m.Idempotent = flags&messageIdempotent != 0; m.Idempotent {
		copy(m.Hash[:], r.Fixed(len(m.Hash)))
	}
	m.Account = account.ID(r.Uint64())
	copy(m.ID[:], r.Fixed(len(m.ID)))
	copy(m.App[:], r.Fixed(len(m.App)))
	m.ExpiresAt = r.Varint()
	if flags&messageHasReplayFrom != 0 {
		if m.ReplayFrom = r.Varint(); m.ReplayFrom == 0 {
			r.Fail()
		}
	}
	m.EventID, m.EventType = r.String(), r.String()
	if flags&messageHasContentType != 0 {
		if m.ContentType = r.String(); m.ContentType == "" {
			r.Fail()
		}
	}
	m.Channels = r.Strings(nil)
	if flags&messageHasTags != 0 {
		m.Tags = r.Strings(nil)
	}
	if m.Tracked = flags&messageTracked != 0; m.Tracked {
		m.Skipped = skips.Read(r)
	}
	m.Records = readList(r)
	m.Payload = r.Bytes()
	if len(r.Rest()) > 0 && r.Err() == nil {
		c := codec.Decoder(r.Fixed(len(r.Rest())), nil)
		taggedMessageFields(&c, &m)
		if _, err := c.Finish(); err != nil || !m.Received && len(m.Polled) == 0 {
			r.Fail()
		}
	}
	return m, finish(r)
}

// A Resend creates further deliveries of stored messages. For each, it cancels the message's
// original delivery to that endpoint, if that is pending.
type Resend struct {
	Account account.ID
	At      int64    // Unix milliseconds
	Records [][]byte // see package delivery
}

func resendFields(c *codec.Coder, v *Resend) {
	codec.ID(c, &v.Account)
	c.Int64(&v.At)
	resentRecords(c, &v.Records)
}

// ReadResend decodes the payload. Records alias it.
func ReadResend(r *wire.Reader) (Resend, error) { return decode(r, resendFields) }

// ReadMessageAttempt decodes the payload of KindMessageAttempt. Strings and bytes alias it.
func ReadMessageAttempt(r *wire.Reader) (Attempt, error) {
	url, response := r.String(), r.Bytes()
	if url == "" {
		r.Fail()
	}
	a, err := ReadAttempt(r)
	a.URL, a.Response = url, response
	return a, err
}

func appendList(dst []byte, items [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(items)))
	for _, item := range items {
		dst = wire.AppendBytes(dst, item)
	}
	return dst
}

func readList(r *wire.Reader) [][]byte {
	items := make([][]byte, r.Int(len(r.Rest())))
	for i := range items {
		items[i] = r.Bytes()
	}
	return items
}
