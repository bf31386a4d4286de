package load

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/harepost/harepost/bench/internal/mark"
)

// The uses of a send's UUIDs.
const (
	forKey = iota
	forEventID
)

// appendUUID appends a UUID of version 4, as clients make them for idempotency keys and event ids.
// It depends only on its use and on the run and sequence number of the send. Consecutive keys would
// flatter a store that sorts them.
func appendUUID(b []byte, m mark.Mark, use uint64) []byte {
	high := scramble(scramble(uint64(m.Run)<<32|uint64(m.Sequence)) + use)
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], high)
	binary.BigEndian.PutUint64(id[8:], scramble(high))
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	b = hex.AppendEncode(b, id[:4])
	for _, part := range [...][]byte{id[4:6], id[6:8], id[8:10], id[10:]} {
		b = hex.AppendEncode(append(b, '-'), part)
	}
	return b
}
