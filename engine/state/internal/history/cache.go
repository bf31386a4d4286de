package history

import (
	"slices"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

// A Cache keeps the messages that have skipped at least minCachedSkips endpoints, since the others are
// cheap to decode. It begins anew at maxCachedSkips, which are 200 messages of the largest application, or 42 MB.
const minCachedSkips, maxCachedSkips = 16, 2_000_000

// A Cache lets the queries for the endpoints of an application share their messages. A message's row
// names each endpoint that has skipped it, so decoding it for each endpoint has a quadratic cost.
//
// A Cache misses later changes, so it suits one short pass. Its zero value is empty. It is not safe for concurrent use.
type Cache struct {
	messages map[delivery.ID]Message
	skips    int
}

// Caching returns a Reader whose pages share their messages through c. The caller must not change those.
func (r Reader) Caching(c *Cache) Reader {
	r.cache = c
	return r
}

// SkipReason returns why a message has skipped an endpoint, or 0. The message must be from a Reader with this Cache.
func (c *Cache) SkipReason(m *Message, endpoint fanout.ID) fanout.SkipReason {
	i, found := slices.BinarySearchFunc(m.Skipped, endpoint, func(s fanout.Skip, id fanout.ID) int { return s.Endpoint.Compare(id) })
	if !found {
		return 0
	}
	return m.Skipped[i].Reason
}

// get returns a cached message. c may be nil.
func (c *Cache) get(id delivery.ID) (m Message, ok bool) {
	if c != nil {
		m, ok = c.messages[id]
	}
	return m, ok
}

// add sorts a message's skipped endpoints for SkipReason, and may keep the message. c may be nil.
func (c *Cache) add(m *Message) {
	if c == nil {
		return
	}
	slices.SortFunc(m.Skipped, func(a, b fanout.Skip) int { return a.Endpoint.Compare(b.Endpoint) })
	if len(m.Skipped) < minCachedSkips {
		return
	}
	if c.messages == nil || c.skips > maxCachedSkips {
		*c = Cache{messages: make(map[delivery.ID]Message)}
	}
	c.messages[m.ID] = *m
	c.skips += len(m.Skipped)
}
