package history

import (
	"bytes"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A class is the status of a message at an endpoint, as the index of that endpoint has it.
type class int

// The classes. Their numbers are part of the format.
const (
	absent      class = iota - 1 // not in the index
	unattempted                  // its delivery waits in Pebble for the first attempt
	sending                      // its delivery waits for a further attempt
	failed                       // its delivery has ended, and no attempt has succeeded
	succeeded
	canceled // by a person or the transformation, and no attempt has succeeded
)

var statusOfClass = [...]fanout.Status{
	unattempted: fanout.Pending, sending: fanout.Sending, failed: fanout.Fail, succeeded: fanout.Success,
	canceled: fanout.Canceled,
}

// progressClasses returns a test for the classes that f selects.
func progressClasses(f *fanout.Filter) func(c byte) bool {
	return func(c byte) bool {
		return f.Status == nil || int(c) < len(statusOfClass) && statusOfClass[c] == *f.Status
	}
}

// move sets the class of a delivery's message. was is its present class, if the delivery is regular.
//
// Without Delivery.Mirrored, several deliveries share the class, which then only rises.
func (w *Writer) move(b *pebble.Batch, d *Delivery, was, next class) (err error) {
	w.setPlaces(d.App, d.Endpoint, d.Channels, d.Tags, d.EventType, d.Pooled)
	e := entry{keys.SpaceProgressIndex, d.Account, 0, d.Message}
	if d.Manual || d.Irregular {
		if was, err = w.findClass(d); err != nil {
			return err
		}
	}
	if next == was || next < was && !d.Mirrored {
		return nil
	}
	e.class = byte(was)
	if was != absent {
		for _, at := range w.places {
			w.key = e.appendKey(w.key[:0], at)
			if err := b.Delete(w.key, nil); err != nil {
				return err
			}
		}
	}
	w.progress[destination{d.Account, d.Message, w.places[0].list}] = next
	e.class = byte(next)
	if next != absent {
		return w.index(b, &e, nil)
	}
	return nil
}

// findClass returns the class of a delivery's message, as of this point of the batch.
func (w *Writer) findClass(d *Delivery) (class, error) {
	list := hashOf(d.App, d.Endpoint, "")
	if c, ok := w.progress[destination{d.Account, d.Message, list}]; ok {
		return c, nil
	}
	e := entry{keys.SpaceProgressIndex, d.Account, 0, d.Message}
	at := appendPlaces(make([]place, 0, 2), list, hashType(d.EventType), d.Pooled)[0]
	for _, c := range [...]class{succeeded, failed, sending, unattempted, canceled} {
		e.class = byte(c)
		w.key = e.appendKey(w.key[:0], at)
		if found, err := w.db.Has(w.key); found || err != nil {
			return c, err
		}
	}
	return absent, nil
}

// Progress is the status of a message at an endpoint.
type Progress struct {
	Message  Message
	Endpoint fanout.ID
	Status   fanout.Status
	Skipped  fanout.SkipReason // see fanout.Progress

	// For a pending delivery.
	Delivery delivery.ID
	Next     time.Time // when its next attempt is due
}

// A Waiting is an in-memory delivery of a message. It has no attempt, hold or index entry.
type Waiting struct {
	Message   delivery.ID
	Endpoint  fanout.ID
	EventType string
	Channels  []string
	Tags      []string
	Due       int64 // Unix milliseconds
}

// progress returns false if the message has no delivery at the endpoint. It reads the data that
// the index is made from, so it also knows the messages that have left the lists.
//
// inMemory must have been collected before the view was opened. A delivery that has left memory
// since is then in the view.
func (v *view) progress(m *Message, endpoint fanout.ID, inMemory []Waiting) (Progress, bool) {
	p := Progress{Message: *m, Endpoint: endpoint, Status: fanout.Pending}
	prefix := endpointPrefix(keys.SpaceAttempt, v.account, m.ID, endpoint)
	outcome := v.outcome(prefix)
	attempted := outcome != fanout.Pending
	var due int64
	if holds := v.in(keys.SpaceHold); holds.find(inSpace(keys.SpaceHold, prefix)) {
		p.Delivery, due = lastID(holds.key()), holds.due()
		if attempted {
			p.Status = fanout.Sending
		}
	} else if attempted {
		p.Status = outcome
		return p, true
	} else if i := slices.IndexFunc(inMemory, func(w Waiting) bool { return w.Message == m.ID && w.Endpoint == endpoint }); i >= 0 {
		p.Delivery, due = m.ID.ForEndpoint(endpoint), inMemory[i].Due
	} else {
		return Progress{}, false
	}
	switch {
	case !v.reader.IsEnded(v.account, endpoint):
		p.Next = dueTime(m, due)
	case outcome == fanout.Success:
		p.Status, p.Delivery = outcome, delivery.ID{}
	default:
		p.Status, p.Delivery = fanout.Canceled, delivery.ID{}
	}
	return p, true
}

// outcome returns Success if an attempt under a prefix has succeeded, or else the status that the last leaves,
// or Pending if there is none.
func (v *view) outcome(prefix []byte) fanout.Status {
	c, last := v.in(keys.SpaceAttempt), fanout.Pending
	for range c.scan(prefix, keys.Successor(prefix), false) {
		if at := c.attempt(); at.Status == fanout.Success {
			return at.Status
		} else if last == fanout.Pending {
			last = at.leaves()
		}
	}
	return last
}

// Arrived reports whether an attempt of a message at an endpoint has succeeded.
func (r Reader) Arrived(a account.ID, message delivery.ID, endpoint fanout.ID) (arrived bool, err error) {
	err = r.read(a, func(v *view) {
		arrived = v.outcome(endpointPrefix(keys.SpaceAttempt, a, message, endpoint)) == fanout.Success
	})
	return arrived, err
}

// MessagesOfEndpoint returns a page of the messages that have a delivery at an endpoint.
// Pass the endpoint's in-memory deliveries to With first.
func (r Reader) MessagesOfEndpoint(q *Query, endpoint fanout.ID) (fanout.Page[Progress], error) {
	f := &q.Filter
	s := q.search(keys.SpaceProgressIndex, endpoint, progressClasses(f))
	byMessage := make(map[delivery.ID][]Waiting)
	if s.classes(byte(unattempted)) {
		for i, w := range r.inMemory {
			if selects(f, w.EventType, w.Channels, w.Tags) && s.contains(w.Message) {
				s.unindexed, byMessage[w.Message] = append(s.unindexed, w.Message), r.inMemory[i:i+1]
			}
		}
	}
	return searchPage(r, q, s, func(v *view, h hit) (Progress, bool) {
		m, ok := v.message(h.id)
		if !ok {
			return Progress{}, false
		}
		waiting := byMessage[h.id]
		p, ok := v.progress(&m, endpoint, waiting)
		return p, ok && (waiting == nil || f.Status == nil || *f.Status == p.Status)
	})
}

// selects reports whether a message passes the filter's event types, channel and tag.
func selects(f *fanout.Filter, eventType string, channels, tags []string) bool {
	return (len(f.EventTypes) == 0 || slices.Contains(f.EventTypes, eventType)) &&
		(f.Channel == "" || slices.Contains(channels, f.Channel)) && (f.Tag == "" || slices.Contains(tags, f.Tag))
}

// Destinations returns a page of the endpoints at which a message has a delivery, ordered by id.
// Pass the message's in-memory deliveries to With first.
// Those in m.Skipped are in the list too.
func (r Reader) Destinations(m *Message, at fanout.Cursor[fanout.ID]) (page fanout.Page[Progress], err error) {
	err = r.read(m.Account, func(v *view) {
		descending := at.Back != at.Descending
		var endpoints []fanout.ID
		for _, w := range r.inMemory {
			endpoints = append(endpoints, w.Endpoint)
		}
		skipped := make(map[fanout.ID]fanout.SkipReason)
		for _, skip := range v.skips(m) {
			endpoints, skipped[skip.Endpoint] = append(endpoints, skip.Endpoint), skip.Reason
		}
		for _, space := range [...]byte{keys.SpaceAttempt, keys.SpaceHold} {
			endpoints = v.in(space).appendEndpoints(endpoints, m.ID, at.From, descending, at.Limit+1)
		}
		compare := func(a, b fanout.ID) int { return slices.Compare(a[:], b[:]) }
		if descending {
			compare = func(a, b fanout.ID) int { return slices.Compare(b[:], a[:]) }
		}
		endpoints = slices.DeleteFunc(endpoints, func(e fanout.ID) bool { return !at.From.IsZero() && compare(e, at.From) <= 0 })
		slices.SortFunc(endpoints, compare)
		page = fillPage(slices.Values(slices.Compact(endpoints)), at.Limit, at.Back, func(e fanout.ID) (Progress, bool) {
			if p, ok := v.progress(m, e, r.inMemory); ok || skipped[e] == 0 {
				return p, ok
			}
			status, reason := fanout.Canceled, fanout.SkippedFiltered
			if skipped[e] == fanout.SkippedDisabled {
				status, reason = fanout.Fail, fanout.SkippedDisabled
			}
			return Progress{Message: *m, Endpoint: e, Status: status, Skipped: reason}, true
		})
	})
	return page, err
}

// skips returns the endpoints that m has skipped, unless they have a delivery. An undecided one has been
// skipped if it has no attempt, which is unknown once retention has dropped the attempts.
func (v *view) skips(m *Message) []fanout.Skip {
	isUndecided := func(s fanout.Skip) bool { return s.Reason == fanout.SkippedUndecided }
	if slices.ContainsFunc(m.Skipped, isUndecided) && compareIDs(m.ID, v.horizon()) < 0 {
		return slices.DeleteFunc(slices.Clone(m.Skipped), isUndecided)
	}
	return m.Skipped
}

// appendEndpoints appends the first n endpoints beyond from that have keys of a message. A zero from
// is no bound.
func (c *cursor) appendEndpoints(dst []fanout.ID, message delivery.ID, from fanout.ID, descending bool, n int) []fanout.ID {
	prefix := withID(c.prefix, message)
	lower, upper, move := prefix, keys.Successor(prefix), c.first
	if descending {
		move = c.last
	}
	for i := range n {
		passed := slices.Concat(prefix, from[:])
		switch {
		case i == 0 && from.IsZero():
		case descending:
			upper = passed
		default:
			lower = keys.Successor(passed)
		}
		if bytes.Compare(lower, upper) >= 0 || !move(lower, upper) {
			break
		}
		from = fanout.ID(c.key()[messageEnd:])
		dst = append(dst, from)
	}
	return dst
}

// countWaiting counts the messages in w that are pending or being sent at an endpoint.
func (v *view) countWaiting(stats *fanout.Stats, list hash, w window, endpoint fanout.ID, inMemory []Waiting) {
	s := search{space: keys.SpaceProgressIndex, list: list, classes: func(c byte) bool { return class(c) <= sending }}
	c := v.in(s.space)
	for day := range c.days(dayOf(w.lower), dayOf(w.upper), true) {
		for prefix := range s.series(c, day) {
			count := &stats.Pending
			if class(prefix[listEnd]) == sending {
				count = &stats.Sending
			}
			for range c.scan(withID(prefix, w.lower), withID(prefix, w.upper), true) {
				*count++
			}
		}
	}
	for _, y := range inMemory {
		if w.contains(y.Message) && !v.hasDelivery(y.Message, endpoint) {
			stats.Pending++
		}
	}
}
