package raftstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/raftstore/internal/membership"
	"github.com/harepost/harepost/raftstore/internal/snapshot"
	"github.com/harepost/harepost/wal"
)

// A Rebase replaces a log with a snapshot of the current state, from which a new cluster starts.
// The whole log counts as committed. Machine must have applied it and must not be leading, and no
// entry may be stored concurrently.
type Rebase struct {
	Machine       engine.Machine
	Store         *Store // must be started
	Snapshots     *SnapshotStore
	Configuration raft.Configuration
	OwnTerm       bool // give the snapshot raft's current term instead of the last entry's
}

// Rebased is the position of the snapshot that replaced a log.
type Rebased struct{ Index, Term uint64 }

// run flushes the state, publishes a snapshot of it and empties the log. Each step is durable
// before the next begins, and run may be repeated after a crash. The steps establish, in order:
//
//	the state needs nothing of the log up to Index
//	raft's term is at least Term
//	the snapshot records that the cluster begins at Index, with Configuration
//	the log is empty, its next entry is Index+1
//
// Index is 0 if the log, the snapshots and the state are all empty.
func (r *Rebase) run(ctx context.Context) (Rebased, error) {
	applied, err := r.Machine.Settle()
	if err != nil {
		return Rebased{}, err
	}
	durable, low, err := r.Machine.Flush(ctx)
	if err != nil {
		return Rebased{}, err
	}
	if durable < applied || low <= applied {
		return Rebased{}, fmt.Errorf("the state is durable up to %d and needs the log from %d, but must be complete up to %d", durable, low, applied)
	}
	end, err := r.end(durable)
	if err != nil || end.Index == 0 {
		return end, err
	}
	if err := logstore.RaiseTerm(r.Store, end.Term); err != nil {
		return end, err
	}
	// Record the configuration as if it were entry 1.
	if err := r.Snapshots.Publish(end.Index, end.Term, r.Configuration, 1, durable); err != nil {
		return end, err
	}
	if err := r.Store.Replace(end.Index, end.Term); err != nil {
		return end, err
	}
	r.Store.Hold(end.Index + 1)
	return end, nil
}

// end returns the highest position of the log, the snapshot and the state. A received state may be
// ahead of the other two. Its term is unknown, so raft's current term serves as an upper bound.
func (r *Rebase) end(applied uint64) (Rebased, error) {
	term, err := logstore.CurrentTerm(r.Store)
	if err != nil {
		return Rebased{}, err
	}
	last, err := r.Store.LastIndex()
	if err != nil {
		return Rebased{}, err
	}
	newest, _, _ := r.Snapshots.Newest()
	end := Rebased{Index: max(last, newest.Index, applied), Term: term}
	switch {
	case end.Index == last && last > 0:
		var entry raft.Log
		if err := r.Store.GetLog(last, &entry); err != nil {
			return end, err
		}
		end.Term = entry.Term
	case end.Index == newest.Index:
		end.Term = newest.Term
	}
	if r.OwnTerm {
		end.Term = max(end.Term, term, 1)
	}
	return end, nil
}

// ConvertSingle turns a single node's log into the log of a new cluster's first node, which is at
// address. Call it after Identity.BeginConversion and before raft starts. It may be repeated after
// a crash, and does nothing unless Identity.Converting is true.
func ConvertSingle(ctx context.Context, i *Identity, m engine.Machine, s *Store, snapshots *SnapshotStore, address string) error {
	if !i.Converting() {
		return nil
	}
	me := membership.RecordOf(i)
	c := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(me.NodeID), Address: raft.ServerAddress(address)}}}
	// In a directory that was detached from a cluster, entries of term 1 follow entries of higher
	// terms, so the last entry's term may be too low.
	r := Rebase{Machine: m, Store: s, Snapshots: snapshots, Configuration: c, OwnTerm: true}
	end, err := r.run(ctx)
	if err != nil {
		return fmt.Errorf("raftstore: convert a single node to a cluster: %w", err)
	}
	return membership.UpdateRecord(i, func(s *membership.Record) error {
		s.Convert = false
		if end.Index == 0 {
			s.Founders = []membership.Founder{{ID: s.NodeID, Directory: s.Directory, Address: address}} // for Found
		}
		return nil
	})
}

// detachedDir is the name of ClusterDir while Detach deletes it.
const detachedDir = ClusterDir + ".detached"

// Detach turns the directory of a stopped cluster node into the directory of a single node. It keeps
// the data and removes the cluster's files.
//
// It refuses if the cluster has other members, because they would make the same deliveries. Set
// force if they are permanently gone. Unacknowledged entries at the end of the log then count as
// committed.
func Detach(fs vfs.FS, dir, walDir, stateDir string, force bool) error {
	detached := fs.PathJoin(dir, detachedDir)
	is, err := InCluster(fs, dir)
	if err != nil {
		return fmt.Errorf("raftstore: detach: %w", err)
	}
	if !is {
		if _, err := fs.Stat(detached); err == nil { // finish an interrupted Detach
			return fs.RemoveAll(detached)
		}
		return fmt.Errorf("%w: %s is not the directory of a node of a cluster", ErrIdentity, dir)
	}
	if err := mayDetach(fs, dir, walDir, stateDir, force); err != nil {
		return err
	}
	if err := fs.RemoveAll(detached); err != nil {
		return fmt.Errorf("raftstore: detach: %w", err)
	}
	if err := fs.Rename(fs.PathJoin(dir, ClusterDir), detached); err != nil {
		return fmt.Errorf("raftstore: detach: %w", err)
	}
	if err := osfile.SyncDir(fs, dir); err != nil {
		return fmt.Errorf("raftstore: detach: %w", err)
	}
	return fs.RemoveAll(detached)
}

func mayDetach(fs vfs.FS, dir, walDir, stateDir string, force bool) error {
	i, err := membership.ReadIdentity(fs, dir)
	if err != nil {
		return err
	}
	s := membership.RecordOf(i)
	pending := func(what string) error {
		return fmt.Errorf("%w: %s: %s: start it once as node %s of its cluster, stop it, then detach it", ErrIdentity, dir, what, s.NodeID)
	}
	if s.Recover != nil {
		return fmt.Errorf("%w: `harepost cluster recover` was interrupted in %s: run it again first", ErrIdentity, dir)
	}
	if s.Promise != nil && !force {
		return pending("a cluster was about to be founded")
	}
	disk, err := inspectLog(fs, dir, walDir)
	if err != nil {
		return err
	}
	if disk.received {
		return pending("a received snapshot is not restored yet")
	}
	if _, err := fs.Stat(fs.PathJoin(dir, stateDir+".new")); !oserror.IsNotExist(err) {
		return pending("a received snapshot is not restored yet")
	}
	applied, _, err := snapshot.PeekState(fs, fs.PathJoin(dir, stateDir))
	if err != nil {
		return fmt.Errorf("raftstore: detach: %w", err)
	}
	if applied > disk.last {
		return pending(fmt.Sprintf("the log ends at %d and the state at %d (if the rest is lost, `harepost cluster recover` continues without it)", disk.last, applied))
	}
	configuration := disk.configuration
	if s.Founders != nil {
		configuration = membership.FoundersConfiguration(s.Founders)
	}
	for _, server := range configuration.Servers {
		if string(server.ID) != s.NodeID && !force {
			return fmt.Errorf("%w: the cluster has other members (%s): they would make the same deliveries. Remove them first (`harepost cluster remove`), or give --force if they are gone permanently",
				ErrIdentity, membership.ServerNames(configuration.Servers))
		}
	}
	return nil
}

// logOnDisk describes the log and the snapshot of a stopped node.
type logOnDisk struct {
	last          uint64             // last index of the log, or of the snapshot if that is higher
	configuration raft.Configuration // the newest, committed or not
	received      bool               // a received snapshot is not restored yet
}

// inspectLog reads the whole log. It fails with wal.ErrLocked while a server has the log open.
func inspectLog(fs vfs.FS, dir, walDir string) (d logOnDisk, err error) {
	logger := slog.New(slog.DiscardHandler)
	store, err := logstore.OpenStore(fs.PathJoin(dir, walDir), logstore.StoreOptions{WAL: wal.Options{FS: fs}, Logger: logger})
	if err != nil {
		return d, err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	snapshots, err := snapshot.OpenSnapshots(snapshot.SnapshotOptions{FS: fs, Dir: fs.PathJoin(dir, ClusterDir, snapshotDir), Logger: logger})
	if err != nil {
		return d, err
	}
	newest, data, ok := snapshots.Newest()
	if err := snapshots.Close(); err != nil {
		return d, err
	}
	if ok {
		d.last, d.configuration, d.received = newest.Index, newest.Configuration, data != ""
	}
	first, err := store.FirstIndex()
	if err != nil || first == 0 {
		return d, err
	}
	return d, store.Replay(first, func(w wal.Entry) error {
		d.last = max(d.last, uint64(w.Index))
		if raft.LogType(w.Type) == raft.LogConfiguration {
			c, err := decodeConfiguration(w.Data)
			if err != nil {
				return fmt.Errorf("raftstore: entry %d of the log: %w", w.Index, err)
			}
			d.configuration = c
		}
		return nil
	})
}

// decodeConfiguration calls raft.DecodeConfiguration and turns its panic into an error.
func decodeConfiguration(data []byte) (c raft.Configuration, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("%v", v)
		}
	}()
	return raft.DecodeConfiguration(data), nil
}
