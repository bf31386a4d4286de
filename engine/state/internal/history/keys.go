package history

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// The lengths of ids, and of keys up to and including the named part.
const (
	idBytes       = len(delivery.ID{})
	endpointBytes = len(fanout.ID{})

	accountEnd  = 1 + 8
	messageEnd  = accountEnd + idBytes
	endpointEnd = messageEnd + endpointBytes
	keptEnd     = accountEnd + 2
	dayEnd      = accountEnd + 4
	listEnd     = dayEnd + len(hash{})
	seriesEnd   = listEnd + 1 + len(typeHash{})
)

// keyBytes is the length of the keys in each key space.
var keyBytes = [256]int{
	keys.SpaceMessage:       messageEnd,
	keys.SpacePayload:       keptEnd + idBytes,
	keys.SpaceAttempt:       endpointEnd + idBytes,
	keys.SpaceResponse:      endpointEnd + idBytes,
	keys.SpaceRequest:       keptEnd + idBytes + endpointBytes + idBytes,
	keys.SpaceHold:          endpointEnd + idBytes,
	keys.SpaceEventID:       listEnd,
	keys.SpaceOldEventID:    listEnd,
	keys.SpaceMessageIndex:  seriesEnd + idBytes,
	keys.SpaceAttemptIndex:  seriesEnd + idBytes,
	keys.SpaceProgressIndex: seriesEnd + idBytes,
	keys.SpaceCounter:       listEnd + 2,
	keys.SpaceHorizon:       accountEnd,
	keys.SpacePolled:        polledEnd + 8,
	keys.SpaceTail:          accountEnd + endpointBytes,
}

const (
	minuteMillis = 60_000

	// periodDays is the span of eventIds that expire together. A lookup reads each period.
	periodDays = 16
)

// endOfTime is above every real id.
var endOfTime = delivery.MakeID(1<<64-1, 0)

// A hash identifies a list or an eventId. It is cryptographic, because it separates the customers
// of an account, who choose a part of its input.
type hash [16]byte

// hashOf hashes a channel or an eventId with its owner. endpoint and name may be zero.
func hashOf(app, endpoint fanout.ID, name string) hash {
	var buf [128]byte
	sum := sha256.Sum256(append(append(append(buf[:0], app[:]...), endpoint[:]...), name...))
	return hash(sum[:])
}

// tagList returns the list of the items with a tag. It differs from the list of a channel of that name.
func tagList(app, endpoint fanout.ID, tag string) hash {
	h := hashOf(app, endpoint, tag).inGroupOf(tag)
	h[len(h)-1] ^= 2
	return h
}

// A group begins the hash of a tag or an eventId. It depends only on the name in lower case, so one
// seek finds the name in all applications. The other 96 bits still separate them.
type group [4]byte

func groupOf(name string) (g group) {
	var buf [256]byte
	lower := append(buf[:0], name...)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] = c - 'A' + 'a'
		}
	}
	binary.BigEndian.PutUint32(g[:], uint32(xxhash.Sum64(lower)))
	return g
}

func (h hash) inGroupOf(name string) hash {
	*(*group)(h[:]) = groupOf(name)
	return h
}

// byType returns the list that has the pooled items of h, each under its own event type.
func (h hash) byType() hash {
	h[len(h)-1] ^= 1
	return h
}

// ofCanceled returns the list whose counters have the canceled attempts of h.
func (h hash) ofCanceled() hash {
	h[len(h)-1] ^= 4
	return h
}

// A typeHash identifies an event type within a list. It is zero for the pooled items of all types.
type typeHash [8]byte

// A place is a list, and the type under which it has an item.
type place struct {
	list      hash
	eventType typeHash
}

func hashType(name string) typeHash {
	var buf [64]byte
	sum := sha256.Sum256(append(buf[:0], name...))
	return typeHash(sum[:])
}

// recentHashes remembers the last hashes that a Writer has needed. The entries of one message repeat
// them, and so do consecutive messages. The zero value is ready to use.
type recentHashes struct {
	eventType []byte
	ofType    typeHash

	app, endpoint fanout.ID
	ofList        hash
}

// typeHash is hashType.
func (r *recentHashes) typeHash(eventType string) typeHash {
	if r.ofType == (typeHash{}) || string(r.eventType) != eventType {
		r.eventType, r.ofType = append(r.eventType[:0], eventType...), hashType(eventType)
	}
	return r.ofType
}

// list is hashOf without a name.
func (r *recentHashes) list(app, endpoint fanout.ID) hash {
	if r.ofList == (hash{}) || r.app != app || r.endpoint != endpoint {
		r.app, r.endpoint, r.ofList = app, endpoint, hashOf(app, endpoint, "")
	}
	return r.ofList
}

// appendMessageKey appends the prefix of a message's keys in a space that sorts by message.
func appendMessageKey(dst []byte, space byte, a account.ID, message delivery.ID) []byte {
	return append(keys.AppendAccount(dst, space, a), message[:]...)
}

// endpointPrefix returns the prefix of a message's attempts or holds at an endpoint, or at all
// endpoints if that is zero.
func endpointPrefix(space byte, a account.ID, message delivery.ID, endpoint fanout.ID) []byte {
	key := appendMessageKey(make([]byte, 0, endpointEnd+idBytes), space, a, message)
	if endpoint.IsZero() {
		return key
	}
	return append(key, endpoint[:]...)
}

func appendDay(dst []byte, space byte, a account.ID, day uint32) []byte {
	return binary.BigEndian.AppendUint32(keys.AppendAccount(dst, space, a), day)
}

func appendList(dst []byte, space byte, a account.ID, day uint32, list hash) []byte {
	return append(appendDay(dst, space, a, day), list[:]...)
}

// appendCounterKey appends the key of the counter that covers a time in Unix milliseconds.
func appendCounterKey(dst []byte, a account.ID, list hash, at int64) []byte {
	return appendMinute(appendList(dst, keys.SpaceCounter, a, keys.DayOf(at), list), at)
}

func appendMinute(dst []byte, at int64) []byte {
	return binary.BigEndian.AppendUint16(dst, uint16(at%keys.DayMillis/minuteMillis))
}

// appendPlaces appends the places of an item in a list. The first is in that list itself.
func appendPlaces(dst []place, list hash, eventType typeHash, pooled bool) []place {
	if pooled {
		return append(dst, place{list: list}, place{list.byType(), eventType})
	}
	return append(dst, place{list, eventType})
}

// An entry is an item of an index, without its places.
type entry struct {
	space   byte
	account account.ID
	class   byte
	id      delivery.ID
}

func (e *entry) appendKey(dst []byte, at place) []byte {
	dst = append(appendList(dst, e.space, e.account, dayOf(e.id), at.list), e.class)
	return append(append(dst, at.eventType[:]...), e.id[:]...)
}

func dayOf(id delivery.ID) uint32 { return keys.DayOf(id.UnixMilli()) }

func firstID(unixMilli int64) delivery.ID { return delivery.FirstID(time.UnixMilli(unixMilli)) }

// nextID returns the smallest id above id.
func nextID(id delivery.ID) delivery.ID {
	for i := len(id) - 1; i >= 0; i-- {
		id[i]++
		if id[i] != 0 {
			break
		}
	}
	return id
}

func compareIDs(a, b delivery.ID) int { return slices.Compare(a[:], b[:]) }

// withID returns a new key that consists of prefix and id.
func withID(prefix []byte, id delivery.ID) []byte { return slices.Concat(prefix, id[:]) }

// lastID returns the id at the end of a key.
func lastID(key []byte) delivery.ID { return delivery.ID(key[len(key)-idBytes:]) }

// messageOf returns the message of a key in a space that sorts by message.
func messageOf(key []byte) delivery.ID { return delivery.ID(key[accountEnd:]) }

// inSpace returns a copy of key in another key space.
func inSpace(space byte, key []byte) []byte { return append([]byte{space}, key[1:]...) }
