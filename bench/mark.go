package bench

import "github.com/harepost/harepost/internal/harness"

// A payload is a JSON object with a mark, padded with text to the requested size:
//
//	{"mark":"rrrrrrrrssssssssnnnnnnnnnnnnnnnn","text":"order 7gh3k2p0 paid …"}
//	         |       |       moment of sending, ns of the system's monotonic clock
//	         |       sequence number of the send
//	         run
//
// All three are fixed-width lower-case hexadecimal, so reading and writing them needs no JSON code.
//
// The text differs between sends and compresses to about half, like real payloads. Constant text
// would flatter a log that compresses.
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
