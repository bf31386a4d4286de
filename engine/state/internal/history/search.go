package history

import (
	"bytes"
	"iter"
	"slices"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A search selects entries of one list in an index.
type search struct {
	window
	space   byte
	list    hash
	also    *hash // if not nil, the entries must be in this list too
	classes func(class byte) bool
	types   []typeHash // sorted; empty: all

	unindexed []delivery.ID // further hits
}

// search returns the search for a query's page. endpoint is zero for the application's messages.
func (q *Query) search(space byte, endpoint fanout.ID, classes func(byte) bool) search {
	var types []typeHash
	for _, name := range q.Filter.EventTypes {
		types = append(types, hashType(name))
	}
	slices.SortFunc(types, compareTypes)
	s := search{window: q.window(), space: space, list: hashOf(q.App, endpoint, q.Filter.Channel), classes: classes, types: types}
	if q.Filter.Tag != "" {
		if q.Filter.Channel != "" {
			s.also = new(s.list)
		}
		s.list = tagList(q.App, endpoint, q.Filter.Tag)
	}
	return s
}

func compareTypes(a, b typeHash) int { return bytes.Compare(a[:], b[:]) }

// series yields the prefixes of the selected series in a day.
func (s *search) series(c *cursor, day uint32) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if s.seriesOf(c, appendList(nil, s.space, c.view.account, day, s.list), yield) && len(s.types) > 0 {
			s.seriesOf(c, appendList(nil, s.space, c.view.account, day, s.list.byType()), yield)
		}
	}
}

// seriesOf yields the selected series under a list's prefix, and reports whether to continue. From
// any other series it seeks to the next one that could be selected.
func (s *search) seriesOf(c *cursor, list []byte, yield func([]byte) bool) bool {
	for from, end := list, keys.Successor(list); c.first(from, end); {
		prefix := bytes.Clone(c.key()[:seriesEnd])
		i, found := slices.BinarySearchFunc(s.types, typeHash(prefix[listEnd+1:]), compareTypes)
		switch hasClass := s.classes(prefix[listEnd]); {
		case hasClass && (found || len(s.types) == 0):
			from = keys.Successor(prefix)
			if !yield(prefix) {
				return false
			}
		case hasClass && i < len(s.types):
			from = append(prefix[:listEnd+1], s.types[i][:]...)
		default:
			from = keys.Successor(prefix[:listEnd+1])
		}
	}
	return true
}

// entries yields the selected keys of a series, in the direction of s.
func (s *search) entries(c *cursor, series []byte) iter.Seq[[]byte] {
	if s.also == nil {
		return c.scan(withID(series, s.lower), withID(series, s.upper), s.ascending)
	}
	list := *s.also
	if hash(series[dayEnd:]) != s.list {
		list = list.byType()
	}
	return c.intersect(series, slices.Concat(series[:dayEnd], list[:], series[listEnd:]), s.window)
}

// intersect yields a key for each id in w that follows both prefixes. It seeks in turn under each
// prefix, to the id that it has found under the other.
func (c *cursor) intersect(a, b []byte, w window) iter.Seq[[]byte] {
	move := c.last
	if w.ascending {
		move = c.first
	}
	return func(yield func([]byte) bool) {
		for candidate := endOfTime; !w.empty() && move(withID(a, w.lower), withID(a, w.upper)); a, b = b, a {
			if id := lastID(c.key()); id != candidate {
				candidate = id
				w.reach(id)
			} else {
				w.pass(id)
				if !yield(c.key()) {
					return
				}
			}
		}
	}
}

// A hit is an item that a search has found.
type hit struct {
	id       delivery.ID
	message  delivery.ID // only from the index of attempts
	endpoint fanout.ID   // only from the attempts of a message
}

// A ranking keeps the hits that come first in a direction.
type ranking struct {
	hits      []hit // sorted
	limit     int
	ascending bool
}

// offer reports whether h is among the first hits so far.
func (r *ranking) offer(h hit) bool {
	i, known := slices.BinarySearchFunc(r.hits, h, func(a, b hit) int {
		if r.ascending {
			return compareIDs(a.id, b.id)
		}
		return compareIDs(b.id, a.id)
	})
	if i < r.limit && !known {
		r.hits = slices.Insert(r.hits[:min(len(r.hits), r.limit-1)], i, h)
	}
	return i < r.limit
}

// hits yields the entries that s selects, in its direction. It finds them in rounds, of which the
// first has the expected number.
func (v *view) hits(s search, expected int) iter.Seq[hit] {
	const maxRound = 1024
	return func(yield func(hit) bool) {
		for limit := expected; !s.empty(); limit = min(2*limit, maxRound) {
			hits := v.firstHits(limit, &s)
			for _, h := range hits {
				s.pass(h.id)
				if !yield(h) {
					return
				}
			}
			if len(hits) < limit {
				return
			}
		}
	}
}

// firstHits merges the series of searches that have the same space and window. It reads them in
// turn, each only as long as its entries make the ranking. So one Pebble iterator serves any number
// of series.
func (v *view) firstHits(limit int, searches ...*search) []hit {
	w, c := searches[0].window, v.in(searches[0].space)
	best := ranking{limit: limit, ascending: w.ascending}
	for day := range c.days(dayOf(w.lower), dayOf(w.upper), w.ascending) {
		for _, s := range searches {
			s.rank(c, day, &best)
		}
		if len(best.hits) == limit {
			break
		}
	}
	for _, s := range searches {
		for _, id := range s.unindexed {
			if s.contains(id) {
				best.offer(hit{id: id})
			}
		}
	}
	return best.hits
}

// rank offers the entries of a day to a ranking.
func (s *search) rank(c *cursor, day uint32, best *ranking) {
	for prefix := range s.series(c, day) {
		for key := range s.entries(c, prefix) {
			h := hit{id: lastID(key)}
			if s.space == keys.SpaceAttemptIndex {
				h.message = c.idValue()
			}
			if !best.offer(h) {
				break
			}
		}
	}
}
