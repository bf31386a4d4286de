//go:build linux

package torture

import (
	"context"
	"fmt"
	"time"
)

// unplug cuts a node off from everything.
func (r *run) unplug(ctx context.Context, e *Event, n *node) error {
	d := r.duration(time.Second, 30*time.Second)
	e.describe("%s for %s", n.ID, d)
	if err := r.cluster.net.disconnect(n.index); err != nil {
		return err
	}
	r.ledger.noteUnplugged(n.index)
	r.faultInjected()
	if err := sleep(ctx, d); err != nil {
		return err
	}
	return r.cluster.net.reconnect(n.index)
}

// A link is one direction of a connection between nodes.
type link struct{ from, to *node }

// cut drops all packets on some links for a while.
func (r *run) cut(ctx context.Context, e *Event, what string, links ...link) error {
	d := r.duration(time.Second, 30*time.Second)
	e.describe("%s for %s", what, d)
	for _, l := range links {
		if err := r.cluster.net.block(l.from.index, l.to.index); err != nil {
			return err
		}
	}
	r.faultInjected()
	if err := sleep(ctx, d); err != nil {
		return err
	}
	for _, l := range links {
		if err := r.cluster.net.unblock(l.from.index, l.to.index); err != nil {
			return err
		}
	}
	return nil
}

// oneWay cuts links in one direction only.
func (r *run) oneWay(ctx context.Context, e *Event) error {
	leader := r.watch.current()
	others := r.others(leader)
	one := r.pick(others)
	switch r.random.IntN(5) {
	case 0:
		return r.cut(ctx, e, leader.ID+" (leader) to both others", link{leader, others[0]}, link{leader, others[1]})
	case 1:
		return r.cut(ctx, e, "both others to "+leader.ID+" (leader)", link{others[0], leader}, link{others[1], leader})
	case 2:
		return r.cut(ctx, e, fmt.Sprintf("%s (leader) to %s", leader.ID, one.ID), link{leader, one})
	case 3:
		return r.cut(ctx, e, fmt.Sprintf("%s to %s (leader)", one.ID, leader.ID), link{one, leader})
	default:
		return r.cut(ctx, e, fmt.Sprintf("%s to %s, both followers", others[1].ID, others[0].ID), link{others[1], others[0]})
	}
}

// partialCut separates the leader from one follower. The third node reaches both.
func (r *run) partialCut(ctx context.Context, e *Event) error {
	leader := r.watch.current()
	one := r.pick(r.others(leader))
	return r.cut(ctx, e, fmt.Sprintf("%s (leader) and %s", leader.ID, one.ID), link{leader, one}, link{one, leader})
}

// maxDiskFault bounds how long a disk is full or failing.
const maxDiskFault = 15 * time.Second

// fullDisk leaves a node 1 to 16 MiB of disk, and makes large sends.
func (r *run) fullDisk(ctx context.Context, e *Event) error {
	n := r.leaderOrFollower()
	leave := int64(1+r.random.IntN(16)) << 20
	e.describe("%s, %d MiB left", r.nodeName(n), leave>>20)
	if err := n.disk.fill(leave); err != nil {
		return err
	}
	r.faultInjected()
	if err := r.sendLarge(ctx, n, r.duration(2*time.Second, maxDiskFault)); err != nil {
		return err
	}
	e.mayExit = n // a write may have failed just before the space is freed
	return n.disk.free()
}

// failingDisk makes a node's writes fail until the node exits, and then repairs the disk.
func (r *run) failingDisk(ctx context.Context, e *Event) error {
	n := r.leaderOrFollower()
	e.describe("%s", r.nodeName(n))
	failing, cancel := context.WithTimeout(ctx, r.options.RecoveryTimeout)
	defer cancel()
	if err := n.disk.fail(failing); err != nil {
		return err
	}
	r.faultInjected()
	if err := r.awaitStorageExit(ctx, e, n); err != nil {
		return err
	}
	if err := sleep(ctx, r.duration(100*time.Millisecond, 2*time.Second)); err != nil {
		return err
	}
	if err := n.disk.repair(ctx); err != nil {
		return err
	}
	return n.start()
}

const (
	// exitStorageFailed is the exit status of a server whose disk has failed.
	exitStorageFailed = 3
	// maxStorageExit bounds the wait for that exit. It only ends the wait for a node that never exits.
	maxStorageExit = time.Minute
)

// awaitStorageExit waits for a node on a failing disk to exit with exitStorageFailed. Any other
// outcome is a violation. The node is not running afterwards, unless there is an error.
//
// At first only writes to new blocks fail. The kernel may report that as a full disk, on which a
// node rightly keeps running. So if the node has not exited after maxDiskFault, all its writes fail.
func (r *run) awaitStorageExit(ctx context.Context, e *Event, n *node) error {
	if err := r.sendLarge(ctx, n, maxDiskFault); err != nil {
		return err
	}
	if n.Running() {
		e.describe("; file system aborted")
		if err := n.disk.abort(); err != nil {
			return err
		}
		if err := r.sendLarge(ctx, n, maxStorageExit); err != nil {
			return err
		}
	}
	if n.Running() {
		e.describe("; killed, since it did not exit")
		r.recordViolation("%s did not exit within %s although all its writes failed", n.ID, maxStorageExit)
		n.Kill()
		return nil
	}
	e.describe("; it exited: %s", n.Process.State())
	if n.Process.ExitCode() != exitStorageFailed {
		r.recordViolation("%s ended with %s on a failing disk, want exit status %d", n.ID, n.Process.State(), exitStorageFailed)
	}
	return nil
}

// sendLarge makes large sends until n exits, for at most d.
func (r *run) sendLarge(ctx context.Context, n *node, d time.Duration) error {
	r.load.large.Store(true)
	defer r.load.large.Store(false)
	return n.waitExit(ctx, d)
}
