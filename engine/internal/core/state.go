package core

import "github.com/harepost/harepost/engine/state"

// State returns the current state. A replicated log may replace it, so rows may be read only by
// the applier, after BeginRead, or inside Read or WithState.
func (c *Core) State() *state.State { return c.state.Load() }

// SetState replaces the state. Once the engine runs, it must be called inside Exclusive.
func (c *Core) SetState(st *state.State) { c.state.Store(st) }

// BeginRead keeps the state open until EndRead. After CloseReads it returns ErrClosed, and EndRead
// must not be called.
func (c *Core) BeginRead() error {
	c.reads.RLock()
	if c.readsClosed {
		c.reads.RUnlock()
		return ErrClosed
	}
	return nil
}

// EndRead undoes a successful BeginRead.
func (c *Core) EndRead() { c.reads.RUnlock() }

// Read calls fn between BeginRead and EndRead.
func (c *Core) Read(fn func(*state.State) error) error {
	if err := c.BeginRead(); err != nil {
		return err
	}
	defer c.EndRead()
	return fn(c.State())
}

// CloseReads waits for the running reads and refuses new ones, so that the state can be closed.
func (c *Core) CloseReads() {
	c.reads.Lock()
	defer c.reads.Unlock()
	c.readsClosed = true
}

// WithState runs a background task, and prevents the state from being replaced meanwhile.
func (c *Core) WithState(task func()) {
	c.longReads.RLock()
	defer c.longReads.RUnlock()
	task()
}

// Exclusive calls fn while no read or background task is running.
func (c *Core) Exclusive(fn func() error) error {
	c.longReads.Lock()
	defer c.longReads.Unlock()
	c.reads.Lock()
	defer c.reads.Unlock()
	return fn()
}
