package stats

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/state"
)

// Server stands for all accounts together.
const Server = account.All

// saveInterval is how often the pending deliveries are sampled and the counts are saved.
const saveInterval = time.Minute

// A Collector keeps a node's statistics. It is safe for concurrent use, except for Load and Save.
type Collector struct {
	core *core.Core
	fs   vfs.FS
	dir  string

	budgetBytes int64 // the server's memory budget, or 0

	// The applier takes mu once for each commit. Other goroutines hold it for one series at a time.
	mu        sync.Mutex
	series    map[account.ID]*series
	lanes     map[account.ID]*laneResults
	receivers *receiverTable
	deletedAt int64     // Unix milliseconds: when the last deletion of an endpoint or an application was applied
	since     time.Time // see Report.CountedSince
	started   time.Time // of this process, which has no earlier minutes
	caughtUp  bool      // every further entry is new
	dirty     bool      // changed since the last save
}

// New returns an empty Collector that keeps its file in dir. budgetBytes is the server's memory budget, or 0.
func New(c *core.Core, fs vfs.FS, dir string, budgetBytes int64) *Collector {
	now := c.Timestamp()
	collector := &Collector{
		core: c, fs: fs, dir: dir, budgetBytes: budgetBytes, since: now, started: now,
		series: make(map[account.ID]*series), lanes: make(map[account.ID]*laneResults),
	}
	collector.receivers = collector.newReceiverTable(now)
	return collector
}

// locked calls fn under mu. The server survives a panic of the statistics, so nothing may unlock
// without defer: the applier would wait for ever.
func (c *Collector) locked(fn func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fn()
}

// Count counts applied entries. Entries with the same index must be passed together.
func (c *Collector) Count(entries []state.Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Neighbouring entries usually belong to one account, which saves the lookup.
	server := c.seriesOf(Server)
	last, own := Server, server
	for i := range entries {
		e := &entries[i]
		if e.Records != nil {
			c.dropDeleted(e)
		}
		if e.Changed != 0 && len(c.receivers.byKey) > 0 { // if the account was deleted, the next save drops its receivers
			c.dirty = true
		}
		if e.Effect != nil {
			c.recount(e)
		}
		ev, ok := eventOf(e)
		if !ok {
			continue
		}
		if !ev.Test {
			c.countReceivers(e, &ev)
		}
		if ev.Endpoint.IsZero() {
			c.countResult(e)
		}
		if ev.Account != last {
			last, own = ev.Account, c.seriesOf(ev.Account)
		}
		c.countInSeries(server, e.Index, &ev, false)
		c.countInSeries(own, e.Index, &ev, true)
	}
}

// countInSeries adds the event of an entry to the series of its own account, or of the server.
func (c *Collector) countInSeries(s *series, index uint64, ev *event, isOwn bool) {
	if !c.caughtUp && index <= s.loadedIndex {
		return
	}
	s.index, c.dirty = index, true
	if !ev.Test {
		ev.addTo(s.at(hourOf(ev.At), c.core.TrustedNow))
		ev.addTo(s.minute(minuteOf(ev.At)))
	}
	if !ev.app.IsZero() || !ev.Endpoint.IsZero() {
		c.countCustomers(s, ev, isOwn)
	}
}

// An event is an attempt, or the acceptance of a message or of deliveries.
type event struct {
	state.Attempted
	accepted int64
	app      fanout.ID // of an accepted message
}

// eventOf returns the event of an entry, or false if the entry has nothing to count.
func eventOf(e *state.Entry) (ev event, ok bool) {
	if m := e.Message(); m != nil {
		ev.Account, ev.At, ev.accepted, ev.app = m.Account, m.ID.UnixMilli(), int64(len(e.Deliveries)), m.App
		return ev, !e.Ignored && m.ReplayFrom != state.NeverReplayed
	}
	first, n := e.InMemory, 1
	if len(e.Deliveries) > 0 {
		first, n = e.Deliveries[0], len(e.Deliveries)
	}
	if first == nil {
		return event{Attempted: e.Attempted, accepted: int64(len(e.Callbacks))}, e.Attempted.Account != 0 && (!e.Ignored || e.Attempted.Late)
	}
	ev.Account, ev.At, ev.accepted = first.Account, first.ID.UnixMilli(), int64(n)
	return ev, true
}

func (ev *event) addTo(b *bucket) {
	b.accepted += ev.accepted
	switch {
	case ev.Succeeded && ev.Repeated:
		b.repeated++
	case ev.Succeeded:
		b.delivered++
	case ev.Status != 0 && !ev.Unsent:
		b.failedAttempts++
	}
	if ev.Status.Dead() && !ev.Late {
		b.failed++
	}
	if ev.Latency > 0 {
		b.latencies[classOf(ev.Latency)]++
	}
}

// seriesOf returns the series of an account, which it creates if necessary. The caller holds mu.
func (c *Collector) seriesOf(a account.ID) *series {
	s := c.series[a]
	if s == nil {
		s = new(series)
		c.series[a] = s
	}
	return s
}

// MarkCaughtUp reports that the whole log has been applied. Later entries count even if the file
// has higher indexes, as it does when the log was replaced by an older one.
func (c *Collector) MarkCaughtUp() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.caughtUp = true
}

// MarkGap reports that this node has skipped entries by installing a snapshot.
func (c *Collector) MarkGap() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since, c.dirty = c.core.Timestamp(), true
	c.receivers = c.newReceiverTable(c.since) // a receiver shows nothing from before a gap
}

// Task returns the task that samples and saves the statistics.
func (c *Collector) Task() runner.Task {
	return runner.Task{Name: "statistics", Every: saveInterval, Step: runner.Periodic(func(context.Context) error {
		c.samplePending()
		return errors.Join(c.Save(), c.borrowMemory())
	})}
}

// samplePending records the current number of pending deliveries.
func (c *Collector) samplePending() {
	if c.pending(Server) == 0 {
		return
	}
	now := c.core.Now().UnixMilli()
	for _, a := range append(c.core.State().Directory().Accounts(), Server) {
		if n := c.pending(a); n > 0 {
			c.notePending(a, n, now)
		}
	}
}

func (c *Collector) notePending(a account.ID, n, now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.seriesOf(a)
	if b := s.at(hourOf(now), c.core.TrustedNow); n > b.pending {
		b.pending, c.dirty = n, true
	}
	b := s.minute(minuteOf(now))
	b.pending = max(b.pending, n)
}

func (c *Collector) pending(a account.ID) int64 {
	if a == Server {
		a = account.All
	}
	return c.core.State().ShownPending(a)
}
