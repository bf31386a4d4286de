// Package skips encodes the endpoints that a message has skipped, for its command and its row.
//
// The list is a count, and then 20 bytes for each endpoint, so the endpoints of an application bound
// its size. It implies the reason fanout.SkippedDisabled. Another reason needs an encoding here, and
// the newest protocol version; all readers already take the reason from fanout.Skip.
package skips

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/wire"
)

// Append appends a list.
func Append(dst []byte, list []fanout.Skip) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for i := range list {
		dst = append(dst, list[i].Endpoint[:]...)
	}
	return dst
}

// Read decodes a list.
func Read(r *wire.Reader) (list []fanout.Skip) {
	for n := r.Int(len(r.Rest())); n > 0 && r.Err() == nil; n-- {
		skip := fanout.Skip{Reason: fanout.SkippedDisabled}
		copy(skip.Endpoint[:], r.Fixed(len(skip.Endpoint)))
		list = append(list, skip)
	}
	return list
}
