package schedules

import "container/heap"

// An agenda orders keys by a time, and those with the same time by when that was set. The zero
// value is empty.
type agenda[K comparable] struct {
	order slots[K]
	byKey map[K]*slot[K]
	sets  uint64
}

type slot[K comparable] struct {
	key   K
	at    int64  // Unix milliseconds
	set   uint64 // the value of agenda.sets
	index int    // in agenda.order
}

// set adds a key, or moves it.
func (g *agenda[K]) set(key K, at int64) {
	g.sets++
	if s := g.byKey[key]; s != nil {
		s.at, s.set = at, g.sets
		heap.Fix(&g.order, s.index)
		return
	}
	if g.byKey == nil {
		g.byKey = make(map[K]*slot[K])
	}
	g.byKey[key] = &slot[K]{key: key, at: at, set: g.sets}
	heap.Push(&g.order, g.byKey[key])
}

// lower is set, unless the key has that time or an earlier one.
func (g *agenda[K]) lower(key K, at int64) {
	if s := g.byKey[key]; s == nil || at < s.at {
		g.set(key, at)
	}
}

func (g *agenda[K]) remove(key K) {
	if s := g.byKey[key]; s != nil {
		heap.Remove(&g.order, s.index)
		delete(g.byKey, key)
	}
}

// first returns the earliest key, or nil. g may be nil.
func (g *agenda[K]) first() *slot[K] {
	if g == nil || len(g.order) == 0 {
		return nil
	}
	return g.order[0]
}

// slots implements heap.Interface.
type slots[K comparable] []*slot[K]

func (h slots[K]) Len() int { return len(h) }

func (h slots[K]) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].set < h[j].set
}

func (h slots[K]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *slots[K]) Push(v any) {
	s := v.(*slot[K])
	s.index, *h = len(*h), append(*h, s)
}

func (h *slots[K]) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return s
}
