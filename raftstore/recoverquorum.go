package raftstore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/raftstore/internal/membership"
	"github.com/harepost/harepost/raftstore/internal/snapshot"
	"github.com/harepost/harepost/wal"
)

// RecoverOptions configures RecoverQuorum.
type RecoverOptions struct {
	FS     vfs.FS
	Dir    string // the data directory, which must not be in use
	NodeID string
	Peers  []Server // the new members; nil means only this node
	// Engine is used to open the state. Its Replica, FS and Failed are overridden. Its Transport is
	// required but not used.
	Engine engine.Options
	Logger *slog.Logger
}

// Recovered is the result of RecoverQuorum.
type Recovered struct {
	OldCluster, NewCluster string
	Servers                []Server
	Rebased
	// Unproven counts the entries at the end of the log that were not known to be committed. The
	// recovery has committed them.
	Unproven uint64
	// Missing counts the entries that a received snapshot depended on and that had not arrived yet.
	// Deliveries accepted in those entries and not yet attempted are lost.
	Missing uint64
	// Known is the highest committed index that this node saw on a peer. If it exceeds Index, the
	// entries in between were acknowledged and are lost.
	Known uint64
}

// RecoverQuorum creates a new cluster from a stopped node's data after the majority is permanently
// lost. Only entries that never reached this node are lost. If several nodes survive, run it on
// each with the same Peers; the most up-to-date node becomes the leader. The cluster gets a new id,
// so returning nodes of the old cluster are refused.
//
// After an interrupted recovery the node does not start until RecoverQuorum is run again. A failure
// before the first change leaves the node usable.
//
// Unlike raft.RecoverCluster, it replays only the entries that the state lacks; see Rebase.
func RecoverQuorum(ctx context.Context, o RecoverOptions) (r Recovered, err error) {
	o.Logger = cmp.Or(o.Logger, slog.Default())
	i, err := membership.ReadIdentity(o.FS, o.Dir)
	if err != nil {
		return r, err
	}
	me := membership.RecordOf(i)
	switch {
	case me.NodeID == "":
		return r, fmt.Errorf("%w: %s is not the directory of a node of a cluster", ErrIdentity, o.Dir)
	case me.NodeID != o.NodeID:
		return r, fmt.Errorf("%w: %s belongs to node %q and --node-id is %q", ErrIdentity, o.Dir, me.NodeID, o.NodeID)
	case me.Unusable != "":
		return r, fmt.Errorf("%w: %s: %s", ErrIdentity, o.Dir, me.Unusable)
	case me.ClusterID == "" || me.Founders != nil || me.Convert:
		return r, fmt.Errorf("%w: there is nothing to recover in %s, its cluster has not been founded yet", ErrIdentity, o.Dir)
	}
	walDir := o.FS.PathJoin(o.Dir, "wal")
	servers, err := o.servers(me.Recover)
	if err != nil {
		return r, err
	}
	floors, err := membership.PeerFloors(o.FS, o.Dir)
	if err != nil {
		return r, err
	}
	for _, floor := range floors {
		r.Known = max(r.Known, floor)
	}
	// Fail before writing anything if another process has the log open.
	store, err := logstore.OpenStore(walDir, logstore.StoreOptions{WAL: wal.Options{FS: o.FS}, Logger: o.Logger})
	if err != nil {
		return r, err
	}
	if err := store.Close(); err != nil {
		return r, err
	}
	r.OldCluster, r.Servers = me.ClusterID, servers
	r.NewCluster = recoveredID(me.ClusterID, me.Recovered+1, servers)
	mark := func() error {
		return membership.UpdateRecord(i, func(s *membership.Record) error {
			s.Recover = &membership.Recovery{ClusterID: r.NewCluster, Servers: servers}
			return nil
		})
	}
	if err := r.rebase(ctx, &o, mark); err != nil {
		return r, fmt.Errorf("raftstore: recover %s: %w", o.Dir, err)
	}
	// The peer records describe the old cluster.
	if err := membership.ForgetPeers(o.FS, o.Dir); err != nil {
		return r, err
	}
	return r, membership.UpdateRecord(i, func(s *membership.Record) error {
		s.ClusterID, s.Since, s.Recover = r.NewCluster, 1, nil
		s.Recovered++
		return nil
	})
}

// servers returns the new members, sorted by id. begun is an interrupted recovery, or nil.
func (o *RecoverOptions) servers(begun *membership.Recovery) ([]Server, error) {
	list := slices.Clone(o.Peers)
	if list == nil && begun != nil {
		return begun.Servers, nil
	}
	if list == nil {
		disk, err := inspectLog(o.FS, o.Dir, "wal")
		if err != nil {
			return nil, err
		}
		for _, s := range disk.configuration.Servers {
			if string(s.ID) == o.NodeID {
				return []Server{{ID: o.NodeID, Address: string(s.Address)}}, nil
			}
		}
		return nil, fmt.Errorf("%w: node %s is not in the last configuration of its log: list its id and address in the --peers file", ErrIdentity, o.NodeID)
	}
	slices.SortFunc(list, func(a, b Server) int { return cmp.Compare(a.ID, b.ID) })
	self := false
	for k, s := range list {
		if err := ValidNodeID(s.ID); err != nil {
			return nil, err
		}
		if s.Address == "" {
			return nil, fmt.Errorf("raftstore: --peers: node %s has no address", s.ID)
		}
		for _, other := range list[:k] {
			if other.ID == s.ID || other.Address == s.Address {
				return nil, fmt.Errorf("raftstore: --peers: the nodes %s and %s have the same id or address", other.ID, s.ID)
			}
		}
		self = self || s.ID == o.NodeID && !s.NonVoter
	}
	if !self {
		return nil, fmt.Errorf("raftstore: --peers: the file must list node %s, which owns this directory, as a voter", o.NodeID)
	}
	return list, nil
}

// recoveredID derives the new cluster's id, so that all nodes recovered with the same peers agree.
func recoveredID(old string, recovered uint64, servers []Server) string {
	text, err := json.Marshal(servers)
	if err != nil {
		panic(fmt.Sprintf("raftstore: servers as JSON: %v", err)) // cannot happen for strings and bools
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "recovered\n%s\n%d\n%s", old, recovered, text))
	return hex.EncodeToString(sum[:16])
}

func serversConfiguration(servers []Server) raft.Configuration {
	var c raft.Configuration
	for _, s := range servers {
		server := raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)}
		if s.NonVoter {
			server.Suffrage = raft.Nonvoter
		}
		c.Servers = append(c.Servers, server)
	}
	return c
}

// rebase replays the log into an engine and replaces it with a snapshot. It calls mark, possibly
// twice, before any change that makes the directory unusable in the old cluster.
func (r *Recovered) rebase(ctx context.Context, o *RecoverOptions, mark func() error) error {
	replica := &offline{logger: o.Logger, mark: mark}
	replica.begin = func(m engine.Machine) (err error) {
		if err := mark(); err != nil {
			return err
		}
		if r.Missing, err = m.GiveUp(); err != nil {
			return err
		}
		b := Rebase{Machine: m, Store: replica.store, Snapshots: replica.snapshots, Configuration: serversConfiguration(r.Servers)}
		if r.Rebased, err = b.run(ctx); err == nil && r.Index == 0 {
			err = errors.New("the node has no log entries, no snapshot and no state")
		}
		return err
	}
	eo := o.Engine
	eo.FS, eo.Replica, eo.Failed = o.FS, replica, func(error) {}
	eo.Logger = cmp.Or(eo.Logger, o.Logger)
	e, err := engine.Open(o.Dir, eo)
	if err != nil {
		return err
	}
	r.Unproven = replica.unproven
	return e.Close()
}

// offline is a replica that never leads. It replays the whole log and then calls begin.
type offline struct {
	mark   func() error // optional; called before possibly uncommitted entries are applied
	begin  func(engine.Machine) error
	logger *slog.Logger

	opts      engine.LogOptions
	store     *Store
	snapshots *SnapshotStore
	unproven  uint64 // number of entries after the applied index
}

var (
	_ engine.Replica = (*offline)(nil)
	_ engine.Log     = offlineLog{}
)

// Prepare implements engine.Replica, as Node does.
func (f *offline) Prepare(fs vfs.FS, dir string) (restore string, err error) {
	f.snapshots, err = snapshot.OpenSnapshots(snapshot.SnapshotOptions{FS: fs, Dir: fs.PathJoin(dir, ClusterDir, snapshotDir), Logger: f.logger})
	if err != nil {
		return "", err
	}
	newest, data, ok := f.snapshots.Newest()
	if !ok || data == "" {
		return "", nil
	}
	return data, replaceLog(fs, dir, &newest, f.logger)
}

// LeadsAlone implements engine.Replica. No other node can supply missing entries.
func (f *offline) LeadsAlone() bool { return true }

// OpenLog implements engine.Replica.
func (f *offline) OpenLog(o engine.LogOptions) (engine.Log, error) {
	store, err := logstore.OpenStore(o.Dir, logstore.StoreOptions{
		WAL:    wal.Options{FS: o.FS, SegmentBytes: o.SegmentBytes},
		Failed: o.Machine.Failed, Logger: o.Logger,
	})
	if err != nil {
		return nil, err
	}
	f.opts, f.store = o, store
	last, err := store.LastIndex()
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	if last > o.Applied {
		f.unproven = last - o.Applied
	}
	if f.unproven > 0 && f.mark != nil {
		if err := f.mark(); err != nil {
			return nil, errors.Join(err, store.Close())
		}
	}
	return offlineLog{f}, nil
}

type offlineLog struct{ *offline }

// Replay implements engine.Log. Every entry counts as committed.
func (l offlineLog) Replay(from uint64, fn func(engine.Committed) error) error {
	first, _ := l.store.FirstIndex() // FirstIndex and LastIndex never fail
	last, _ := l.store.LastIndex()
	if last < from {
		return nil
	}
	return l.store.Replay(max(from, first), func(w wal.Entry) error {
		return engine.EachCommand(w, func(cmd []byte) error {
			return fn(engine.Committed{Index: uint64(w.Index), Cmd: cmd})
		})
	})
}

// FirstIndex implements engine.Log. The entries between a snapshot's applied index and its raft
// index carry no commands, so they do not count as missing; see Node.checkConsistency.
func (l offlineLog) FirstIndex() uint64 {
	first, _ := l.store.FirstIndex() // never fails
	if s, _, ok := l.snapshots.Newest(); ok && l.opts.Applied >= s.Applied && first <= s.Index+1 {
		return min(first, l.opts.Low)
	}
	return first
}

// Start implements engine.Log.
func (l offlineLog) Start() error {
	l.store.Start()
	return l.begin(l.opts.Machine)
}

// Append implements engine.Log.
func (l offlineLog) Append(uint64, []byte, any) error { return engine.ErrNotLeader }

// AppendBatch implements engine.Log.
func (l offlineLog) AppendBatch(uint64, []engine.Proposal) error { return engine.ErrNotLeader }

// AppendLater implements engine.Log.
func (l offlineLog) AppendLater(uint64, []byte, any) error { return engine.ErrNotLeader }

// MayDispatch implements engine.Log.
func (l offlineLog) MayDispatch() bool { return false }

// OldestProtocol implements engine.Log.
func (l offlineLog) OldestProtocol() (protocol int, node string) { return 0, "" }

// Scrub implements engine.Log.
func (l offlineLog) Scrub(context.Context) error { return engine.ErrNotLeader }

// Release implements engine.Log. The log is emptied as a whole, see Rebase.
func (l offlineLog) Release(uint64) error { return nil }

// CopyTo implements engine.Log.
func (l offlineLog) CopyTo(string, uint64) (uint64, error) { return 0, engine.ErrNotLeader }

// MaxCommandBytes implements engine.Log.
func (l offlineLog) MaxCommandBytes() int { return l.store.MaxEntryBytes() }

// Bytes implements engine.Log.
func (l offlineLog) Bytes() int64 { return l.store.SizeBytes() }

// NoSpace implements engine.Log.
func (l offlineLog) NoSpace() error { return l.store.NoSpace() }

// Close implements engine.Log.
func (l offlineLog) Close() error { return errors.Join(l.store.Close(), l.snapshots.Close()) }
