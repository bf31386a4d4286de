package raftstore

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/raftstore/internal/snapshot"
)

// A snapshotNode is a raft node whose state machine creates account i for entry i.
type snapshotNode struct {
	t         *testing.T
	fs        vfs.FS
	id        raft.ServerID
	state     *rafttest.State
	log       *raft.InmemStore
	snapshots *SnapshotStore
	metrics   *nodeMetrics
	raft      *raft.Raft
	restores  int
}

func (n *snapshotNode) Apply(l *raft.Log) any {
	n.state.Grow(l.Index)
	return nil
}

func (n *snapshotNode) Snapshot() (raft.FSMSnapshot, error) {
	return snapshotOf{n, n.state.Applied()}, nil
}

type snapshotOf struct {
	node    *snapshotNode
	applied uint64
}

func (s snapshotOf) Persist(sink raft.SnapshotSink) error {
	if err := s.node.state.Flush(); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	sink.(*snapshot.SnapshotSink).Own(s.applied)
	return sink.Close()
}

func (snapshotOf) Release() {}

func (n *snapshotNode) Restore(source io.ReadCloser) error {
	dir, _, _, ok := snapshot.ReceivedDir(source)
	if !ok {
		return errors.New("there is nothing to restore")
	}
	n.restores++
	to := fmt.Sprintf("data/state%d", n.restores)
	if err := n.fs.Rename(dir, to); err != nil {
		return err
	}
	n.state = rafttest.NewState(n.t, n.fs, to)
	n.snapshots.SetCheckpoint(n.state.FlushAndCheckpoint)
	return nil
}

func startSnapshotNode(t *testing.T, id raft.ServerID) (*snapshotNode, raft.Transport) {
	fs := vfs.NewMem()
	n := &snapshotNode{t: t, fs: fs, id: id, state: rafttest.NewState(t, fs, "data/state"), log: raft.NewInmemStore(), metrics: newNodeMetrics()}
	var err error
	n.snapshots, err = snapshot.OpenSnapshots(snapshot.SnapshotOptions{
		FS: fs, Dir: "data/cluster/snapshots", Logger: silent,
		Sent: n.metrics.sent.add, Received: n.metrics.received.add,
		Failed: func(err error) { t.Errorf("the store failed: %v", err) },
	})
	rafttest.NoError(t, err)
	n.snapshots.SetCheckpoint(n.state.FlushAndCheckpoint)
	n.snapshots.SetLog(n.log)
	trans, err := raft.NewTCPTransport("127.0.0.1:0", nil, 2, time.Minute, io.Discard)
	rafttest.NoError(t, err)
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = id, hclog.NewNullLogger()
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = time.Minute, time.Minute, time.Minute // the test starts every election
	c.CommitTimeout, c.TrailingLogs, c.NoSnapshotRestoreOnStart = 5*time.Millisecond, 1, true
	n.raft, err = raft.NewRaft(c, n, n.log, raft.NewInmemStore(), n.snapshots, trans)
	rafttest.NoError(t, err)
	t.Cleanup(func() {
		rafttest.NoError(t, n.snapshots.Close())
		rafttest.NoError(t, n.raft.Shutdown().Error())
		trans.CloseStreams() // unblocks the other nodes' readers
		rafttest.NoError(t, trans.Close())
	})
	return n, trans
}

// A new node catches up by snapshot over TCP and applies the later entries. It then becomes the
// leader and sends a snapshot to the next node.
func TestRaftInstallsSnapshots(t *testing.T) {
	first, trans := startSnapshotNode(t, "n1")
	rafttest.NoError(t, first.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: trans.LocalAddr()}}}).Error())
	// Start the election without waiting for the heartbeat timeout.
	campaign := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	rafttest.NoError(t, trans.TimeoutNow("n1", trans.LocalAddr(), campaign, new(raft.TimeoutNowResponse)))
	for lead := range first.raft.LeaderCh() {
		if lead {
			break
		}
	}
	leads := first
	for _, id := range []raft.ServerID{"n2", "n3"} {
		for range 20 {
			rafttest.NoError(t, leads.raft.Apply([]byte("x"), 0).Error())
		}
		rafttest.NoError(t, leads.raft.Snapshot().Error())
		for range 10 {
			rafttest.NoError(t, leads.raft.Apply([]byte("x"), 0).Error()) // the copy is ahead of the snapshot
		}
		n, trans := startSnapshotNode(t, id)
		rafttest.NoError(t, leads.raft.AddVoter(id, trans.LocalAddr(), 0, 0).Error())
		var last uint64
		for range 10 {
			f := leads.raft.Apply([]byte("x"), 0)
			rafttest.NoError(t, f.Error())
			last = f.Index()
		}
		for n.raft.AppliedIndex() < last {
			select {
			case <-time.After(time.Millisecond):
			case <-t.Context().Done():
				t.Fatal("the new node never caught up")
			}
		}
		// The test may read the state only after a barrier, when the state machine is idle.
		rafttest.NoError(t, leads.raft.Barrier(0).Error())
		if err := leads.raft.LeadershipTransferToServer(id, trans.LocalAddr()).Error(); err != nil {
			t.Fatal(err)
		}
		for lead := range n.raft.LeaderCh() {
			if lead {
				break
			}
		}
		rafttest.NoError(t, n.raft.Barrier(0).Error())
		if n.restores != 1 || n.state.Applied() != last {
			t.Errorf("%s has restored %d times and is at %d, not %d", id, n.restores, n.state.Applied(), last)
		}
		if r, err := n.state.Verify(); err != nil || len(r.Findings) > 0 {
			t.Errorf("%v, %v", r.Findings, err)
		}
		if m, dir, ok := n.snapshots.Newest(); !ok || dir != "" || !m.Received {
			t.Errorf("%+v in %q", m, dir)
		}
		if names, err := leads.fs.List("data/cluster/snapshots"); err != nil || len(names) != 1 {
			t.Errorf("the sender has %q, %v; want only its snapshot", names, err)
		}
		if sent, got := leads.metrics.sent.bytes.Get(), n.metrics.received.bytes.Get(); sent == 0 || sent != got {
			t.Errorf("%d bytes were sent, %d received", sent, got)
		}
		for of, want := range map[*snapshotNode]string{
			leads: "harepost_cluster_snapshot_sent_duration_seconds_count 1\n", n: "harepost_cluster_snapshot_received_duration_seconds_count 1\n",
		} {
			var page strings.Builder
			of.metrics.set.WritePrometheus(&page)
			if !strings.Contains(page.String(), want) {
				t.Errorf("%s: no %s in\n%s", of.id, want, page.String())
			}
		}
		leads = n
	}
}
