// Package skips encodes the list of endpoints that a message has skipped, for the message's command
// and for its row in the history.
//
// The list is a count followed by 20 bytes for each endpoint, so its size is bounded by the number of
// endpoints of an application. If any endpoint was skipped for a reason other than
// fanout.SkippedDisabled, a flag bit is set in the count, and each endpoint is followed by its
// reason.
package skips

import (
	"encoding/binary"
	"slices"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// withReasons is set in the count, which is far smaller.
const withReasons = 1 << 24

// Append appends a list.
func Append(dst []byte, list []fanout.Skip) []byte {
	count := uint64(len(list))
	if slices.ContainsFunc(list, func(s fanout.Skip) bool { return s.Reason != fanout.SkippedDisabled }) {
		count |= withReasons
	}
	dst = binary.AppendUvarint(dst, count)
	for i := range list {
		dst = append(dst, list[i].Endpoint[:]...)
		if count&withReasons != 0 {
			dst = append(dst, byte(list[i].Reason))
		}
	}
	return dst
}

// Read decodes a list.
func Read(r *wire.Reader) (list []fanout.Skip) {
	count := r.Int(2*withReasons - 1)
	list = slices.Grow(list, min(count&^withReasons, len(r.Rest())/len(fanout.ID{})))
	for n := count &^ withReasons; n > 0 && r.Err() == nil; n-- {
		skip := fanout.Skip{Reason: fanout.SkippedDisabled}
		copy(skip.Endpoint[:], r.Fixed(len(skip.Endpoint)))
		if count&withReasons != 0 {
			if skip.Reason = fanout.SkipReason(r.Byte()); skip.Reason.String() == "" {
				r.Fail()
			}
		}
		list = append(list, skip)
	}
	return list
}
