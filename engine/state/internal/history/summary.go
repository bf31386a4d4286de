package history

import (
	"cmp"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A Summary is a fanout.Summary without WaitingFor, which only the scheduler knows.
type Summary struct {
	fanout.Summary
	Soonest delivery.ID // the pending delivery that is due at Next
}

// Summarize returns the status of a message. Pass its in-memory deliveries to With first.
func (r Reader) Summarize(m *Message) (s Summary, err error) {
	err = r.read(m.Account, func(v *view) { s = v.summarize(m, r.inMemory) })
	return s, err
}

// summarize is progress for all endpoints of a message. Their keys are adjacent, so it costs two
// seeks, and a step for each attempt and hold. inMemory has only deliveries of m.
func (v *view) summarize(m *Message, inMemory []Waiting) (s Summary) {
	counts := make(map[fanout.ID]*int) // the count to which each endpoint belongs
	attempts := v.in(keys.SpaceAttempt)
	for key := range attempts.under(withID(attempts.prefix, m.ID)) {
		endpoint := fanout.ID(key[messageEnd:])
		if r := wire.NewReader(attempts.value()); r.Byte()&attemptFailed == 0 && v.check(key, r.Err()) {
			counts[endpoint] = &s.Delivered
		} else if counts[endpoint] != &s.Delivered {
			switch at := attempts.attempt(); {
			case at.isWithdrawal():
				counts[endpoint] = &s.Canceled
			case at.Status == fanout.Canceled:
				counts[endpoint] = &s.Skipped
			default:
				counts[endpoint] = &s.Failed
			}
		}
	}
	wait := func(endpoint fanout.ID, id delivery.ID, due int64) {
		if v.reader.IsEnded(v.account, endpoint) {
			if counts[endpoint] != &s.Delivered {
				counts[endpoint] = &s.Canceled
			}
			return
		}
		counts[endpoint] = &s.Pending
		if next := dueTime(m, due); s.Soonest.IsZero() || next.Before(s.Next) {
			s.Soonest, s.Next = id, next
		}
	}
	holds := v.in(keys.SpaceHold)
	for key := range holds.under(withID(holds.prefix, m.ID)) {
		wait(fanout.ID(key[messageEnd:]), lastID(key), holds.due())
	}
	for _, w := range inMemory {
		if counts[w.Endpoint] == nil { // otherwise it has left memory since
			wait(w.Endpoint, m.ID.ForEndpoint(w.Endpoint), w.Due)
		}
	}
	for _, p := range m.Polled {
		switch confirmed := v.confirmed(m.App, p.Endpoint); {
		case v.isForListen(m.App, p.Endpoint):
		case confirmed == endpointDeleted:
			counts[p.Endpoint] = &s.Skipped
		case confirmed >= p.Offset:
			counts[p.Endpoint] = &s.Delivered
		default:
			counts[p.Endpoint] = &s.Pending
		}
	}
	s.Exact = m.Tracked && (len(counts) > 0 || compareIDs(m.ID, v.horizon()) >= 0)
	for _, skip := range v.skips(m) {
		if counts[skip.Endpoint] == nil { // otherwise it was replayed, or has yet to meet its filter or has passed it
			s.Skipped++
		}
	}
	for _, n := range counts {
		*n++
	}
	return s
}

// due returns the value of the hold at the cursor.
func (c *cursor) due() int64 {
	r := wire.NewReader(c.value())
	due := r.Varint()
	c.view.check(c.key(), r.Err())
	return due
}

// dueTime converts the due time of a delivery of m, which is 0 for an immediate first attempt.
func dueTime(m *Message, due int64) time.Time {
	return time.UnixMilli(cmp.Or(due, m.ID.UnixMilli())).UTC()
}
