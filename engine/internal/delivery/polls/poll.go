package polls

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/intake/messages"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/filter"
)

// The bounds of a page. The payload that crosses maxPageBytes is still in it, within Query.MaxBytes.
const (
	maxPageBytes = 1 << 20
	maxExamined  = 2000
)

// iteratorMemory is how long the leader remembers the iterator of a caller without a consumer, for the
// endpoint's lag.
const iteratorMemory = 30 * 24 * time.Hour

// An Item is a message with its offset.
type Item struct {
	fanout.Message
	Offset uint64
}

// A Page is the result of a poll.
type Page struct {
	Items  []Item
	Offset uint64 // the iterator of the next page
	Done   bool   // no later message can be read now
	Missed uint64 // messages before the first item that retention has dropped

	Tail     uint64 // the endpoint's last offset, for Await
	IsLeased bool   // it is empty because an earlier page is not confirmed
}

// Poll returns the next messages of an endpoint. A message whose payload is gone has Expired.
func (s *Service) Poll(ctx context.Context, a account.ID, ep *fanout.Endpoint, q *fanout.PollQuery) (page Page, err error) {
	if owner, _ := s.core.State().Directory().Account(a); owner.Suspended {
		return page, core.ErrSuspended
	}
	r := reader{Service: s, account: a, endpoint: ep, query: q}
	if q.Consumer == "" {
		err = s.withTail(a, ep.ID, r.readFromIterator)
	} else if err = s.core.Lineage().Err(); err == nil { // a copy delivers nothing
		err = s.withConsumer(ctx, a, ep, q.Consumer, func(key consumerKey) error { return r.readAsConsumer(ctx, key) })
	}
	if err == nil {
		s.core.Metrics.Polled.Add(len(r.page.Items))
	}
	return r.page, err
}

// A reader builds one page.
type reader struct {
	*Service
	account  account.ID
	endpoint *fanout.Endpoint
	query    *fanout.PollQuery

	page        Page
	start       fanout.Position // before the first item, or where the page ends if it has none
	openedBytes int
}

// readFromIterator reads for a caller without a consumer. An iterator that the endpoint does not have
// is from before a restore, so the caller continues where the two lineages part.
func (r *reader) readFromIterator(h history, t *fanout.Tail) (err error) {
	isKnown := false
	if r.query.Iterator == nil {
		r.start, err = h.PositionAt(r.account, r.endpoint.ID, r.query.After, t)
	} else if r.start, isKnown, err = r.positionOf(h, *r.query.Iterator); !isKnown {
		shared := t.Inherited
		if t.Lineage != messages.LineageOf(r.core) {
			shared = t.Offset
		}
		r.start = fanout.Position{Offset: min(*r.query.Iterator, shared)}
	}
	if err != nil {
		return err
	}
	err = r.read(h, t)
	if !isKnown {
		r.page.Missed = 0 // its number is not known
	}
	if err == nil && r.query.Iterator != nil {
		r.leases.take(consumerKey{endpointKey: endpointKey{r.account, r.endpoint.ID}}, r.start, r.core, iteratorMemory)
	}
	return err
}

// positionOf finds an iterator, which is a message's offset, or directly precedes one.
func (r *reader) positionOf(h history, offset uint64) (p fanout.Position, found bool, err error) {
	if p, found, err = h.PositionOf(r.account, r.endpoint.ID, offset); found || err != nil {
		return p, found, err
	}
	p, found, err = h.PositionOf(r.account, r.endpoint.ID, offset+1)
	return fanout.Position{Offset: offset, Number: p.Number - 1}, found, err
}

func (r *reader) readAsConsumer(ctx context.Context, key consumerKey) error {
	q := r.query
	if q.Iterator != nil { // a client cannot mend an unknown one, so it continues from its position
		if _, err := r.commit(ctx, key, r.endpoint, *q.Iterator); err != nil && !errors.Is(err, fanout.ErrUnknownOffset) {
			return err
		}
	}
	stored, exists, err := r.catalog.Consumer(r.account, r.endpoint, q.Consumer)
	if err != nil {
		return err
	}
	r.start = stored.Position
	if l, isLive := r.leases.get(key, r.core); isLive && stored.Offset < l.last.Offset {
		r.page = Page{Offset: stored.Offset, Done: true, IsLeased: true}
		return nil
	}
	err = r.withTail(r.account, r.endpoint.ID, func(h history, t *fanout.Tail) error {
		if !exists && q.Latest {
			r.start = t.Position
		}
		return r.read(h, t)
	})
	if err != nil {
		return err
	}
	if !exists {
		r.page.Missed = 0 // they were dropped before it began
	}
	// A consumer that starts at the latest message must be stored, or its next poll would start later.
	if r.start.Number > stored.Number || !exists && (q.Latest || len(r.page.Items) > 0) {
		if err := r.storeStart(ctx); err != nil {
			return err
		}
	}
	if given, wasMoved := r.seeks.get(key, r.core); wasMoved && r.page.Offset > given.last.Offset {
		r.seeks.take(key, fanout.Position{Offset: r.page.Offset}, r.core, seekMemory)
	}
	if n := len(r.page.Items); n > 0 && q.Lease > 0 {
		r.leases.take(key, fanout.Position{Offset: r.page.Items[n-1].Offset}, r.core, q.Lease)
	}
	return nil
}

// storeStart moves the consumer past the messages that it cannot get, and so could never confirm.
func (r *reader) storeStart(ctx context.Context) error {
	return r.catalog.UpdateConsumer(ctx, r.account, r.endpoint, r.query.Consumer, "", func(c *fanout.Consumer, now time.Time) {
		if r.start.Offset >= c.Offset {
			c.Position = r.start
		}
		if r.page.Missed > 0 {
			c.Missed, c.MissedAt = c.Missed+r.page.Missed, now
		}
	})
}

// read fills the page from r.start on. A gap after the first item ends the page, so that dropped
// messages are always counted at the start of one.
func (r *reader) read(h history, t *fanout.Tail) (failure error) {
	page, last, examined := &r.page, r.start, 0
	page.Done = true
	err := h.EachPolled(r.account, r.endpoint.ID, r.start.Offset+1, t, func(p fanout.Position, m *state.StoredMessage) bool {
		isFull := len(page.Items) == r.query.Limit || r.openedBytes > maxPageBytes || examined == maxExamined
		examined++
		if isFull || len(page.Items) > 0 && (m == nil || p.Number != last.Number+1) {
			page.Done = false
			return false
		}
		item, passes := Item{Offset: p.Offset}, false
		if m == nil {
			page.Missed++
		} else {
			item.Message, passes, failure = r.open(h, m)
		}
		if limit := r.query.MaxBytes; passes && limit > 0 && r.openedBytes > limit {
			if len(page.Items) == 0 {
				failure = &fanout.PollTooLargeError{Bytes: r.openedBytes}
			}
			page.Done = false
			return false
		}
		page.Missed, last = page.Missed+p.Number-last.Number-1, p
		if len(page.Items) == 0 {
			r.start = p
			if passes {
				r.start = fanout.Position{Offset: p.Offset - 1, Number: p.Number - 1}
			}
		}
		if passes {
			page.Items = append(page.Items, item)
		}
		return failure == nil
	})
	if page.Done && len(page.Items) == 0 && last.Number < t.Number {
		page.Missed, last, r.start = page.Missed+t.Number-last.Number, t.Position, t.Position
	}
	page.Offset, page.Tail = last.Offset, t.Offset
	return errors.Join(err, failure)
}

// open returns a message with its payload, unless the query or a filter that is still to decide rejects it.
func (r *reader) open(h history, stored *state.StoredMessage) (m fanout.Message, passes bool, err error) {
	q, now := r.query, r.core.Now()
	if stored.App != r.endpoint.App { // an import has given the endpoint the id of a deleted one
		return m, false, nil
	}
	chooser := fanout.Endpoint{EventTypes: []string{q.EventType}, OfInbox: r.endpoint.OfInbox}
	if q.EventType != "" && !chooser.Subscribes(stored.EventType, nil) || q.Channel != "" && !slices.Contains(stored.Channels, q.Channel) {
		return m, false, nil
	}
	if m = stored.View(now); stored.ReplayFrom != 0 && !m.Test {
		m.DeliverAt = time.UnixMilli(stored.ReplayFrom)
	}
	payload, err := h.PayloadOf(stored, now.UnixMilli())
	if m.Expired = errors.Is(err, fanout.ErrPayloadGone); m.Expired {
		return m, true, nil
	} else if err != nil {
		return m, false, err
	}
	content, err := r.vault.OpenPayload(r.account, stored.ID, payload, stored.Sealed)
	r.openedBytes += len(content.Payload) + len(content.Received)
	if err == nil {
		err = content.Fill(&m)
	}
	isUndecided := slices.ContainsFunc(stored.Polled, func(p fanout.Placement) bool { return p.Undecided && p.Endpoint == r.endpoint.ID })
	if f := r.endpoint.Filter; err == nil && isUndecided && f != nil {
		if err := filter.Err(f); err != nil {
			return m, false, &fanout.FieldError{Field: "filter", Reason: fmt.Sprintf("the endpoint's stored filter %v; replace or delete it", err)}
		}
		return m, f.Match(messages.EventOf(&m, stored.ID.Time())), nil
	}
	return m, err == nil, err
}
