package bench

import (
	"time"

	"github.com/harepost/harepost/internal/harness"
)

// A payload is a JSON object with a mark, padded with text to the requested size:
//
//	{"mark":"rrrrrrrrssssssssnnnnnnnnnnnnnnnn","text":"order 7gh3k2p0 paid …"}
//	         |       |       moment of sending, ns of the system's monotonic clock
//	         |       sequence number of the send
//	         run
//
// all three in lower-case hexadecimal of fixed width, so that nobody
// needs a JSON encoder or parser for them.
//
// The text is another one in every send, half words and half random: it
// compresses to about half, as payloads do. One of equal letters would vanish in
// a log that compresses, and make it look better than it is.
const (
	markPrefix = `{"mark":"`
	markMiddle = `","text":"`
	markSuffix = `"}`
	markBytes  = 8 + 8 + 16

	minPayloadBytes = len(markPrefix) + markBytes + len(markMiddle) + len(markSuffix)
)

// maxSends bounds the sequence numbers of one round.
const maxSends = harness.MaxSequence

// A mark identifies one send of one run and records when it was sent.
type mark struct {
	Run      uint32
	Sequence uint32
	SentAt   moment
}

// A moment is a reading of the system's monotonic clock. Unlike the monotonic reading in a
// time.Time, it is comparable between processes.
type moment int64

// now returns the current moment without a system call. It is called for every send.
func now() moment { return clock.moment + moment(time.Since(clock.read)) }

// clock pairs a time.Time with a Moment. Both use the same clock, so they do not drift apart.
var clock = func() (c struct {
	read   time.Time
	moment moment
}) {
	before := systemClock()
	c.read = time.Now()
	c.moment = before/2 + systemClock()/2
	return c
}()

func (m moment) sub(earlier moment) time.Duration { return time.Duration(m - earlier) }

// appendPayload appends a payload of size bytes, which must be at least MinPayloadBytes. Its text
// depends only on the sequence number, so every system gets the same payloads.
func appendPayload(b []byte, size int, m mark) []byte {
	b = append(b, markPrefix...)
	b = appendMark(b, m)
	b = append(b, markMiddle...)
	b = harness.AppendText(b, int(m.Sequence), size-minPayloadBytes)
	return append(b, markSuffix...)
}

func appendMark(b []byte, m mark) []byte {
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

// readMark returns the mark of a payload, and whether it has one.
func readMark(payload []byte) (mark, bool) {
	if len(payload) < len(markPrefix)+markBytes || string(payload[:len(markPrefix)]) != markPrefix {
		return mark{}, false
	}
	b := payload[len(markPrefix):]
	run, ok1 := readHex(b[:8])
	sequence, ok2 := readHex(b[8:16])
	sent, ok3 := readHex(b[16:32])
	return mark{uint32(run), uint32(sequence), moment(sent)}, ok1 && ok2 && ok3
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
