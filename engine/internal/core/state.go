package core

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// Memory is the part of a [state.State] that needs no Pebble, and so works after a snapshot has
// replaced and closed that state. Only BeginRead, Read and WithState give access to the rows.
type Memory interface {
	Directory() *state.Directory
	Backlog(state.Lane) (state.Backlog, bool)
	Pending() int64
	PendingOf(account.ID) int64
	Job(account.ID, job.ID) (job.Job, bool)
	Jobs(account.ID) []job.Job
	JobsWhere(account.ID, func(*job.Job) bool) []job.Job
	RunningJobs() []job.Job
	CheckJobCapacity(*job.Job) error
	Protocol() int
	Erased() uint64
}

// State returns the memory of the current state.
func (c *Core) State() Memory { return c.state.Load() }

// BeginRead returns the state and keeps it open until EndRead. After CloseReads it returns
// ErrClosed, and EndRead must not be called.
func (c *Core) BeginRead() (*state.State, error) {
	c.reads.RLock()
	if c.readsClosed {
		c.reads.RUnlock()
		return nil, ErrClosed
	}
	return c.state.Load(), nil
}

// EndRead undoes a successful BeginRead.
func (c *Core) EndRead() { c.reads.RUnlock() }

// Read calls fn between BeginRead and EndRead.
func (c *Core) Read(fn func(*state.State) error) error {
	st, err := c.BeginRead()
	if err != nil {
		return err
	}
	defer c.EndRead()
	return fn(st)
}

// CloseReads waits for the running reads and refuses new ones, so that the state can be closed.
func (c *Core) CloseReads() {
	c.reads.Lock()
	defer c.reads.Unlock()
	c.readsClosed = true
}

// WithState runs a background task, and prevents the state from being replaced meanwhile.
func (c *Core) WithState(task func(*state.State)) {
	c.longReads.RLock()
	defer c.longReads.RUnlock()
	task(c.state.Load())
}

// Exclusive calls fn while no read or background task is running.
func (c *Core) Exclusive(fn func() error) error {
	c.longReads.Lock()
	defer c.longReads.Unlock()
	c.reads.Lock()
	defer c.reads.Unlock()
	return fn()
}
