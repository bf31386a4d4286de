package keys

import (
	"encoding/binary"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
)

const (
	// LaneBytes is the length of the key that AppendLane appends.
	LaneBytes = 1 + 8 + 8
	// OrderBytes is the length of the key that AppendOrder appends.
	OrderBytes = 1 + 8 + 16

	queueBytes = LaneBytes + 8 + 16 + 4
)

// AppendLane appends the key of a lane's setting or backlog, or the prefix of its disk queue.
func AppendLane(dst []byte, space byte, a account.ID, destination uint64) []byte {
	return binary.BigEndian.AppendUint64(AppendAccount(dst, space, a), destination)
}

// ParseLane returns the lane at the start of key, which must have at least LaneBytes.
func ParseLane(key []byte) (a account.ID, destination uint64) {
	return account.ID(binary.BigEndian.Uint64(key[1:])), binary.BigEndian.Uint64(key[9:])
}

// AppendPosition appends the part of a queue key that follows the lane.
func AppendPosition(dst []byte, due int64, id delivery.ID, attempt uint32) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(max(due, 0)))
	dst = append(dst, id[:]...)
	return binary.BigEndian.AppendUint32(dst, attempt)
}

// ParsePosition returns the position in a whole queue key, or false if the key is malformed.
func ParsePosition(key []byte) (due int64, id delivery.ID, attempt uint32, ok bool) {
	if len(key) != queueBytes || key[0] != SpaceQueue {
		return 0, id, 0, false
	}
	due = int64(binary.BigEndian.Uint64(key[17:]))
	copy(id[:], key[25:])
	return due, id, binary.BigEndian.Uint32(key[41:]), true
}

// AppendOrder appends the key of an order's head or held mark, or the prefix of its turns.
func AppendOrder(dst []byte, space byte, a account.ID, hash delivery.OrderHash) []byte {
	return append(AppendAccount(dst, space, a), hash[:]...)
}

// ParseOrder parses the output of AppendOrder.
func ParseOrder(key []byte) (a account.ID, hash delivery.OrderHash, err error) {
	if len(key) != OrderBytes {
		return 0, hash, fmt.Errorf("key %x: malformed", key)
	}
	copy(hash[:], key[9:])
	return account.ID(binary.BigEndian.Uint64(key[1:])), hash, nil
}

// AppendTurn appends the key of a delivery that waits in an order.
func AppendTurn(dst []byte, a account.ID, hash delivery.OrderHash, number uint64) []byte {
	return binary.BigEndian.AppendUint64(AppendOrder(dst, SpaceTurn, a, hash), number)
}

// AppendNamedQueue appends the key of a named queue's row.
func AppendNamedQueue(dst []byte, a account.ID, name string) []byte {
	return append(AppendAccount(dst, SpaceNamedQueue, a), name...)
}
