package destinations

import (
	"cmp"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

const (
	// maxCountedKeys bounds the keys that countURLs reads. The URLs of a larger backlog are counted in part.
	maxCountedKeys = 1 << 18
	keysPerPage    = 4096

	// maxCountedTurns bounds the deliveries in orders that it looks up. Each costs about as much as keysPerTurn keys.
	maxCountedTurns, keysPerTurn = 10_000, 20
)

// urlCounts has the views of a lane's URLs, by hash. The scheduler has only a page of a URL's backlog on
// disk, and after a restart may not know the URL. Here Held is the whole backlog, without running attempts.
type urlCounts struct {
	views     map[uint64]*scheduler.URLView
	keys      int  // how many were read
	isPartial bool // the bound or an error has ended the count
	err       error
}

// countURLs reads a lane's disk queue and orders. Of the URLs that the scheduler does not know, the first few, those
// with settings, and the URL wanted get their own views. The others count under the hash 0.
func (s *Service) countURLs(st *state.State, l state.Lane, wanted uint64) urlCounts {
	c := urlCounts{views: make(map[uint64]*scheduler.URLView), isPartial: true}
	for _, v := range s.inspect().URLs(l) {
		c.views[v.URL] = &v
	}
	stored, maxViews := make(map[uint64]int), len(c.views)+MaxURLs
	rowOf := func(url uint64) uint64 {
		if c.views[url] == nil && len(c.views) >= maxViews && url != wanted && !s.hasSetting(l.Account, url) {
			return 0
		}
		return url
	}
	for from := (state.Position{}); c.isPartial && c.err == nil && c.keys < maxCountedKeys; {
		var page []state.Queued
		page, from, c.isPartial, c.err = st.QueuedTo(l, 0, from, keysPerPage)
		c.keys += len(page)
		for _, q := range s.inspect().WithoutBusy(page) {
			if q.URL = rowOf(q.URL); c.views[q.URL] == nil {
				c.views[q.URL] = s.viewOfStored(l, q)
			}
			stored[q.URL]++
		}
	}
	c.isPartial = c.isPartial || c.err != nil
	for url, v := range c.views {
		if !c.isPartial || stored[url] > v.Held {
			v.Held = stored[url]
		}
	}
	read, err := st.EachInOrders(l, maxCountedTurns, maxCountedKeys, func(id delivery.ID, url uint64) {
		if url = rowOf(url); c.views[url] == nil {
			c.views[url] = &scheduler.URLView{URL: url}
		}
		v := c.views[url]
		v.Held, v.Waiting, c.keys = v.Held+1, cmp.Or(v.Waiting, scheduler.ID(id)), c.keys+keysPerTurn
	})
	c.keys, c.err = c.keys+read, cmp.Or(c.err, err)
	return c
}

// viewOfStored returns the view of a URL that the scheduler does not know. first is its first attempt on disk.
func (s *Service) viewOfStored(l state.Lane, first state.Queued) *scheduler.URLView {
	it := schedbridge.Item(first.Position, first.URL, false)
	v := &scheduler.URLView{URL: first.URL, Waiting: it.ID}
	v.OldestDue = it.Due
	v.Reason, v.HeldBy, v.Waits = s.inspect().WaitingFor(l, it)
	return v
}

// viewOf returns the view of a URL, which is empty if the lane has nothing for it.
func (c *urlCounts) viewOf(url uint64) *scheduler.URLView {
	if v := c.views[url]; v != nil {
		return v
	}
	return &scheduler.URLView{URL: url}
}

// laneCounts has the counts of one request, which reads each lane only once.
type laneCounts map[state.Lane]urlCounts

const (
	// The counts of a lane with more than maxFreshKeys are reused for restPerKey for each key of all such
	// lanes. That is ten seconds for one lane at maxCountedKeys, and costs under 1% of a core.
	maxFreshKeys = 1000
	restPerKey   = 40 * time.Microsecond
)

// recentCounts keeps the counts of large backlogs for the conditions, which are computed all the time.
type recentCounts struct {
	mu    sync.Mutex
	lanes map[state.Lane]recentCount
}

type recentCount struct {
	urlCounts
	until time.Time // by the monotonic clock
}

// valid returns the counts that may still be reused.
func (r *recentCounts) valid() laneCounts {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := make(laneCounts)
	for l, c := range r.lanes {
		if time.Now().Before(c.until) {
			counts[l] = c.urlCounts
		} else {
			delete(r.lanes, l)
		}
	}
	return counts
}

func (r *recentCounts) add(l state.Lane, c urlCounts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	keys := c.keys
	for _, other := range r.lanes {
		keys += other.keys
	}
	r.lanes[l] = recentCount{c, time.Now().Add(time.Duration(keys) * restPerKey)}
}
