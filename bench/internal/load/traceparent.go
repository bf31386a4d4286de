package load

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"

	"github.com/harepost/harepost/bench/internal/mark"
)

// sampledEvery is how many sends have one sampled traceparent.
const sampledEvery = 100

// appendTracedHead appends a request's head with a traceparent after its first line, as an
// instrumented HTTP client adds one.
func appendTracedHead(b, head []byte, m mark.Mark) []byte {
	line := bytes.IndexByte(head, '\n') + 1
	var ids [24]byte
	for i, n := 0, uint64(m.Run)<<32|uint64(m.Sequence); i < len(ids); i += 8 {
		n = scramble(n + 1)
		binary.BigEndian.PutUint64(ids[i:], n)
	}
	b = hex.AppendEncode(append(append(b, head[:line]...), "Traceparent: 00-"...), ids[:16])
	b = hex.AppendEncode(append(b, '-'), ids[16:])
	flags := "-00\r\n"
	if m.Sequence%sampledEvery == 0 {
		flags = "-01\r\n"
	}
	return append(append(b, flags...), head[line:]...)
}
