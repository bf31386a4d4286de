//go:build linux

package torture

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/harepost/harepost/client"
)

// A Kind is the name of a kind of event.
type Kind string

// The kinds of events.
const (
	KillLeader        Kind = "kill leader"
	KillFollower      Kind = "kill follower"
	KillAll           Kind = "kill all"
	PauseLeader       Kind = "pause leader"
	PauseFollower     Kind = "pause follower"
	UnplugLeader      Kind = "unplug leader"
	UnplugFollower    Kind = "unplug follower"
	OneWay            Kind = "one way"
	PartialCut        Kind = "partial cut"
	FullDisk          Kind = "full disk"
	FailingDisk       Kind = "failing disk"
	RestartAll        Kind = "rolling restart"
	UpgradeAll        Kind = "rolling upgrade"
	Transfer          Kind = "transfer"
	LostDisk          Kind = "lost disk"
	CatchUp           Kind = "come back"
	KillDuringCatchUp Kind = "die coming back"
)

// A kind describes a kind of event.
type kind struct {
	name           Kind
	needsIsolation bool
	needsCluster   bool
	keepsMajority  bool // sends must be accepted again within Options.MaxOutage
	planned        bool // retries must succeed within Options.MaxRetry

	// play injects the fault, calls faultInjected right after that, and ends the fault.
	play func(*run, context.Context, *Event) error
}

var kinds []kind

func init() { // the methods refer to kinds
	kinds = []kind{
		{KillLeader, false, false, true, false, atLeader((*run).kill)},
		{KillFollower, false, true, true, false, atFollower((*run).kill)},
		{KillAll, false, false, false, false, (*run).killAll},
		{PauseLeader, false, false, true, false, atLeader((*run).pause)},
		{PauseFollower, false, true, true, false, atFollower((*run).pause)},
		{UnplugLeader, true, false, true, false, atLeader((*run).unplug)},
		{UnplugFollower, true, true, true, false, atFollower((*run).unplug)},
		{OneWay, true, true, true, false, (*run).oneWay},
		{PartialCut, true, true, true, false, (*run).partialCut},
		{FullDisk, true, false, false, false, (*run).fullDisk},
		{FailingDisk, true, false, false, false, (*run).failingDisk},
		{RestartAll, false, false, true, true, (*run).restartAll},
		{UpgradeAll, false, true, true, true, (*run).upgradeAll},
		{Transfer, false, true, true, false, (*run).transfer},
		{LostDisk, false, true, true, false, (*run).lostDisk},
		{CatchUp, false, true, true, false, (*run).catchUp},
		{KillDuringCatchUp, false, true, false, false, (*run).killDuringCatchUp},
	}
}

// A nodeFault is an event that strikes one node.
type nodeFault func(*run, context.Context, *Event, *node) error

func atLeader(f nodeFault) func(*run, context.Context, *Event) error {
	return func(r *run, ctx context.Context, e *Event) error { return f(r, ctx, e, r.watch.current()) }
}

func atFollower(f nodeFault) func(*run, context.Context, *Event) error {
	return func(r *run, ctx context.Context, e *Event) error { return f(r, ctx, e, r.follower()) }
}

// Exists reports whether k is one of the kinds of events.
func (k Kind) Exists() bool { return findKind(k) != nil }

func findKind(name Kind) *kind {
	for i := range kinds {
		if kinds[i].name == name {
			return &kinds[i]
		}
	}
	return nil
}

// randomBetween returns a random duration. Its logarithm is uniform, so that short ones
// are as frequent as long ones.
func randomBetween(r *rand.Rand, shortest, longest time.Duration) time.Duration {
	shortest = min(shortest, longest)
	d := math.Exp(math.Log(float64(shortest)) + r.Float64()*(math.Log(float64(longest))-math.Log(float64(shortest))))
	return time.Duration(d).Round(time.Millisecond)
}

// duration returns a random duration, at most Options.MaxFault.
func (r *run) duration(shortest, longest time.Duration) time.Duration {
	return randomBetween(r.random, shortest, min(longest, r.options.MaxFault))
}

// follower returns a random follower.
func (r *run) follower() *node { return r.pick(r.others(r.watch.current())) }

// leaderOrFollower returns the leader in half of all calls.
func (r *run) leaderOrFollower() *node {
	if len(r.cluster.nodes) == 1 || r.random.IntN(2) == 0 {
		return r.watch.current()
	}
	return r.follower()
}

func (r *run) pick(nodes []*node) *node { return nodes[r.random.IntN(len(nodes))] }

// others returns all nodes except one.
func (r *run) others(except *node) (others []*node) {
	for _, n := range r.cluster.nodes {
		if n != except {
			others = append(others, n)
		}
	}
	return others
}

// nodeName returns a node's id, marked if it is the leader.
func (r *run) nodeName(n *node) string {
	if n == r.watch.current() {
		return n.ID + " (leader)"
	}
	return n.ID
}

// faultInjected starts the measurement of an event.
func (r *run) faultInjected() { r.ledger.beginEvent() }

func (r *run) kill(ctx context.Context, e *Event, n *node) error {
	down := r.duration(100*time.Millisecond, 5*time.Second)
	e.describe("%s, down for %s", n.ID, down)
	n.Kill()
	r.faultInjected()
	if err := sleep(ctx, down); err != nil {
		return err
	}
	return n.start()
}

func (r *run) killAll(ctx context.Context, e *Event) error {
	order := r.random.Perm(len(r.cluster.nodes))
	e.describe("restarted in the order %v", order)
	for _, i := range order {
		if err := r.cluster.nodes[i].Process.Signal(syscall.SIGKILL); err != nil {
			return err
		}
	}
	r.faultInjected()
	r.cluster.servers.Kill()
	for _, i := range order {
		if err := sleep(ctx, r.duration(time.Millisecond, time.Second)); err != nil {
			return err
		}
		if err := r.cluster.nodes[i].start(); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) pause(ctx context.Context, e *Event, n *node) error {
	d := r.duration(200*time.Millisecond, 10*time.Second)
	e.describe("%s for %s", n.ID, d)
	if err := n.Pause(); err != nil {
		return err
	}
	r.faultInjected()
	return errors.Join(sleep(ctx, d), n.Resume())
}

// restartAll stops and starts one node after the other.
func (r *run) restartAll(ctx context.Context, e *Event) error {
	r.faultInjected()
	for _, i := range r.random.Perm(len(r.cluster.nodes)) {
		if err := r.restart(ctx, e, r.cluster.nodes[i]); err != nil {
			return err
		}
	}
	return nil
}

// restart stops and starts a node, and waits until the cluster has recovered.
func (r *run) restart(ctx context.Context, e *Event, n *node) error {
	e.describe("%s ", r.nodeName(n))
	if err := r.stop(ctx, n); err != nil {
		return err
	}
	if err := n.start(); err != nil {
		return err
	}
	return r.waitRecovered(ctx)
}

// stop stops a node with SIGTERM. A failure is recorded as a violation, not returned.
func (r *run) stop(ctx context.Context, n *node) error {
	stopping, cancel := context.WithTimeout(ctx, r.options.RecoveryTimeout)
	defer cancel()
	if !n.Running() {
		r.recordViolation("%s exited before it was stopped: %s", n.ID, n.Process.State())
	} else if err := n.Stop(stopping); err != nil {
		r.recordViolation("%v", err)
	}
	return context.Cause(ctx)
}

// transfer transfers leadership to a random follower or to a node of the leader's choice.
func (r *run) transfer(ctx context.Context, e *Event) error {
	to := ""
	if r.random.IntN(2) == 0 {
		to = r.follower().ID
		e.describe("to %s", to)
	} else {
		e.describe("to any node")
	}
	r.faultInjected()
	if _, err := r.pick(r.cluster.nodes).operator.TransferLeadership(ctx, to); err != nil {
		e.describe("; refused: %v", err)
	}
	return nil
}

// lostDisk removes a node from the cluster, and replaces it by one with an empty disk.
func (r *run) lostDisk(ctx context.Context, e *Event) error {
	n := r.leaderOrFollower()
	e.describe("%s", r.nodeName(n))
	n.Kill()
	r.faultInjected()
	through := r.pick(r.others(n))
	removing, cancel := context.WithTimeout(ctx, r.options.RecoveryTimeout)
	defer cancel()
	tried := false
	err := retry(removing, func() error {
		err := through.operator.RemoveNode(removing, n.ID, false)
		if tried && errors.Is(err, client.ErrNotFound) {
			return nil // an earlier request succeeded, and its response was lost
		}
		tried = true
		return err
	})
	if err != nil {
		return fmt.Errorf("torture: remove %s: %w", n.ID, err)
	}
	if err := n.replace(); err != nil {
		return err
	}
	if err := sleep(ctx, r.duration(100*time.Millisecond, 5*time.Second)); err != nil {
		return err
	}
	return n.start()
}
