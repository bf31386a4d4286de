// Package skips encodes the endpoints that a message has skipped, for its command and its row.
//
// The list is a count, and then 20 bytes of endpoint and one byte of reason for each. Its length is
// bounded by the endpoints of an application. A new reason needs the newest protocol version.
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
		dst = append(append(dst, list[i].Endpoint[:]...), byte(list[i].Reason))
	}
	return dst
}

// Read decodes a list.
func Read(r *wire.Reader) (list []fanout.Skip) {
	for n := r.Int(len(r.Rest())); n > 0 && r.Err() == nil; n-- {
		var skip fanout.Skip
		copy(skip.Endpoint[:], r.Fixed(len(skip.Endpoint)))
		if skip.Reason = fanout.SkipReason(r.Byte()); skip.Reason.String() == "" {
			r.Fail()
		}
		list = append(list, skip)
	}
	return list
}
