package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/limits/space"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/panics"
)

var errDiskStalled = fmt.Errorf("%w: the disk does not respond", ErrOverloaded)

// Ready returns nil while sends are accepted. It returns ErrNotLeader on a follower, ErrOverloaded
// while the disk is full or a write has hung for 30 seconds, and ErrStorageFull while the data is at its
// limit. Any other error means that the engine has failed, is closed, or has data that was restored as a copy.
func (e *Engine) Ready() error {
	if err := e.core.Err(); err != nil {
		return err
	}
	if !e.core.IsLeader() {
		return ErrNotLeader
	}
	if err := e.core.Lineage().Err(); err != nil {
		return err
	}
	if e.logDisk.isStalled() {
		return errDiskStalled
	}
	if e.space.IsShort() {
		return core.ErrDiskFull
	}
	if e.quota.IsFull() {
		return ErrStorageFull
	}
	return nil
}

// FitToLead returns an error if this node should not become the leader: it lacks encryption keys,
// its disk is full or hangs, or a state file is damaged.
func (e *Engine) FitToLead() error {
	switch {
	case e.DamagedFiles() > 0:
		return errors.New("one of its state files is damaged")
	case e.Locked():
		return errors.New("it lacks keys of the encrypted data")
	case e.logDisk.isStalled():
		return errors.New("its disk does not respond")
	case e.space.IsShort():
		return errors.New("its disk is full")
	}
	return nil
}

// Locked reports whether the data is encrypted with keys that this node lacks. Such a node keeps a
// complete replica, but cannot be the leader.
func (e *Engine) Locked() bool { return e.vault.Locked() }

// DamagedFiles returns how many damaged state files reads have found since the start.
func (e *Engine) DamagedFiles() int { return e.state().DamagedFiles() }

// An Outage is a failure of the server's proxy, resolver or sockets.
type Outage = core.Outage

// Outages returns the outages for which this node has postponed an attempt in the last seconds.
func (e *Engine) Outages() []Outage { return e.core.Outages.Current(e.core.Now()) }

// logLocked logs that this follower lacks encryption keys.
func (e *Engine) logLocked(err error) {
	e.opts.Logger.Error("this node lacks keys of the encrypted data: it runs as a follower and exits if it is elected; start it with the key file that the other nodes have", "error", err)
}

const quiescePoll = 5 * time.Millisecond

// Quiesce prevents new attempts, and waits until those in flight are recorded or ctx ends. A new
// leader then has no attempt to repeat. Sends are still accepted. Attempts start again after Resume
// or in the next term.
func (e *Engine) Quiesce(ctx context.Context) error {
	d := e.dispatcher()
	d.SetQuiesced(true)
	tick := time.Tick(quiescePoll)
	for d.Unfinished() > 0 {
		select {
		case <-tick:
			if err := e.core.FailedErr(); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Resume undoes Quiesce, even if Quiesce returned an error. It has no effect on a follower.
func (e *Engine) Resume() { e.dispatcher().SetQuiesced(false) }

// Now returns the time of the engine's clock. That is Options.Now, except for an hour after it was
// set back.
func (e *Engine) Now() time.Time { return e.core.Now() }

// ClockLeap returns how far the system clock has leapt ahead, or back if it is negative, for the hour
// in which the engine doubts it. Otherwise it returns 0.
func (e *Engine) ClockLeap() time.Duration { return e.core.Clock.Lead() }

// DiskUsage describes the storage of this node.
type DiskUsage = space.Usage

// maxUsageWait is how long DiskUsage waits for a measurement. A hanging disk blocks one: Pebble's metrics
// wait for the sync of its manifest, and a network file system asks its server for the free space.
const maxUsageWait = time.Second

// DiskUsage returns the current use of this node's storage, or the last known use while the disk hangs.
func (e *Engine) DiskUsage() (DiskUsage, error) {
	measured, timeout := make(chan error, 1), time.After(maxUsageWait)
	select {
	case e.measuring <- struct{}{}:
		go func() { // Close waits for the read
			measured <- panics.Catch(func() error { return e.core.Read(e.measureUsage) })
			<-e.measuring
		}()
		select {
		case err := <-measured:
			if err != nil {
				return DiskUsage{}, err
			}
		case <-timeout:
		}
	case <-timeout:
	}
	return *e.usage.Load(), nil
}

// measureUsage stores the result of DiskUsage. It always returns nil, and has the form that core.Read takes.
func (e *Engine) measureUsage(st *state.State) error {
	u := DiskUsage{
		DataBytes: e.quota.DataBytes(st), LimitBytes: e.opts.MaxDataBytes, FreeBytes: -1, TotalBytes: -1,
		Full: e.core.Space.IsFull(), Forecast: e.outlook.Forecast(),
	}
	if disk, err := e.opts.FS.GetDiskUsage(e.dir); err == nil {
		u.FreeBytes, u.TotalBytes = int64(disk.AvailBytes), int64(disk.TotalBytes)
	}
	e.usage.Store(&u)
	return nil
}

// IsDiskStalled reports whether a write or a sync of this node's log hangs.
func (e *Engine) IsDiskStalled() bool { return e.logDisk.isStalled() }
