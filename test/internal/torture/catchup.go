//go:build linux

package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/bench/harness"
)

// dataBytes returns --max-data-bytes for runs with Options.Away. The log may use a quarter of it,
// and keeps a quarter of that for a node that has not responded for droppedAfter.
func (o *Options) dataBytes() int { return max(64<<20, o.Away<<10) }

// awayBytes returns the body size of sends made while a node is down. After compression they total
// about twice the size that the log keeps.
func (o *Options) awayBytes() int { return o.dataBytes() / 16 * 3 / o.Away }

const droppedAfter = 11 * time.Second

// An absence is a node that was down while the others dropped log entries that it lacks.
type absence struct {
	node      *node
	index     uint64             // the other nodes' applied index at the restart
	restarted time.Time          // time of the restart
	processes []*harness.Process // the node's processes since the restart
}

// start starts n, and records its process if n is the absent node.
func (a *absence) start(n *node) error {
	err := n.start()
	if err == nil && n == a.node {
		a.processes = append(a.processes, n.Process)
	}
	return err
}

// beginAbsence kills a follower, makes sends, truncates the other nodes' logs, and restarts the
// follower.
func (r *run) beginAbsence(ctx context.Context, e *Event) (*absence, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.options.RecoveryTimeout, errors.New("the others did not accept sends and make snapshots in time"))
	defer cancel()
	n := r.follower()
	n.Kill()
	began := time.Now()
	var lastIndex uint64 // the node has no entry after it
	for _, other := range r.others(n) {
		s, err := other.waitStatus(ctx)
		if err != nil {
			return nil, err
		}
		lastIndex = max(lastIndex, s.LastIndex)
	}
	if err := r.load.sendBatches(ctx, r.options.Away, r.options.awayBytes()); err != nil {
		return nil, fmt.Errorf("torture: sends while a node is away: %w", err)
	}
	e.describe("%s away for %d sends, accepted in %.1f s", n.ID, r.options.Away, time.Since(began).Seconds())
	if err := sleep(ctx, droppedAfter-time.Since(began)); err != nil {
		return nil, err
	}
	a := &absence{node: n}
	for _, other := range r.others(n) { // either may be the leader when the node returns
		if err := r.truncateLog(ctx, other, lastIndex); err != nil {
			return nil, err
		}
		s, err := other.waitStatus(ctx)
		if err != nil {
			return nil, err
		}
		a.index = max(a.index, s.AppliedIndex)
	}
	a.restarted = time.Now()
	return a, a.start(n)
}

// truncateLog takes snapshots on a node until its log no longer contains entry index+1. The log is
// truncated by size, so truncateLog makes more sends between snapshots.
func (r *run) truncateLog(ctx context.Context, n *node, index uint64) error {
	for {
		err := retry(ctx, func() error {
			_, _, err := n.operator.SnapshotNode(ctx)
			return err
		})
		if err != nil {
			return err
		}
		first, err := n.firstLogIndex()
		if err != nil || first > index+1 {
			return err
		}
		if err := r.load.sendBatches(ctx, r.options.Away/10, r.options.awayBytes()); err != nil {
			return err
		}
	}
}

// firstLogIndex returns the index of the first entry in the node's log, which is the prefix of the
// oldest segment's name.
func (n *node) firstLogIndex() (uint64, error) {
	segments, err := filepath.Glob(filepath.Join(n.DataDir, "wal", "*-*.wal"))
	if err != nil || len(segments) == 0 {
		return 0, fmt.Errorf("torture: %s has no log segments: %w", n.ID, err)
	}
	first, _, _ := strings.Cut(filepath.Base(slices.Min(segments)), "-")
	return strconv.ParseUint(first, 10, 64)
}

// endAbsence waits until the node has recovered and returns the number of snapshots it received.
func (r *run) endAbsence(ctx context.Context, e *Event, a *absence) (snapshots int, err error) {
	if err := r.waitRecovered(ctx); err != nil {
		return 0, err
	}
	e.describe(", recovered after %.1f s", time.Since(a.restarted).Seconds())
	for _, p := range a.processes {
		for line := range strings.Lines(p.Stderr.String()) {
			var l struct {
				Msg      string
				Received bool
				Bytes    int64
				Took     string
			}
			if json.Unmarshal([]byte(line), &l) == nil && l.Msg == "snapshot" && l.Received {
				snapshots++
				e.describe(", by a snapshot of %.1f MB, received in %s", float64(l.Bytes)/1e6, l.Took)
			}
		}
	}
	return snapshots, nil
}

// catchUp makes a node catch up from a snapshot.
func (r *run) catchUp(ctx context.Context, e *Event) error {
	r.faultInjected()
	a, err := r.beginAbsence(ctx, e)
	if err != nil {
		return err
	}
	snapshots, err := r.endAbsence(ctx, e, a)
	if err == nil && snapshots == 0 {
		r.recordViolation("event %d, %s, %s: the node recovered without a snapshot", e.Number, e.Kind, e.What)
	}
	return err
}

// A phase is a part of a snapshot transfer, in which the sender or the receiver is killed.
// Files in their data directories show when it is reached.
type phase struct {
	name       string
	killSender bool
	reached    func(receiver, sender *node) bool
}

// phases are ordered so that a single absence can cover them all.
var phases = []phase{
	{"sending", true, func(receiver, sender *node) bool {
		return hasFile(sender, "cluster/snapshots/checkpoint-*") && hasFile(receiver, "cluster/snapshots/incoming-*/data")
	}},
	{"receiving", false, func(receiver, _ *node) bool { return hasFile(receiver, "cluster/snapshots/incoming-*/data") }},
	{"received", false, func(receiver, _ *node) bool { return hasFile(receiver, "cluster/snapshots/[0-9]*/data") }},
	// The snapshot's state is being moved into place, or the old state is not yet deleted.
	{"restoring", false, func(receiver, _ *node) bool { return hasFile(receiver, "state.*") }},
}

func hasFile(n *node, pattern string) bool {
	found, _ := filepath.Glob(filepath.Join(n.DataDir, pattern)) // fails for a malformed pattern only
	return len(found) > 0
}

// Phases are found by polling, so a busy machine can miss them. These bound the absences in which a
// run tries to kill a node in every phase. The last phase is too short to hit reliably, and optional.
const (
	maxAbsences         = 30
	maxOptionalAbsences = 6
)

// killDuringCatchUp makes a node catch up from a snapshot, and kills it or the sender in each
// phase.
func (r *run) killDuringCatchUp(ctx context.Context, e *Event) error {
	r.faultInjected()
	left := phases
	for absences := 0; absences < maxOptionalAbsences || len(left) > 1 && absences < maxAbsences; absences++ {
		a, err := r.beginAbsence(ctx, e)
		if err != nil {
			return err
		}
		for hit := true; hit && len(left) > 0; {
			if hit, err = r.killInPhase(ctx, a, left[0]); err != nil {
				return err
			}
			if hit {
				e.describe(", killed while %s", left[0].name)
				left = left[1:]
			}
		}
		if _, err := r.endAbsence(ctx, e, a); err != nil || len(left) == 0 {
			return err
		}
		e.describe("; not killed while %s: ", left[0].name)
	}
	e.describe("given up")
	if len(left) > 1 {
		return fmt.Errorf("no node was killed while %s", left[0].name)
	}
	return nil
}

// killInPhase kills a node during a phase and restarts it. hit is false if the phase ended before
// the node exited.
func (r *run) killInPhase(ctx context.Context, a *absence, p phase) (hit bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.options.RecoveryTimeout, fmt.Errorf("%s does not catch up", a.node.ID))
	defer cancel()
	sender := r.watch.current()
	caughtUp := make(chan error, 1)
	go func() { // ends with ctx
		caughtUp <- retry(ctx, func() error {
			s, err := a.node.status(ctx)
			if err == nil && s.AppliedIndex < a.index {
				err = fmt.Errorf("%s has applied entry %d of %d", a.node.ID, s.AppliedIndex, a.index)
			}
			return err
		})
	}()
	for !p.reached(a.node, sender) {
		interval := 5 * time.Millisecond
		if hasFile(a.node, "cluster/snapshots/*/data") { // phases may end within a millisecond
			interval = 100 * time.Microsecond
		}
		select {
		case err := <-caughtUp:
			return false, err
		case <-time.After(interval):
		}
	}
	target := a.node
	if p.killSender {
		target = sender
	}
	target.Kill()
	hit = p.reached(a.node, sender)
	cancel()
	<-caughtUp
	return hit, a.start(target)
}
