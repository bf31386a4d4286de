package record

import (
	"encoding/binary"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

// A Kind is the first byte of a record's key.
type Kind byte

// The kinds; see the package comment.
const (
	App             Kind = 'a'
	OperationalApp  Kind = 'h'
	AppUID          Kind = 'u'
	Revocation      Kind = 'v'
	ErasedApp       Kind = 'x'
	Endpoint        Kind = 'e'
	EndpointApp     Kind = 'p'
	Rate            Kind = 'l'
	DeletedEndpoint Kind = 'd'
	EventType       Kind = 't'
	Response        Kind = 'i'
	AccountOrg      Kind = 'o'
	OrgAccount      Kind = 'g'
	TokenSecret     Kind = 's'
)

const idBytes = len(fanout.ID{})

// Key returns the key, or the prefix of keys, that consists of k and ids.
func (k Kind) Key(ids ...fanout.ID) []byte {
	key := append(make([]byte, 0, 2+2*idBytes), byte(k))
	for i := range ids {
		key = append(key, ids[i][:]...)
	}
	return key
}

// Named returns the key that consists of k and a name.
func (k Kind) Named(name string) []byte {
	return append(append(make([]byte, 0, 64), byte(k)), name...) // usually stays on the stack
}

// Range returns the bounds of the keys that begin with k and ids. upper is exclusive.
func (k Kind) Range(ids ...fanout.ID) (lower, upper []byte) {
	upper = k.Key(ids...)
	for upper[len(upper)-1] == 0xff {
		upper = upper[:len(upper)-1]
	}
	upper[len(upper)-1]++
	return k.Key(ids...), upper
}

// AppOf returns the application in the key of an application or endpoint.
func AppOf(key []byte) (app fanout.ID, ok bool) {
	if len(key) <= idBytes || Kind(key[0]) != App && Kind(key[0]) != Endpoint {
		return app, false
	}
	return fanout.ID(key[1:]), true
}

// RateKey returns the key of an endpoint's rate. The endpoint's id is the flow key of its lane.
func RateKey(endpoint fanout.ID) []byte {
	return binary.BigEndian.AppendUint64(Rate.Key(), delivery.FlowDestination(fanout.EndpointPrefix.Format(endpoint)))
}

// DestinationOf returns the lane in the key of a rate.
func DestinationOf(key []byte) (destination uint64, ok bool) {
	if len(key) != 1+8 || Kind(key[0]) != Rate {
		return 0, false
	}
	return binary.BigEndian.Uint64(key[1:]), true
}

// ResponseWindow is how long a stored response is valid, and the time span of one bucket.
const ResponseWindow = 12 * time.Hour

// ResponseKey returns the key of a response that was stored at the given time.
func ResponseKey(at time.Time, hash [16]byte) []byte {
	bucket := uint32(max(at.UnixMilli(), 0) / ResponseWindow.Milliseconds())
	return append(binary.BigEndian.AppendUint32(Response.Key(), bucket), hash[:]...)
}
