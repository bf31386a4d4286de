package engine

import (
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/state"
)

// A task is work for the applier: a *commit or an applierCall.
type task interface{ run(*committer) }

// runApplier runs tasks in order. After a failure it keeps receiving them, so that the log is not
// blocked, but they leave the state alone.
func (c *committer) runApplier() {
	for t := range c.tasks {
		t.run(c)
	}
}

// An applierCall is a function to run between two commits.
type applierCall struct {
	fn   func() error
	done chan error // capacity 1
}

func (call applierCall) run(c *committer) {
	err := c.engine.failedErr()
	if err == nil {
		err = call.fn()
	}
	call.done <- err
}

// A commit is a batch of durable commands to apply.
type commit struct {
	entries []state.Entry
	cookies []cookie // one for each entry; nil if proposed elsewhere or already finished
}

func (b *commit) fill(batch []Committed) {
	b.entries, b.cookies = b.entries[:0], b.cookies[:0]
	for i := range batch {
		entry := state.Entry{Index: batch[i].Index, Command: batch[i].Cmd}
		k, ok := batch[i].Cookie.(cookie)
		if ok {
			entry.Young = k.delivery()
		}
		b.entries, b.cookies = append(b.entries, entry), append(b.cookies, k)
	}
}

func (b *commit) run(c *committer) {
	if c.engine.failedErr() == nil {
		if err := c.apply(b); err != nil {
			c.engine.fail(fmt.Errorf("engine: %w", err))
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
		staged, err := st.Stage(b.entries[done:])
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
	for i, k := range b.cookies {
		c.followSettings(&b.entries[i])
		if k != nil {
			k.applied(&b.entries[i])
		}
	}
	c.engine.dispatcher().recorded(b, st.Low())
	// This comes last: a proposer relies on the scheduler and the vault being up to date.
	for _, k := range b.cookies {
		if k != nil {
			k.finish(nil)
		}
	}
	return c.boundLog()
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
func (c *committer) startAccepted(entries []state.Entry, cookies []cookie) {
	e := c.engine
	e.learnLanes(entries)
	d := e.dispatcher()
	if d.term == 0 {
		return // a follower makes no attempts
	}
	accepted := 0
	d.mu.Lock()
	now := d.now()
	for i := range entries {
		if y := entries[i].Young; y != nil {
			if !y.Accept.Ordered { // an ordered delivery is scheduled by an entry's Effect
				d.addYoung(y, entries[i].Index, now)
			}
			accepted++
		}
	}
	d.kick(accepted)
	waiting := d.waitingForCPU()
	d.mu.Unlock()
	e.gate.throttle.watch(waiting)
	e.metrics.accepted.Add(accepted)
	for i := range entries {
		if k := cookies[i]; k != nil && finishesEarly(&entries[i]) {
			cookies[i] = nil
			k.applied(&entries[i])
			k.finish(nil)
		}
	}
}

// finishesEarly reports whether the proposer may continue before the entry is written. A send with
// an idempotency key waits until the key is in Pebble, where the next send looks it up.
func finishesEarly(entry *state.Entry) bool {
	return entry.Young != nil && !entry.Young.Accept.Idempotent
}

// followSettings passes a change of an account or a lane to the dispatcher and the vault.
func (c *committer) followSettings(entry *state.Entry) {
	e := c.engine
	if a := entry.Changed; a != 0 {
		e.dispatcher().syncAccount(a)
		wasLocked := e.Locked()
		if err := e.vault.follow(a, e.state().Directory()); err != nil && !wasLocked {
			e.logLocked(err)
		}
	}
	if l := entry.Set; l.Account != 0 {
		e.dispatcher().syncLimits(l)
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
