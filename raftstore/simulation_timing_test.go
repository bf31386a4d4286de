package raftstore

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/test/randtest"
)

// inQuietWorld runs test in simulated time, with three nodes, a fast network and no faults.
func inQuietWorld(t *testing.T, test func(t *testing.T, w *world)) {
	seed := randtest.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, seed, time.Minute)
		w.profile = profile{
			electionTimeout: time.Second, rpcTimeout: 10 * time.Second,
			minDelay: 200 * time.Microsecond, maxDelay: 500 * time.Microsecond,
			segmentBytes: 16 << 10, logBytes: 4 << 20, memTableBytes: 256 << 10, inMemory: 1000,
		}
		defer w.running.Wait()
		w.running.Add(1) // raft's goroutines add to it, which must not start from zero
		defer w.running.Done()
		for _, n := range w.nodes {
			n.ensureUp()
			defer n.down(100, "the test has ended")
		}
		test(t, w)
	})
}

// roles waits for a leader, and returns it and the other nodes in the order of their ids.
func (w *world) roles() (leader *process, followers []*simNode) {
	if leader = w.awaitLeader(time.Minute); leader == nil {
		w.t.FailNow()
	}
	return leader, slices.DeleteFunc(slices.Clone(w.nodes), func(n *simNode) bool { return n == leader.node })
}

// commit commits entries, one after the other, and returns how long that took.
func (l *process) commit(entries int) time.Duration {
	l.w.t.Helper()
	began := time.Now()
	for range entries {
		if _, err := l.engine.Accounts().Create(context.Background(), "test"); err != nil {
			l.w.t.Fatalf("%s: commit: %v", l.name, err)
		}
	}
	return time.Since(began)
}

// freeze stops the node's messages and its log until thaw is called.
func (l *process) freeze() (thaw func()) {
	held := make(chan struct{})
	l.held.Store(&held)
	return func() {
		l.held.Store(nil)
		close(held)
	}
}

// awaitCaughtUp waits until the node reports that it has caught up, and returns its status.
func (n *simNode) awaitCaughtUp(within time.Duration) Status {
	n.w.t.Helper()
	for end := time.Now().Add(within); ; sleep(time.Millisecond) {
		s := n.process.Load().raft.Status()
		if s.Leader != "" && !s.CatchingUp {
			return s
		}
		if time.Now().After(end) {
			n.w.t.Fatalf("%s has not caught up after %s: %+v", n.id, within, s)
		}
	}
}

func TestFailoverTakesLessThanOneAndAHalfTimeouts(t *testing.T) {
	for name, behind := range map[string]int{"equal logs": -1, "first follower behind": 0, "second follower behind": 1} {
		t.Run(name, func(t *testing.T) {
			inQuietWorld(t, func(t *testing.T, w *world) {
				var took []time.Duration
				for range 12 {
					old, followers := w.roles()
					sleep(w.chance.between(2*time.Second, 3*time.Second))
					cut := func(by int) {
						if behind >= 0 {
							w.net.change(old.node.address(), followers[behind].address(), func(l *simLink) { l.cuts += by })
						}
					}
					cut(1)
					old.commit(1)
					killed := time.Now()
					old.node.down(100, "killed")
					leader, _ := w.roles()
					leader.commit(1)
					took = append(took, time.Since(killed))
					cut(-1)
					old.node.ensureUp()
				}
				slices.Sort(took)
				// raft's own random timer may split a vote, which is rare.
				if took[len(took)-3] > 1500*time.Millisecond {
					t.Errorf("more than two failovers took longer than 1.5 s: %v", took)
				}
			})
		})
	}
}

// Once a returned follower reports that it has caught up, the other follower can be stopped.
func TestReturnedFollowerCatchesUpImmediately(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		t.Run(fmt.Sprint("snapshot=", snapshot), func(t *testing.T) {
			inQuietWorld(t, func(t *testing.T, w *world) {
				leader, followers := w.roles()
				for _, n := range followers {
					n.awaitCaughtUp(time.Second)
				}
				for i, away := range []time.Duration{22 * time.Second, 35 * time.Second} {
					n := followers[i]
					n.leave()
					if took := leader.commit(1); took > 50*time.Millisecond {
						t.Errorf("a commit without %s took %s", n.id, took)
					}
					leader.commit(200)
					if snapshot {
						leader.truncateLog()
					}
					sleep(away)
					want := leader.raft.Status().Committed
					n.ensureUp()
					if s := n.awaitCaughtUp(1500 * time.Millisecond); s.Applied < want {
						t.Fatalf("%s reports that it has caught up at entry %d of %d", n.id, s.Applied, want)
					}
				}
				if restored := w.restored.Load(); snapshot != (restored > 0) {
					t.Errorf("%d snapshots were restored", restored)
				}
			})
		})
	}
}

// truncateLog takes a snapshot that leaves minTrailing entries in the log.
func (l *process) truncateLog() {
	if err := l.raft.raft.Snapshot().Error(); err != nil {
		l.w.t.Fatal(err)
	}
}

func TestLeaderResumesAfterFailedSnapshot(t *testing.T) {
	inQuietWorld(t, func(t *testing.T, w *world) {
		leader, followers := w.roles()
		n := followers[0]
		n.leave()
		leader.commit(200)
		leader.truncateLog()
		n.ensureUp()
		for end := time.Now().Add(time.Minute); w.snapshots.Load() == 0; sleep(100 * time.Microsecond) {
			if time.Now().After(end) {
				t.Fatal("no snapshot is sent")
			}
		}
		n.down(100, "killed while a snapshot is sent")
		sleep(25 * time.Second)
		if leader.raft.snapshots.Sending() {
			t.Error("the leader keeps a snapshot open for a node that is down")
		}
		n.ensureUp()
		n.awaitCaughtUp(1500 * time.Millisecond)
	})
}

func TestCommitDoesNotWaitForIdlePipeline(t *testing.T) {
	inQuietWorld(t, func(t *testing.T, w *world) {
		leader, followers := w.roles()
		sleep(time.Second)
		thaw := followers[0].process.Load().freeze()
		leader.commit(400)
		thaw()
		sleep(5 * time.Millisecond)
		followers[1].down(100, "killed")
		if took := leader.commit(1); took > 500*time.Millisecond {
			t.Errorf("a commit that needs a follower 400 entries behind took %s", took)
		}
	})
}

func TestLeaderContextEndsWhenLeaderIsSilent(t *testing.T) {
	inQuietWorld(t, func(t *testing.T, w *world) {
		leader, followers := w.roles()
		sleep(time.Second)
		ctx, cancel := followers[1].process.Load().raft.LeaderContext(t.Context(), leader.node.id)
		defer cancel()
		if sleep(10 * time.Second); ctx.Err() != nil {
			t.Fatalf("with a healthy leader: %v", context.Cause(ctx))
		}
		defer leader.freeze()()
		if sleep(1010 * time.Millisecond); ctx.Err() == nil {
			t.Error("a request still waits for a leader that froze a second ago")
		}
	})
}

func TestLeaderContextOutlastsTransfer(t *testing.T) {
	inQuietWorld(t, func(t *testing.T, w *world) {
		leader, followers := w.roles()
		sleep(time.Second)
		ctx, cancel := followers[0].process.Load().raft.LeaderContext(t.Context(), leader.node.id)
		defer cancel()
		rafttest.NoError(t, leader.transfer(followers[0].id, followers[0].address()))
		if sleep(1500 * time.Millisecond); ctx.Err() != nil {
			t.Errorf("the former leader has no time to respond: %v", context.Cause(ctx))
		}
		if sleep(2 * time.Second); ctx.Err() == nil {
			t.Error("a request still waits for the former leader")
		}
	})
}
