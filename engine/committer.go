package engine

import (
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
)

// A committer applies committed commands to the state, and returns the results to their proposers.
//
// Its goroutine, the applier, is the only one that changes the state.
type committer struct {
	engine *Engine

	tasks   chan task     // to the applier; nil ends it
	spare   chan *commit  // back from the applier, for reuse
	stopped chan struct{} // closed when the applier has ended

	lastSeen uint64       // highest index that the log has delivered; owned by the applier
	backlog  backlogSteps // owned by the applier

	flushing     atomic.Bool  // boundLog has requested a flush
	flushAtBytes atomic.Int64 // minimum size of the log for the next request
}

// commitsAhead is how many batches the log may be ahead of the state.
const commitsAhead = 4

// errLost is the result of a command that may or may not be committed by the next leader.
var errLost = fmt.Errorf("%w: this node is no longer the leader; retry, with an idempotency key to prevent a duplicate", ErrUnknown)

func (c *committer) init(e *Engine) {
	c.engine = e
	c.stopped = make(chan struct{})
	c.tasks = make(chan task, commitsAhead)
	c.spare = make(chan *commit, commitsAhead+2) // also one being filled and one being applied
	for range cap(c.spare) {
		c.spare <- new(commit)
	}
}

// start starts the applier.
func (c *committer) start() { go c.runApplier() }

// close returns when the applier has run all queued tasks. The log must be closed first.
func (c *committer) close() {
	c.tasks <- nil
	<-c.stopped
}

// enqueue passes durable commands to the applier. It blocks while the applier is commitsAhead
// batches behind.
func (c *committer) enqueue(batch []Committed) {
	next := <-c.spare
	next.fill(batch)
	c.tasks <- next
}

// drop finishes the cookies of commands that the log has given up.
func (c *committer) drop(cookies []any, err error) {
	for _, v := range cookies {
		if k, ok := v.(core.Cookie); ok {
			k.Finish(err)
		}
	}
}

// between runs fn on the applier, after all queued commits, and returns its error. If the engine
// has failed, it returns ErrUnknown without calling fn, and after close ErrClosed.
func (c *committer) between(fn func() error) error {
	call := applierCall{fn, make(chan error, 1)}
	select {
	case c.tasks <- call:
	case <-c.stopped:
	}
	select {
	case err := <-call.done:
		return err
	case <-c.stopped:
		return ErrClosed
	}
}

// A task is work for the applier: a *commit or an applierCall.
type task interface{ run(*committer) }

// runApplier runs tasks in order. After a failure it keeps receiving them, so that the log is not
// blocked, but they leave the state alone.
func (c *committer) runApplier() {
	defer close(c.stopped)
	tick := time.Tick(time.Second)
	for {
		select {
		case t := <-c.tasks:
			if t == nil {
				return
			}
			t.run(c)
		case <-tick:
			c.findBacklog()
		}
		// A backlog gets one step after each task, and more while no task waits.
		for c.stepBacklog() && len(c.tasks) == 0 {
			runtime.Gosched()
		}
	}
}

// An applierCall is a function to run between two commits.
type applierCall struct {
	fn   func() error
	done chan error // capacity 1
}

func (call applierCall) run(c *committer) {
	err := c.engine.core.FailedErr()
	if err == nil {
		err = call.fn()
	}
	call.done <- err
}

// A commit is a batch of durable commands to apply.
type commit struct {
	entries []state.Entry
	cookies []core.Cookie // one for each entry; nil if proposed elsewhere or already finished
}

func (b *commit) fill(batch []Committed) {
	b.entries, b.cookies = b.entries[:0], b.cookies[:0]
	for i := range batch {
		entry := state.Entry{Index: batch[i].Index, Command: batch[i].Cmd}
		k, ok := batch[i].Cookie.(core.Cookie)
		if ok {
			entry.InMemory = k.Delivery()
		}
		if attempt, ok := k.(interface{ StoredBody() []byte }); ok {
			entry.Body = attempt.StoredBody()
		}
		b.entries, b.cookies = append(b.entries, entry), append(b.cookies, k)
	}
}

func (b *commit) run(c *committer) {
	if c.engine.core.FailedErr() == nil {
		if err := c.apply(b); err != nil {
			c.engine.core.Fail(fmt.Errorf("engine: %w", err))
		}
	}
	clear(b.entries)
	clear(b.cookies)
	c.spare <- b
}

// apply applies a commit to the state, updates the scheduler and finishes the cookies.
func (c *committer) apply(b *commit) error {
	if err := c.skipApplied(b); err != nil || len(b.entries) == 0 {
		return err
	}
	st := c.engine.state()
	for done := 0; done < len(b.entries); {
		staged, err := st.Stage(nextPart(b.entries[done:]))
		if err != nil {
			return err
		}
		// The log has made the deliveries durable, so they need not wait for Pebble.
		c.startAccepted(staged.Entries, b.cookies[done:])
		if err := staged.Write(); err != nil {
			return err
		}
		done += len(staged.Entries)
	}
	c.engine.feed.Applied(st.Applied())
	c.engine.polls.Wake(b.entries)
	c.engine.countEntries(b.entries)
	c.engine.timecheck.Witness(b.entries)
	for i, k := range b.cookies {
		c.followSettings(&b.entries[i])
		if r := b.entries[i].Records; r != nil && record.ChangesLineage(r) {
			if err := c.engine.lineages.Reload(st); err != nil {
				return err
			}
		}
		if k != nil {
			k.Applied(&b.entries[i])
		}
	}
	c.engine.dispatcher().Recorded(b.entries, b.cookies, st.Low())
	// This comes last: a proposer relies on the scheduler and the vault being up to date.
	for _, k := range b.cookies {
		if k != nil {
			k.Finish(nil)
		}
	}
	return c.boundLog()
}

// maxPartEntries bounds the entries of one Pebble batch. A backlog commits thousands of attempts
// together. That is too much for the state's write buffer, so the applier would do the buffer's work.
const maxPartEntries = 512

// nextPart returns about maxPartEntries of the first entries. It keeps those of one index together,
// because a batch stores its last index as applied.
func nextPart(entries []state.Entry) []state.Entry {
	n := min(len(entries), maxPartEntries)
	for n < len(entries) && entries[n].Index == entries[n-1].Index {
		n++
	}
	return entries[:n]
}

// skipApplied removes the entries that the state already holds. A replicated log delivers them
// again after a restart. The first time, they rebuild the state's in-memory deliveries.
func (c *committer) skipApplied(b *commit) error {
	st, n := c.engine.state(), 0
	for ; n < len(b.entries) && b.entries[n].Index <= st.Applied(); n++ {
		if index := b.entries[n].Index; index > c.lastSeen && index >= st.Low() {
			if err := st.Rebuild(b.entries[n]); err != nil {
				return err
			}
		}
	}
	if len(b.entries) > 0 {
		c.lastSeen = max(c.lastSeen, b.entries[len(b.entries)-1].Index)
	}
	b.entries, b.cookies = slices.Delete(b.entries, 0, n), slices.Delete(b.cookies, 0, n)
	return nil
}

// startAccepted schedules the deliveries that the entries accept, and wakes their senders.
func (c *committer) startAccepted(entries []state.Entry, cookies []core.Cookie) {
	e := c.engine
	e.destinations.NoteAccepted(entries)
	d := e.dispatcher()
	if d.Term() == 0 {
		return // a follower makes no attempts
	}
	accepted, waiting := d.Accepted(entries)
	e.gate.ObserveBacklog(waiting)
	e.core.Metrics.Accepted.Add(accepted)
	for i := range entries {
		if k := cookies[i]; k != nil && finishesEarly(&entries[i]) {
			cookies[i] = nil
			k.Applied(&entries[i])
			k.Finish(nil)
		}
	}
}

// finishesEarly reports whether the proposer may continue before the entry is written. A send with
// an idempotency key waits until the key is in Pebble, where the next send looks it up. A message,
// a delayed or ordered send and a schedule's run wait too, because their state is read from Pebble.
func finishesEarly(entry *state.Entry) bool {
	if entry.InMemory == nil || entry.InMemory.Accept.Idempotent || entry.InMemory.Accept.Stored {
		return false
	}
	attached, _ := command.ReadAttached(entry.Command) // writing the entry reports an error
	return attached == nil
}

// followSettings passes a change of an account, a lane or records to the parts that cache them.
func (c *committer) followSettings(entry *state.Entry) {
	e := c.engine
	if a := entry.Changed; a != 0 {
		e.dispatcher().SyncAccount(a)
		// A follower may apply the deletion and the whole sweep in one commit.
		if dir := e.state().Directory(); dir.IsDeleted(a) || !dir.Has(a) && dir.DataKey(a) == nil {
			e.catalog.InvalidateAll()
			e.schedules.Forget(a)
		}
		wasLocked := e.Locked()
		if err := e.vault.SyncAccount(a, e.state().Directory()); err != nil && !wasLocked {
			e.logLocked(err)
		}
	}
	if entry.Records != nil {
		e.catalog.Invalidate(entry.Records)
		e.dispatcher().SyncRates(entry.Records)
	}
	if l := entry.Set; l.Account != 0 {
		e.dispatcher().SyncLimits(l)
	}
}

// boundLog flushes the state when the log is long, so that the log can be truncated. Small rows
// fill a memtable slowly, and a restart replays everything that is not flushed.
func (c *committer) boundLog() error {
	e := c.engine
	if e.log.Bytes() < max(e.opts.LogBytes, c.flushAtBytes.Load()) || c.flushing.Swap(true) {
		return nil
	}
	return e.state().FlushSoon()
}

// flushed lets boundLog request another flush once the log has grown. No flush frees the entries
// of in-memory deliveries, so without the margin every commit could request one.
func (c *committer) flushed() {
	c.flushAtBytes.Store(c.engine.log.Bytes() + c.engine.opts.LogBytes/8)
	c.flushing.Store(false)
}
