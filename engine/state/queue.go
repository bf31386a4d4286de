package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A Lane is one account's traffic to one destination.
type Lane struct {
	Account     account.ID
	Destination uint64
}

// A Position is the place of an attempt in the disk queue of its lane.
type Position struct {
	Due     int64 // Unix milliseconds, not negative
	ID      delivery.ID
	Attempt uint32
}

func appendLane(dst []byte, space byte, l Lane) []byte {
	return keys.AppendLane(dst, space, l.Account, l.Destination)
}

func appendQueue(dst []byte, l Lane, p Position) []byte {
	return keys.AppendPosition(appendLane(dst, keys.SpaceQueue, l), p.Due, p.ID, p.Attempt)
}

// laneOf returns the lane in a queue or backlog key.
func laneOf(key []byte) (l Lane) {
	l.Account, l.Destination = keys.ParseLane(key)
	return l
}

func parseQueue(key []byte) (l Lane, p Position, ok bool) {
	if p.Due, p.ID, p.Attempt, ok = keys.ParsePosition(key); ok {
		l = laneOf(key)
	}
	return l, p, ok
}

// lanesPerRange is the average number of lanes that one goroutine seeks in a row.
const lanesPerRange = 1024

// Lanes calls fn with every lane that has a disk queue, and its first position, in order and on the
// caller's goroutine. It costs one seek per lane.
//
// With a large backlog most seeks load a block, and the server is not ready until the last one. So
// Lanes splits the queue at some known lanes, and seeks in parallel.
func (s *State) Lanes(fn func(l Lane, first Position)) error {
	bounds := [][]byte{{keys.SpaceQueue}, {keys.SpaceQueue + 1}}
	for _, l := range s.backlogs.sample(lanesPerRange) {
		bounds = append(bounds, appendLane(nil, keys.SpaceQueue, l))
	}
	slices.SortFunc(bounds, bytes.Compare)
	err := s.db.FirstOfEachGroup(bounds, keys.LaneBytes, func(key []byte) error {
		l, first, valid := parseQueue(key)
		if !valid {
			return fmt.Errorf("queue key %x: malformed", key)
		}
		fn(l, first)
		return nil
	})
	if err != nil {
		return fmt.Errorf("state: destination queues: %w", err)
	}
	return nil
}

// A Queued is an attempt in the disk queue of a lane.
type Queued struct {
	Position
	URL uint64 // Target.URLHash of the delivery, or 0 if it has finished
}

// queueScan is how many attempts QueuedTo may examine per requested attempt.
const queueScan = 16

// QueuedTo reads up to limit attempts from a lane's disk queue, starting at from. If url is not 0,
// it returns only attempts with that URL hash, and the page may be short. more reports whether
// further attempts may follow, starting at next.
func (s *State) QueuedTo(l Lane, url uint64, from Position, limit int) (page []Queued, next Position, more bool, err error) {
	return s.readQueue(queueRead{
		lane: l, url: url, limit: limit, scan: max(1024, queueScan*limit),
		lower: appendQueue(nil, l, from), upper: keys.Successor(appendLane(nil, keys.SpaceQueue, l)),
	})
}

// newestScan is how many attempts NewestQueuedTo may examine. It may have to pass many retries.
const newestScan = 16 << 10

// NewestQueuedTo is like QueuedTo, but reads backwards from before down to from, and returns only
// first attempts. If more is true, further attempts may lie before next.
func (s *State) NewestQueuedTo(l Lane, url uint64, from, before Position, limit int) (page []Queued, next Position, more bool, err error) {
	page, next, more, err = s.readQueue(queueRead{
		lane: l, url: url, limit: limit, scan: newestScan, newest: true,
		lower: appendQueue(nil, l, from), upper: appendQueue(nil, l, before),
	})
	if more {
		next.Attempt++ // before is exclusive
	}
	return page, next, more, err
}

// A queueRead selects attempts from a range of a lane's disk queue.
type queueRead struct {
	lane         Lane
	url          uint64 // 0: all
	lower, upper []byte
	limit, scan  int  // maximum attempts to return, and to examine
	newest       bool // read backwards, and return only first attempts
}

// readQueue reads from one snapshot. If more is true, next is the first attempt not examined.
func (s *State) readQueue(q queueRead) (page []Queued, next Position, more bool, err error) {
	snapshot := s.db.NewSnapshot()
	defer func() { err = errors.Join(err, snapshot.Close()) }()
	it, err := snapshot.NewIter(&pebble.IterOptions{LowerBound: q.lower, UpperBound: q.upper})
	if err != nil {
		return nil, next, false, fmt.Errorf("state: queue page: %w", err)
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	start, step := it.First, it.Next
	if q.newest {
		start, step = it.Last, it.Prev
	}
	for ok := start(); ok; ok = step() {
		_, p, valid := parseQueue(it.Key())
		if !valid {
			return nil, next, false, fmt.Errorf("state: queue key %x: malformed", it.Key())
		}
		if len(page) == q.limit || q.scan == 0 {
			return page, p, true, nil
		}
		q.scan--
		if q.newest && p.Attempt > 1 {
			continue
		}
		v, err := it.ValueAndErr()
		if err != nil {
			return nil, next, false, fmt.Errorf("state: queue page: %w", err)
		}
		hash, err := queuedURL(snapshot, q.lane, p, v)
		if err != nil {
			return nil, next, false, err
		}
		if q.url == 0 || q.url == hash {
			page = append(page, Queued{p, hash})
		}
	}
	return page, next, false, nil
}

// queuedURL returns the URL hash of a queued attempt. Release 979b2cd stored no hash in the queue,
// so an empty value falls back to the delivery's record.
func queuedURL(r pebble.Reader, l Lane, p Position, value []byte) (uint64, error) {
	if len(value) == 8 {
		return binary.BigEndian.Uint64(value), nil
	}
	for _, st := range pendingStatuses {
		f, err := findAt(r, keys.Place{Account: l.Account, Status: st, ID: p.ID})
		if errors.Is(err, pebble.ErrNotFound) {
			continue
		}
		if err != nil {
			return 0, err
		}
		return delivery.ReadURLHash(f.Row.Record)
	}
	return 0, nil
}

// enqueue adds an attempt to its lane's disk queue and returns the URL hash from record.
func (ap *applier) enqueue(b *writeBatch, l Lane, p Position, record []byte) (url uint64, err error) {
	if url, err = delivery.ReadURLHash(record); err != nil {
		return 0, err
	}
	ap.key = appendQueue(ap.key[:0], l, p)
	ap.queueValue = binary.BigEndian.AppendUint64(ap.queueValue[:0], url)
	if err := b.Set(ap.key, ap.queueValue, nil); err != nil {
		return 0, err
	}
	return url, ap.countEnqueued(l, record)
}
