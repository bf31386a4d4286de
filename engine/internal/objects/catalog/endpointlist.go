package catalog

import (
	"slices"
	"sort"

	"github.com/cespare/xxhash/v2"

	"github.com/harepost/harepost/engine/fanout"
)

// An EndpointList is an immutable list of endpoints, ascending by id. It is divided into chunks, so
// that a changed list shares all but one with the original.
type EndpointList struct {
	chunks [][]listed // none is empty
	count  int

	storedBytes int // of the records, and of their compiled filters
	memoryBytes int // an estimate
}

// chunkEndpoints is about the square root of the most endpoints that an application can have.
const chunkEndpoints = 128

// A listed is an endpoint in a list.
type listed struct {
	*fanout.Endpoint
	uidHash     uint32 // lets a search by uid skip the endpoint without touching its memory
	storedBytes int32
}

func newListed(ep *fanout.Endpoint, storedBytes int) listed {
	return listed{ep, hashUID(ep.UID), int32(storedBytes + ep.Filter.MemoryBytes())}
}

func hashUID(uid string) uint32 { return uint32(xxhash.Sum64String(uid)) }

// Len returns the number of endpoints.
func (l *EndpointList) Len() int { return l.count }

// All yields the endpoints in order.
func (l *EndpointList) All(yield func(*fanout.Endpoint) bool) {
	for _, chunk := range l.chunks {
		for _, ep := range chunk {
			if !yield(ep.Endpoint) {
				return
			}
		}
	}
}

// search returns the chunk and the position in it that an id has or would have.
func (l *EndpointList) search(id fanout.ID) (c, i int, found bool) {
	if l.count == 0 {
		return 0, 0, false
	}
	c = sort.Search(len(l.chunks)-1, func(c int) bool { return id.Compare(l.chunks[c+1][0].ID) < 0 })
	i, found = sort.Find(len(l.chunks[c]), func(i int) int { return id.Compare(l.chunks[c][i].ID) })
	return c, i, found
}

// byID returns an endpoint, or nil.
func (l *EndpointList) byID(id fanout.ID) *fanout.Endpoint {
	if c, i, found := l.search(id); found {
		return l.chunks[c][i].Endpoint
	}
	return nil
}

// byUID returns an endpoint, or nil.
func (l *EndpointList) byUID(uid string) *fanout.Endpoint {
	hash := hashUID(uid)
	for _, chunk := range l.chunks {
		for _, ep := range chunk {
			if ep.uidHash == hash && ep.UID == uid {
				return ep.Endpoint
			}
		}
	}
	return nil
}

// push appends an endpoint in place, while the list is being loaded.
func (l *EndpointList) push(ep listed) {
	if l.count%chunkEndpoints == 0 {
		l.chunks = append(l.chunks, make([]listed, 0, 4))
	}
	last := &l.chunks[len(l.chunks)-1]
	*last = append(*last, ep)
	l.account(ep, 1)
}

// with returns a list in which the replacement, one endpoint or none, has the place of an id.
func (l EndpointList) with(id fanout.ID, replacement ...listed) EndpointList {
	c, i, found := l.search(id)
	var before, after []listed
	var later [][]listed
	if l.count > 0 {
		before, after, later = l.chunks[c][:i], l.chunks[c][i:], l.chunks[c+1:]
	}
	if found {
		l.account(after[0], -1)
		after = after[1:]
	}
	for _, ep := range replacement {
		l.account(ep, 1)
	}
	var parts [][]listed
	if chunk := slices.Concat(before, replacement, after); len(chunk) > chunkEndpoints {
		// The halves do not share an array, which would keep replaced endpoints in memory.
		parts = [][]listed{slices.Clone(chunk[:len(chunk)/2]), slices.Clone(chunk[len(chunk)/2:])}
	} else if len(chunk) > 0 {
		parts = [][]listed{chunk}
	}
	l.chunks = slices.Concat(l.chunks[:c], parts, later)
	return l
}

// account adds an endpoint to the totals, or with a sign of -1 subtracts it.
func (l *EndpointList) account(ep listed, sign int) {
	stored := int(ep.storedBytes)
	l.count += sign
	l.storedBytes += sign * stored
	l.memoryBytes += sign * (endpointBytes + 2*stored + itemBytes*(len(ep.Metadata)+len(ep.Headers)+len(ep.EventTypes)))
}
