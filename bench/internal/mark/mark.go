// Package mark writes and reads benchmark payloads, each of which identifies its send.
package mark

import (
	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/clock"
)

// A payload is a JSON object with a mark, padded with text to the requested size:
//
//	{"mark":"rrrrrrrrssssssssnnnnnnnnnnnnnnnn","text":"order_id: ord_7gh3k2p0, …"}
//	         |       |       moment of sending, ns of the system's monotonic clock
//	         |       sequence number of the send
//	         run
//
// All three are fixed-width lower-case hexadecimal, so reading and writing them needs no JSON code.
const (
	markPrefix = `{"mark":"`
	markMiddle = `","text":"`
	markSuffix = `"}`
	markBytes  = 8 + 8 + 16

	MinPayloadBytes = len(markPrefix) + markBytes + len(markMiddle) + len(markSuffix)
)

// Header has the mark of a request whose payload must not change, because it was signed in advance.
// That payload's own mark has the run 0.
const Header = "X-Github-Hook-Id"

// MaxSends bounds the sequence numbers of one round.
const MaxSends = harness.MaxSequence

// A Mark identifies one send of one run and records when it was sent.
type Mark struct {
	Run      uint32
	Sequence uint32
	SentAt   clock.Moment
}

// AppendPayload appends a payload of size bytes, which must be at least MinPayloadBytes. Its text
// depends only on the sequence number, so every system gets the same payloads.
func AppendPayload(b []byte, size int, m Mark) []byte {
	b = append(b, markPrefix...)
	b = Append(b, m)
	b = append(b, markMiddle...)
	b = appendOrders(b, m.Sequence, size-MinPayloadBytes)
	return append(b, markSuffix...)
}

// Append appends m in hexadecimal.
func Append(b []byte, m Mark) []byte {
	var hex [markBytes]byte
	putHex(hex[:8], uint64(m.Run))
	putHex(hex[8:16], uint64(m.Sequence))
	putHex(hex[16:], uint64(m.SentAt))
	return append(b, hex[:]...)
}

func putHex(b []byte, v uint64) {
	const digits = "0123456789abcdef"
	for i := len(b) - 1; i >= 0; i-- {
		b[i] = digits[v&15]
		v >>= 4
	}
}

// Read returns the mark of a payload, and whether it has one.
func Read(payload []byte) (Mark, bool) {
	if len(payload) < len(markPrefix) || string(payload[:len(markPrefix)]) != markPrefix {
		return Mark{}, false
	}
	return Parse(payload[len(markPrefix):])
}

// Parse returns the mark that Append has written at the start of b, and whether there is one.
func Parse(b []byte) (Mark, bool) {
	if len(b) < markBytes {
		return Mark{}, false
	}
	run, ok1 := readHex(b[:8])
	sequence, ok2 := readHex(b[8:16])
	sent, ok3 := readHex(b[16:32])
	return Mark{uint32(run), uint32(sequence), clock.Moment(sent)}, ok1 && ok2 && ok3
}

func readHex(b []byte) (uint64, bool) {
	var v uint64
	for _, c := range b {
		switch {
		case '0' <= c && c <= '9':
			v = v<<4 | uint64(c-'0')
		case 'a' <= c && c <= 'f':
			v = v<<4 | uint64(c-'a'+10)
		default:
			return 0, false
		}
	}
	return v, true
}
