package stats

import (
	"time"

	"github.com/RaduBerinde/btreemap"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// countReceivers adds an entry's event to its destinations, endpoints and application. The caller holds mu.
func (c *Collector) countReceivers(e *state.Entry, ev *event) {
	// A message proves that its application and endpoints exist, unless it may have raced with a deletion.
	isProof := !ev.app.IsZero() && ev.At-c.deletedAt > time.Minute.Milliseconds()
	for _, accepted := range [...][]*state.InMemory{e.Deliveries, e.Callbacks, {e.InMemory}} {
		for _, y := range accepted {
			if y != nil {
				r := c.receiverOf(ReceiverKey(y.Lane()), y.Accept.Record)
				r.isVerified = r.isVerified || isProof
				c.countAt(r, e.Index, &event{Attempted: state.Attempted{At: ev.At}, accepted: 1})
			}
		}
	}
	if !ev.app.IsZero() {
		r := c.receiverOfApp(ev, ev.app)
		r.isVerified = r.isVerified || isProof
		c.countAt(r, e.Index, ev)
	}

	attempt := event{Attempted: e.Attempted} // without the callbacks, which go to other destinations
	if destination, encoded, _ := e.AttemptRecords(); encoded != nil {
		c.countAt(c.receiverOf(OfDestination(ev.Account, destination), encoded), e.Index, &attempt)
	} else if !ev.Endpoint.IsZero() { // the delivery was changed during the attempt, but has kept its endpoint
		r := c.receiverOf(OfEndpoint(ev.Account, ev.Endpoint), nil)
		r.object = ev.Endpoint
		c.countAt(r, e.Index, &attempt)
	}
	if !ev.App.IsZero() {
		c.countAt(c.receiverOfApp(ev, ev.App), e.Index, &attempt)
	}
}

func (c *Collector) countAt(r *receiver, index uint64, ev *event) {
	if c.caughtUp || index > r.loadedIndex {
		r.index, c.dirty = index, true
		ev.addTo(c.receivers.bucketAt(r, ev.At))
	}
}

// receiverOf returns the receiver of a delivery's destination, which it creates if necessary.
func (c *Collector) receiverOf(key ReceiverKey, encodedRecord []byte) *receiver {
	r := c.receivers.use(key, false)
	if encodedRecord != nil && r.object.IsZero() && r.name == (lane.Name{}) {
		if rec := decodeRecord(encodedRecord); rec.OfMessage() {
			r.object = rec.Message.Endpoint
		} else {
			c.receivers.setName(r, lane.NameOf(rec))
		}
	}
	return r
}

func (c *Collector) receiverOfApp(ev *event, app fanout.ID) *receiver {
	r := c.receivers.use(OfApp(ev.Account, app), true)
	r.object = app
	return r
}

// dropDeleted drops the receivers of the endpoints and applications that an entry deletes. The caller holds mu.
func (c *Collector) dropDeleted(e *state.Entry) {
	for _, change := range e.Records.Changes {
		if change.Op != command.DeleteRecord || len(change.Key) != 1+len(fanout.ID{}) {
			continue
		}
		var r *receiver
		id := fanout.ID(change.Key[1:])
		switch record.Prefix(change.Key[0]) {
		case record.EndpointApp:
			r = c.receivers.byKey[OfEndpoint(e.Records.Account, id)]
		case record.App.Prefix:
			r = c.receivers.byKey[OfApp(e.Records.Account, id)]
		default:
			continue
		}
		c.deletedAt = c.core.Now().UnixMilli()
		if r != nil && (c.caughtUp || e.Index > r.loadedIndex) { // otherwise an import has used the id again
			c.receivers.remove(r)
			c.dirty = true
		}
	}
}

// isDeleted reports whether a receiver's account, endpoint or application is deleted. It finds the
// receivers that dropDeleted misses: an attempt can end after the deletion, and a crash can bring back
// an older file. It reads an object's record once, and sets isVerified if the record exists.
func (c *Collector) isDeleted(r *receiver) bool {
	if !c.core.State().Directory().Has(r.key.Account) {
		return true
	}
	if r.isVerified || r.object.IsZero() {
		return false
	}
	st, err := c.core.BeginRead()
	if err != nil {
		return false // the next save checks again
	}
	defer c.core.EndRead()
	prefix := record.EndpointApp
	if r.isApp {
		prefix = record.App.Prefix
	}
	value, err := st.Records().Get(r.key.Account, prefix.Key(r.object))
	r.isVerified = value != nil
	return value == nil && err == nil
}

// HasReceiver reports whether a receiver has counts.
func (c *Collector) HasReceiver(key ReceiverKey) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.receivers.byKey[key] != nil
}

// DestinationsAfter returns up to limit destinations with counts. They follow a lane in its account, ascending.
func (c *Collector) DestinationsAfter(l state.Lane, limit int) (ids []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range c.receivers.destinations.Ascend(btreemap.GT(ReceiverKey(l)), btreemap.Max[ReceiverKey]()) {
		if key.Account != l.Account || len(ids) == limit {
			break
		}
		ids = append(ids, key.Destination)
	}
	return ids
}

// NameOf returns the name of a destination that has counts or failures, or the zero name.
func (c *Collector) NameOf(l state.Lane) lane.Name {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.failingLane(l); f != nil {
		return f.Name
	}
	switch r := c.receivers.byKey[ReceiverKey(l)]; {
	case r == nil:
		return lane.Name{}
	case r.object.IsZero():
		return r.name
	default:
		return lane.Name{Kind: lane.Flow, Text: fanout.EndpointPrefix.Format(r.object)}
	}
}

// ReceiverPeriod is Period for a receiver. It has no pending deliveries, and no buckets that end before CountedSince.
func (c *Collector) ReceiverPeriod(key ReceiverKey, length time.Duration) Period {
	var r receiver
	c.locked(func() {
		r.since = c.receivers.since
		if found := c.receivers.byKey[key]; found != nil {
			r = *found
		}
	})
	p := Period{CountedSince: time.UnixMilli(r.since).UTC()}
	p.fill(eachBucket(r.earlier, r.current), time.Minute, length, c.core.Now(), p.CountedSince)
	return p
}
