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

	"github.com/harepost/harepost/internal/harness"
)

// dataBytes is --max-data-bytes in runs with Options.Away. The log may take a quarter of
// it, and keeps a quarter of that for a node that has not responded for droppedAfter.
func (o *Options) dataBytes() int { return max(64<<20, o.Away<<10) }

// awayBytes is the size of the sends while a node is away. Together, and compressed, they
// are about twice what the log keeps.
func (o *Options) awayBytes() int { return o.dataBytes() / 16 * 3 / o.Away }

const droppedAfter = 11 * time.Second

// An absence is a node that was down while the others dropped log entries that it lacks.
type absence struct {
	node      *node
	index     uint64             // which the others had applied when it was started again
	restarted time.Time          // when that was
	processes []*harness.Process // of the node, since then
}

// start starts a node, which may be another one.
func (a *absence) start(n *node) error {
	err := n.start()
	if err == nil && n == a.node {
		a.processes = append(a.processes, n.Process)
	}
	return err
}

// beginAbsence kills a node, makes sends that it will lack, has the others shorten their
// logs, and starts the node.
func (r *run) beginAbsence(ctx context.Context, e *Event) (*absence, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.options.RecoveryTimeout, errors.New("the others did not accept sends and make snapshots in time"))
	defer cancel()
	n := r.follower()
	n.Kill()
	began := time.Now()
	var lastIndex uint64 // the node has no entry after it
	for _, other := range r.others(n) {
		s, err := other.status(ctx)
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
	for _, other := range r.others(n) { // either may lead when the node returns
		if err := r.dropLog(ctx, other, lastIndex); err != nil {
			return nil, err
		}
		s, err := other.status(ctx)
		if err != nil {
			return nil, err
		}
		a.index = max(a.index, s.AppliedIndex)
	}
	a.restarted = time.Now()
	return a, a.start(n)
}

// dropLog has a node make snapshots until its log begins after the entry that follows
// index. What the log keeps depends on the size of its entries: sends between the
// snapshots add to it.
func (r *run) dropLog(ctx context.Context, n *node, index uint64) error {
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

// firstLogIndex returns the index of the first entry in the node's log. The name of a
// segment begins with that of its first entry.
func (n *node) firstLogIndex() (uint64, error) {
	segments, err := filepath.Glob(filepath.Join(n.DataDir, "wal", "*-*.wal"))
	if err != nil || len(segments) == 0 {
		return 0, fmt.Errorf("torture: %s has no log segments: %w", n.ID, err)
	}
	first, _, _ := strings.Cut(filepath.Base(slices.Min(segments)), "-")
	return strconv.ParseUint(first, 10, 64)
}

// endAbsence waits until the node has recovered, and returns how many snapshots it has
// logged that it received.
func (r *run) endAbsence(ctx context.Context, e *Event, a *absence) (snapshots int, err error) {
	if err := r.recovered(ctx); err != nil {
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

// comeBack has a node catch up by a snapshot.
func (r *run) comeBack(ctx context.Context, e *Event) error {
	r.faultInjected()
	a, err := r.beginAbsence(ctx, e)
	if err != nil {
		return err
	}
	snapshots, err := r.endAbsence(ctx, e, a)
	if err == nil && snapshots == 0 {
		r.broken("event %d, %s, %s: the node recovered without a snapshot", e.Number, e.Kind, e.What)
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

// phases are in the order in which one absence can have them all.
var phases = []phase{
	{"sending", true, func(receiver, sender *node) bool {
		return hasFile(sender, "cluster/snapshots/checkpoint-*") && hasFile(receiver, "cluster/snapshots/incoming-*/data")
	}},
	{"receiving", false, func(receiver, _ *node) bool { return hasFile(receiver, "cluster/snapshots/incoming-*/data") }},
	{"received", false, func(receiver, _ *node) bool { return hasFile(receiver, "cluster/snapshots/[0-9]*/data") }},
	// The snapshot's state is being moved to its place, or the old one is still there.
	{"restoring", false, func(receiver, _ *node) bool { return hasFile(receiver, "state.*") }},
}

func hasFile(n *node, pattern string) bool {
	found, _ := filepath.Glob(filepath.Join(n.DataDir, pattern)) // fails for a malformed pattern only
	return len(found) > 0
}

// maxAbsences bounds how often a node is taken away until it was killed in all phases.
// Some are short.
const maxAbsences = 6

// dieComingBack has a node catch up by a snapshot, and kills it or the sender in each
// phase.
func (r *run) dieComingBack(ctx context.Context, e *Event) error {
	r.faultInjected()
	left := phases
	for range maxAbsences {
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
	if len(left) > 1 { // the last is too short to be sure of
		r.broken("event %d, %s, %s: no node was killed while %s", e.Number, e.Kind, e.What, left[0].name)
	}
	return nil
}

// killInPhase kills a node in a phase and starts it again. hit is false if the phase had
// passed before the node was dead.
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
