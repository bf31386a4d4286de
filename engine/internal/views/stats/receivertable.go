package stats

import (
	"cmp"
	"strings"
	"time"

	"github.com/RaduBerinde/btreemap"

	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

const (
	// maxReceiversBytes bounds the memory of all receivers. It is enough for 20,000 with a delivery an hour,
	// or about 6,000 with a delivery every second; see BenchmarkReceiverWeek and BenchmarkBusyReceivers.
	maxReceiversBytes = 32 << 20

	// A memory budget up to smallBudgetBytes has no memory to spare beside a large backlog. The receivers
	// get their bytes in proportion to it, and take them from the block cache.
	smallBudgetBytes = 1 << 30

	receiverBytes = 416 // the size of a receiver
	mapSlotBytes  = 128 // a receiver's share of the map and the tree; the map took 86 after many drops
)

// A receiverTable holds receivers in bounded memory, and drops the least recently used beyond that.
type receiverTable struct {
	byKey        map[ReceiverKey]*receiver
	destinations *btreemap.BTreeMap[ReceiverKey, struct{}] // the keys of all but the applications
	ring         receiver                                  // ring.older is the most recently used receiver, and ring.newer the least
	spare        *receiver                                 // the last one dropped, so that a full table does not allocate

	usedBytes, maxBytes int
	mapSlots            int // the highest len(byKey), because a map does not shrink

	// since is the time from which a receiver that is not in the table has had no event, in Unix
	// milliseconds. Dropping a receiver for space moves it past that receiver's last event.
	since int64

	trustedNow func() time.Time
}

func (c *Collector) newReceiverTable(since time.Time) *receiverTable {
	t := &receiverTable{byKey: make(map[ReceiverKey]*receiver), maxBytes: maxReceiversBytes, since: since.UnixMilli(), trustedNow: c.core.TrustedNow}
	t.destinations = btreemap.New[ReceiverKey, struct{}](32, func(x, y ReceiverKey) int {
		return cmp.Or(cmp.Compare(x.Account, y.Account), cmp.Compare(x.Destination, y.Destination))
	})
	if c.hasSmallBudget() {
		t.maxBytes = int(c.budgetBytes / (smallBudgetBytes / maxReceiversBytes))
	}
	t.ring.newer, t.ring.older = &t.ring, &t.ring
	return t
}

func (c *Collector) hasSmallBudget() bool {
	return c.budgetBytes > 0 && c.budgetBytes <= smallBudgetBytes
}

// borrowMemory takes the receivers' present size from the block cache, if the budget is small.
func (c *Collector) borrowMemory() error {
	if !c.hasSmallBudget() {
		return nil
	}
	var bytes int
	c.locked(func() { bytes = c.receivers.totalBytes() })
	return c.core.Read(func(st *state.State) error {
		st.LendCache(int64(bytes))
		return nil
	})
}

func (t *receiverTable) totalBytes() int { return t.usedBytes + t.mapSlots*mapSlotBytes }

// use returns the receiver with a key. If there is none, it adds an empty one as the most recently used.
func (t *receiverTable) use(key ReceiverKey, isApp bool) *receiver {
	if r := t.byKey[key]; r != nil {
		return r
	}
	r := t.spare
	if r == nil {
		r = new(receiver)
	}
	t.spare, r.key, r.isApp, r.since = nil, key, isApp, t.since
	t.insert(r)
	return r
}

// setName names a receiver that has no name yet. The next insertion trims the table.
func (t *receiverTable) setName(r *receiver, name lane.Name) {
	r.name = lane.Name{Kind: name.Kind, Text: strings.Clone(name.Text)}
	t.usedBytes += len(name.Text)
}

// insert adds a receiver that has no name and no earlier buckets. Its key must not be in the table.
func (t *receiverTable) insert(r *receiver) {
	t.byKey[r.key] = r
	if !r.isApp {
		t.destinations.ReplaceOrInsert(r.key, struct{}{})
	}
	t.mapSlots = max(t.mapSlots, len(t.byKey))
	t.usedBytes += receiverBytes
	t.link(r)
	t.trim()
}

// bucketAt returns the bucket in which to count an event. The order of use is exact to the minute,
// which spares a busy receiver the writes to its neighbours.
func (t *receiverTable) bucketAt(r *receiver, unixMilli int64) *bucket {
	r.lastAt = max(r.lastAt, unixMilli)
	minute := minuteOf(unixMilli)
	switch {
	case r.current.slot == 0:
		r.current.slot = minute
	case !r.current.takesMinute(minute):
		r.unlink()
		t.link(r)
		t.setEarlier(r, r.current.append(r.earlier))
		r.current = bucket{slot: minute}
	}
	return &r.current
}

func (t *receiverTable) setEarlier(r *receiver, encoded []byte) {
	t.usedBytes += cap(encoded) - cap(r.earlier)
	r.earlier = encoded
	t.trim()
}

// trim drops the least recently used receivers until the rest fits. It keeps the most recently used.
func (t *receiverTable) trim() {
	for t.totalBytes() > t.maxBytes && len(t.byKey) > 1 {
		oldest := t.ring.newer
		if oldest.lastAt >= t.since { // an event from a wrong clock must not move since into the future
			t.since = max(t.since, min(oldest.lastAt+1, t.trustedNow().UnixMilli()))
		}
		t.remove(oldest)
	}
}

func (t *receiverTable) remove(r *receiver) {
	delete(t.byKey, r.key)
	t.destinations.Delete(r.key)
	r.unlink()
	t.usedBytes -= receiverBytes + cap(r.earlier) + len(r.name.Text)
	*r, t.spare = receiver{}, r
}

func (t *receiverTable) link(r *receiver) {
	r.newer, r.older = &t.ring, t.ring.older
	r.newer.older, r.older.newer = r, r
}

func (r *receiver) unlink() { r.newer.older, r.older.newer = r.older, r.newer }
