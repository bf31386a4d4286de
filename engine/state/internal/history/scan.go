package history

import (
	"cmp"
	"slices"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// The bounds of one scan. A message costs a few seeks. Only messages with many endpoints reach the
// bound on keys, most of which are then steps.
const (
	maxScannedMessages = 1000
	maxScannedKeys     = 50_000
)

// A Scan examines the messages that a Query selects, in the direction of its page.
type Scan struct {
	*Query

	// Outcome and Endpoints let the scan pass over messages that cannot be failed or pending.
	// Endpoints must be nil, or all that the application has or had. Each costs seeks in every day.
	Outcome   fanout.Outcome
	Endpoints []fanout.ID

	// InMemory returns the in-memory deliveries of the application's messages that pick selects.
	InMemory func(pick func(message delivery.ID) bool) []Waiting

	// Visit examines a message. If it returns false, the scan ends before that message.
	Visit func(m *Message, summarize func() Summary) bool
}

// Scan visits messages until it reaches one of its bounds. done means that none are left.
func (r Reader) Scan(s *Scan) (scanned fanout.Scanned, done bool, err error) {
	r.moves = cmp.Or(r.moves, new(int))
	searches, maxMoves := s.searches(), *r.moves+maxScannedKeys
	for n := s.Cursor.Limit + 1; ; n = min(2*n, maxScannedMessages-scanned.Messages+1) {
		var hits []hit
		if err := r.read(s.Account, func(v *view) { hits = v.firstHits(n, searches...) }); err != nil {
			return scanned, false, err
		}
		// A delivery is in memory before its message is in Pebble, and in Pebble before it leaves
		// memory. So these three reads miss none, in this order.
		inMemory, stopped := s.inMemory(hits), false
		err := r.read(s.Account, func(v *view) {
			for _, h := range hits {
				stopped = scanned.Messages == maxScannedMessages || scanned.Messages > 0 && *r.moves > maxMoves
				if stopped = stopped || !s.visit(v, h.id, inMemory[h.id]); stopped {
					return
				}
				scanned = fanout.Scanned{Messages: scanned.Messages + 1, Last: fanout.IDOf(h.id), Until: h.id.Time()}
				searches[0].pass(h.id)
			}
		})
		if err != nil || stopped {
			return scanned, false, err
		}
		if len(hits) < n {
			scanned.Until = searches[0].end(s.Now)
			return scanned, true, nil
		}
		for _, other := range searches[1:] {
			other.window = searches[0].window
		}
	}
}

// searches returns the searches that together find every message that the scan may select.
func (s *Scan) searches() (searches []*search) {
	if len(s.Endpoints) == 0 || s.Outcome != fanout.OutcomeFailed && s.Outcome != fanout.OutcomePending {
		searches = append(searches, new(s.search(keys.SpaceMessageIndex, fanout.ID{}, anyClass)))
	} else {
		classes := func(c byte) bool { return class(c) == failed }
		if s.Outcome == fanout.OutcomePending {
			classes = func(c byte) bool { return class(c) <= sending }
		}
		for _, endpoint := range s.Endpoints {
			searches = append(searches, new(s.search(keys.SpaceProgressIndex, endpoint, classes)))
		}
		if s.Outcome == fanout.OutcomePending {
			searches[0].unindexed = s.inMemoryMessages()
		}
	}
	for _, one := range searches {
		one.also = nil // an intersection has no bound, so visit tests the channel
	}
	return searches
}

// inMemoryMessages returns the messages with in-memory deliveries. They are in the direction of
// the scan, because a ranking takes them fastest that way.
func (s *Scan) inMemoryMessages() (ids []delivery.ID) {
	s.InMemory(func(message delivery.ID) bool {
		ids = append(ids, message)
		return false
	})
	ids = slices.Compact(ids)
	if !s.Ascending() {
		slices.Reverse(ids)
	}
	return ids
}

// inMemory returns the in-memory deliveries of the messages found.
func (s *Scan) inMemory(hits []hit) map[delivery.ID][]Waiting {
	byMessage := make(map[delivery.ID][]Waiting, len(hits))
	for _, h := range hits {
		byMessage[h.id] = nil
	}
	for _, w := range s.InMemory(func(message delivery.ID) bool { _, found := byMessage[message]; return found }) {
		byMessage[w.Message] = append(byMessage[w.Message], w)
	}
	return byMessage
}

func (s *Scan) visit(v *view, id delivery.ID, inMemory []Waiting) bool {
	m, ok := v.message(id)
	return !ok || !selects(&s.Filter, m.EventType, m.Channels, m.Tags) ||
		s.Visit(&m, func() Summary { return v.summarize(&m, inMemory) })
}
