package raftstore

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/raftstore/internal/membership"
	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/raftstore/internal/snapshot"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/wal"
)

// clustered returns the directory of n1, the survivor of a three-node cluster. It has a snapshot,
// followed by entries that are not known to be committed.
func clustered(t *testing.T) *dataDir {
	t.Helper()
	h := newDataDir(t)
	e := h.open(nil)
	h.send(e, 40)
	rafttest.NoError(t, e.Close())
	i := openIdentity(t, h.fs, "n1")
	rafttest.NoError(t, i.BeginConversion())
	e = h.open(converting(i))
	rafttest.NoError(t, e.Close())
	// Run as a single node to append those entries.
	e = h.open(nil)
	h.send(e, 40)
	rafttest.NoError(t, e.Close())
	s := openStoreOf(t, h.fs)
	last, err := s.LastIndex()
	rafttest.NoError(t, err)
	rafttest.NoError(t, s.StoreLog(&raft.Log{Index: last + 1, Term: 7, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(rafttest.ThreeServers())}))
	rafttest.NoError(t, s.SetUint64(logstore.KeyCurrentTerm, 9))
	rafttest.NoError(t, s.Close())
	// n2 has acknowledged committed entries that n1 lacks.
	m, err := NewMembership(MembershipOptions{FS: h.fs, Dir: "data", Identity: i, Address: "a1", Logger: silent})
	rafttest.NoError(t, err)
	m.Opened(func() (uint64, uint64) { return last, 7 })
	rafttest.NoError(t, m.Greet(t.Context()))
	hello, err := json.Marshal(membership.Hello{Protocol: Protocol, Commands: engine.Protocol, ClusterID: i.ClusterID(), NodeID: "n2", Directory: "d", Since: 1, Address: "a2", Incarnations: []Incarnation{{Number: 1, ID: "x"}}})
	rafttest.NoError(t, err)
	m.Handle(t.Context(), "/internal/v1/hello", "n2", hello)
	rafttest.NoError(t, m.Admit("n2"))
	m.Observe("n2", Acknowledgement{LastLog: last + 5, Match: last + 5, Committed: last + 3})
	rafttest.NoError(t, m.Close())
	return h
}

func openStoreOf(t *testing.T, fs vfs.FS) *Store {
	t.Helper()
	s, err := logstore.OpenStore("data/wal", logstore.StoreOptions{WAL: wal.Options{FS: fs, SegmentBytes: 256 << 10}, Logger: silent})
	rafttest.NoError(t, err)
	s.Start()
	return s
}

func (h *dataDir) recoverWith(node string, peers ...Server) (Recovered, error) {
	return RecoverQuorum(h.t.Context(), RecoverOptions{FS: h.fs, Dir: "data", NodeID: node, Peers: peers, Engine: h.options(nil), Logger: silent})
}

func TestRecoverQuorumFromOneNode(t *testing.T) {
	for name, peers := range map[string][]Server{
		"alone":        nil,
		"with another": {{ID: "n3", Address: "b3"}, {ID: "n1", Address: "b1"}},
	} {
		t.Run(name, func(t *testing.T) {
			h := clustered(t)
			disk, err := inspectLog(h.fs, "data", "wal")
			rafttest.NoError(t, err)
			r, err := h.recoverWith("n1", peers...)
			rafttest.NoError(t, err)
			if r.Index != disk.last || r.Term != 7 || r.Known != disk.last+2 || r.NewCluster == r.OldCluster || r.Unproven == 0 {
				t.Errorf("recovery returned %+v for a log ending at %d", r, disk.last)
			}
			i, err := membership.ReadIdentity(h.fs, "data")
			rafttest.NoError(t, err)
			if s := membership.RecordOf(i); s.ClusterID != r.NewCluster || s.Recover != nil || s.Recovered != 1 {
				t.Errorf("node.json contains %+v", s)
			}
			after, err := inspectLog(h.fs, "data", "wal")
			rafttest.NoError(t, err)
			if after.last != disk.last || len(after.configuration.Servers) != max(1, len(peers)) || after.configuration.Servers[0].ID != "n1" {
				t.Errorf("log and snapshot contain %+v", after)
			}
			s := openStoreOf(t, h.fs)
			first, _ := s.FirstIndex()
			if term, err := logstore.CurrentTerm(s); first != 0 || term != 9 || err != nil {
				t.Errorf("the log begins at %d, raft's term is %d, %v", first, term, err)
			}
			rafttest.NoError(t, s.Close())
			floors, err := membership.PeerFloors(h.fs, "data")
			rafttest.NoError(t, err)
			if len(floors) != 0 {
				t.Error("the old peer records were kept")
			}
			openIdentity(t, h.fs, "n1")
			if peers == nil {
				h.leadsAlone()
			}
		})
	}
}

// leadsAlone starts the recovered node and checks that it leads and has all deliveries.
func (h *dataDir) leadsAlone() {
	h.t.Helper()
	_, trans := raft.NewInmemTransport("a1")
	e := h.open(NewNode(Config{ID: "n1", Transport: trans, Logger: silent, ElectionTimeout: 100 * time.Millisecond}))
	h.awaitReady(e)
	h.requireAcked(e)
	h.send(e, 10)
	h.requireAcked(e)
	rafttest.NoError(h.t, e.Close())
}

// awaitReady waits until the engine accepts sends.
func (h *dataDir) awaitReady(e *engine.Engine) {
	h.t.Helper()
	deadline := time.After(time.Minute)
	for tick := time.NewTicker(5 * time.Millisecond); e.Ready() != nil; {
		select {
		case <-tick.C:
		case <-deadline:
			h.t.Fatal("the node did not become the leader: ", e.Ready())
		}
	}
}

// Of two recovered nodes, the one with the higher last term leads. The other discards its longer,
// uncommitted tail.
func TestRecoveryDiscardsLongerLogOfLowerTerm(t *testing.T) {
	h := clustered(t)
	other := *h
	other.fs = h.fs.CrashClone(vfs.CrashCloneCfg{})
	i, err := membership.ReadIdentity(other.fs, "data")
	rafttest.NoError(t, err)
	rafttest.NoError(t, membership.UpdateRecord(i, func(s *membership.Record) error { s.NodeID, s.Directory = "n3", "d3"; return nil }))
	disk, err := inspectLog(h.fs, "data", "wal")
	rafttest.NoError(t, err)
	store := func(fs vfs.FS, term uint64, entries uint64) {
		s := openStoreOf(t, fs)
		for n := range entries {
			rafttest.NoError(t, s.StoreLog(&raft.Log{Index: disk.last + 1 + n, Term: term, Type: raft.LogNoop}))
		}
		rafttest.NoError(t, s.Close())
	}
	store(h.fs, 9, 1)
	store(other.fs, 8, 3)
	peers := []Server{{ID: "n1", Address: "b1"}, {ID: "n3", Address: "b3"}}
	first, err := h.recoverWith("n1", peers...)
	rafttest.NoError(t, err)
	second, err := other.recoverWith("n3", peers...)
	rafttest.NoError(t, err)
	if first.Index >= second.Index || first.Term <= second.Term || first.NewCluster != second.NewCluster {
		t.Fatalf("the recoveries returned %+v and %+v", first, second)
	}
	_, t1 := raft.NewInmemTransport("b1")
	_, t3 := raft.NewInmemTransport("b3")
	t1.Connect("b3", t3)
	t3.Connect("b1", t1)
	e1 := h.open(NewNode(Config{ID: "n1", Transport: t1, Logger: silent, ElectionTimeout: 300 * time.Millisecond}))
	e3 := other.open(NewNode(Config{ID: "n3", Transport: t3, Logger: silent, ElectionTimeout: 300 * time.Millisecond}))
	h.awaitReady(e1)
	h.send(e1, 10) // acknowledged by both
	h.requireAcked(e1)
	rafttest.NoError(t, e1.Close())
	rafttest.NoError(t, e3.Close())
}

// After a snapshot, the log may start beyond the applied index, because raft's own entries never
// reach the state.
func TestANodeThatGotASnapshotIsRecovered(t *testing.T) {
	h := clustered(t)
	_, err := h.recoverWith("n1") // empties the log and leaves a snapshot at a configuration entry
	rafttest.NoError(t, err)
	disk, err := inspectLog(h.fs, "data", "wal")
	rafttest.NoError(t, err)
	s := openStoreOf(t, h.fs)
	rafttest.NoError(t, s.StoreLog(&raft.Log{Index: disk.last + 1, Term: 9, Type: raft.LogNoop}))
	rafttest.NoError(t, s.Close())
	r, err := h.recoverWith("n1")
	rafttest.NoError(t, err)
	if r.Index != disk.last+1 {
		t.Errorf("recovery returned %+v for a log ending at %d", r, disk.last+1)
	}
	h.leadsAlone()
}

// A received state may depend on entries that have not arrived yet. The recovery continues without
// them and reports their number.
func TestANodeWhoseStateIsAheadOfItsLogIsRecovered(t *testing.T) {
	harnesstest.Long(t)
	h := clustered(t)
	e := h.open(nil)
	paused := true
	_, err := e.Destinations().Change(t.Context(), h.account, engine.DestinationRef{Host: h.target.Host, Port: h.target.Port}, engine.DestinationChange{Paused: &paused})
	rafttest.NoError(t, err)
	h.send(e, 5) // they stay in memory, and in the log
	rafttest.NoError(t, e.Close())
	applied, low, err := snapshot.PeekState(h.fs, "data/state")
	rafttest.NoError(t, err)
	var accepts []uint64
	s := openStoreOf(t, h.fs)
	rafttest.NoError(t, s.Replay(low, func(w wal.Entry) error {
		if command.IsAccept(w.Data) {
			accepts = append(accepts, uint64(w.Index))
		}
		return nil
	}))
	const lost = 2
	cut := accepts[len(accepts)-lost]
	rafttest.NoError(t, s.DeleteRange(cut, applied))
	rafttest.NoError(t, s.Close())
	r, err := h.recoverWith("n1")
	rafttest.NoError(t, err)
	if r.Index != applied || r.Missing != applied+1-cut {
		t.Errorf("the node recovered %+v; the state was at %d and the log ended before %d", r, applied, cut)
	}
	h.acked = h.acked[:len(h.acked)-lost]
	h.leadsAlone()
}

func TestRecoveredIDDependsOnlyOnItsInputs(t *testing.T) {
	i := openIdentity(t, vfs.NewMem(), "n1")
	rafttest.NoError(t, i.BeginConversion())
	foundedID := i.ClusterID()
	two := []Server{{ID: "n1", Address: "b1"}, {ID: "n3", Address: "b3"}}
	again := []Server{{ID: "n1", Address: "b1"}, {ID: "n3", Address: "b3"}}
	if recoveredID("c", 1, two) != recoveredID("c", 1, again) {
		t.Error("equal inputs gave different ids")
	}
	for _, other := range []string{recoveredID("d", 1, two), recoveredID("c", 2, two), recoveredID("c", 1, two[:1])} {
		if other == recoveredID("c", 1, two) || len(other) != len(foundedID) {
			t.Errorf("%q is not another cluster's id", other)
		}
	}
}

func TestRecoverQuorumRefusesInvalidRequests(t *testing.T) {
	h := newDataDir(t)
	_, err := h.recoverWith("n1")
	rafttest.ErrorContains(t, err, ErrIdentity, "not the directory of a node of a cluster")
	h = clustered(t)
	_, err = h.recoverWith("n2")
	rafttest.ErrorContains(t, err, ErrIdentity, `"n1"`, "--node-id")
	for _, peers := range [][]Server{
		{{ID: "n2", Address: "a2"}}, {{ID: "n1", Address: "a1", NonVoter: true}}, {{ID: "n1"}},
		{{ID: "n1", Address: "a1"}, {ID: "n2", Address: "a1"}}, {{ID: "n1", Address: "a1"}, {ID: "n1", Address: "a2"}},
		{{ID: "n1", Address: "a1"}, {ID: "?", Address: "a2"}},
	} {
		if _, err := h.recoverWith("n1", peers...); err == nil {
			t.Errorf("%v was accepted", peers)
		}
	}
	e := h.open(nil) // locks the log like a running server
	_, err = h.recoverWith("n1")
	rafttest.ErrorContains(t, err, wal.ErrLocked)
	rafttest.NoError(t, e.Close())
	before := rafttest.ReadFile(t, h.fs, "data/cluster/node.json")
	i, err := membership.ReadIdentity(h.fs, "data")
	rafttest.NoError(t, err)
	if membership.RecordOf(i).Recover != nil || len(before) == 0 {
		t.Error("a refused recovery has begun")
	}
}

// An interrupted recovery prevents a start until it is run again.
func TestInterruptedRecoveryResumes(t *testing.T) {
	h := clustered(t)
	i, err := membership.ReadIdentity(h.fs, "data")
	rafttest.NoError(t, err)
	rafttest.NoError(t, membership.UpdateRecord(i, func(s *membership.Record) error {
		s.Recover = &membership.Recovery{ClusterID: "x", Servers: []Server{{ID: "n1", Address: "b1"}}}
		return nil
	}))
	_, err = OpenIdentity(h.fs, "data", "n1")
	rafttest.ErrorContains(t, err, ErrIdentity, "recover", "again")
	r, err := h.recoverWith("n1")
	rafttest.NoError(t, err)
	if len(r.Servers) != 1 || r.Servers[0].Address != "b1" {
		t.Errorf("the node recovered with %v", r.Servers)
	}
	openIdentity(t, h.fs, "n1")
}

// A node with the new cluster's configuration and the old cluster's id would be a second leader of
// the old cluster. So a recovery is recorded first, even if it commits no entry.
func TestRecoveryIsRecordedBeforeConfigurationChanges(t *testing.T) {
	h := newDataDir(t)
	e := h.open(nil)
	h.send(e, 5)
	rafttest.NoError(t, e.Close())
	i := openIdentity(t, h.fs, "n1")
	rafttest.NoError(t, i.BeginConversion())
	rafttest.NoError(t, h.open(converting(i)).Close())

	var crashed *vfs.MemFS
	fs := rafttest.OnChange(h.fs, func(op errorfs.Op) error {
		if strings.HasSuffix(op.Path, "meta.json") && crashed == nil {
			crashed = h.fs.CrashClone(vfs.CrashCloneCfg{})
		}
		return nil
	})
	r, err := RecoverQuorum(t.Context(), RecoverOptions{FS: fs, Dir: "data", NodeID: "n1", Engine: h.options(nil), Logger: silent})
	rafttest.NoError(t, err)
	if crashed == nil || r.Unproven > 0 {
		t.Fatalf("the recovery wrote no snapshot, or committed entries: %+v", r)
	}
	_, err = OpenIdentity(crashed, "data", "n1")
	rafttest.ErrorContains(t, err, ErrIdentity, "recover", "again")
}

// A missing key file is detected only after the replay. The node can then still rejoin its old
// cluster, unless the replay applied possibly uncommitted entries.
func TestARecoveryWithoutTheKeyFile(t *testing.T) {
	h := newDataDir(t)
	keys, err := seal.ParseKeyring([]byte("k1:" + base64.StdEncoding.EncodeToString(make([]byte, 32))))
	rafttest.NoError(t, err)
	h.keys = keys
	e := h.open(nil)
	h.send(e, 10)
	rafttest.NoError(t, e.Close())
	i := openIdentity(t, h.fs, "n1")
	rafttest.NoError(t, i.BeginConversion())
	rafttest.NoError(t, h.open(converting(i)).Close())
	h.keys = nil
	locked := func() {
		t.Helper()
		if _, err := h.recoverWith("n1"); err == nil || !strings.Contains(err.Error(), "key file") {
			t.Fatalf("the node recovered without the keys: %v", err)
		}
	}
	locked()
	openIdentity(t, h.fs, "n1")

	disk, err := inspectLog(h.fs, "data", "wal")
	rafttest.NoError(t, err)
	s := openStoreOf(t, h.fs)
	rafttest.NoError(t, s.StoreLog(&raft.Log{Index: disk.last + 1, Term: 7, Type: raft.LogNoop}))
	rafttest.NoError(t, s.SetUint64(logstore.KeyCurrentTerm, 7))
	rafttest.NoError(t, s.Close())
	locked()
	_, err = OpenIdentity(h.fs, "data", "n1")
	rafttest.ErrorContains(t, err, ErrIdentity, "recover", "again")
	h.keys = keys
	r, err := h.recoverWith("n1")
	rafttest.NoError(t, err)
	if r.Index != disk.last+1 {
		t.Errorf("recovery returned %+v for a log ending at %d", r, disk.last+1)
	}
	openIdentity(t, h.fs, "n1")
	h.leadsAlone()
}
