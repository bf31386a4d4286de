package membership

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/raftstore/internal/peernet"
)

const (
	identityName    = "node.json"
	identityVersion = 1

	// maxIncarnations bounds the incarnations that a node remembers. A peer that knows only an
	// older incarnation trusts the node.
	maxIncarnations = 128
)

// ErrIdentity means that a data directory belongs to another node or must not be used again.
var ErrIdentity = errors.New("raftstore: the data directory is not this node's")

// An Incarnation is one run of the process on a data directory. Its random ID distinguishes
// two copies of a directory that have reached the same incarnation number.
type Incarnation struct {
	Number uint64 `json:"incarnation"` // 1 is the first
	ID     string `json:"id"`
}

// Founder is a member of a cluster's first configuration, as it was when the cluster was agreed on.
type Founder struct {
	ID        string `json:"id"`
	Directory string `json:"directory"`
	Address   string `json:"address"`
}

// A Proposal describes a cluster that is being founded; see Membership.Form. A node that has
// promised to join it joins no other, unless the coordinator abandons the proposal.
type Proposal struct {
	ClusterID   string    `json:"cluster_id"`
	Number      uint64    `json:"number"` // increases with each proposal of the coordinator
	Coordinator Founder   `json:"coordinator"`
	Founders    []Founder `json:"founders"` // includes the coordinator; sorted by id
}

func (p *Proposal) same(q *Proposal) bool {
	return p != nil && q != nil && p.ClusterID == q.ClusterID && p.Number == q.Number && p.Coordinator.Directory == q.Coordinator.Directory
}

// A Record is the content of node.json. It is copied by value, so its slices must be replaced
// instead of modified.
type Record struct {
	ClusterID    string        `json:"cluster_id,omitempty"` // empty: none yet
	NodeID       string        `json:"node_id"`
	Directory    string        `json:"directory"`       // random id of the data directory
	Since        uint64        `json:"since,omitempty"` // index of the configuration that added the node
	Incarnations []Incarnation `json:"lives"`           // incarnations, oldest first

	Promise   *Proposal `json:"promise,omitempty"`
	Proposals uint64    `json:"proposals,omitempty"`  // how many this node has made
	Founders  []Founder `json:"founders,omitempty"`   // set until the first configuration is in the log
	Convert   bool      `json:"converting,omitempty"` // while a single node's log becomes a cluster's
	Recovered uint64    `json:"recovered,omitempty"`  // number of completed quorum recoveries
	Recover   *Recovery `json:"recovering,omitempty"` // set during a quorum recovery
	Unusable  string    `json:"unusable,omitempty"`   // why the directory must not be used again
}

func (s *Record) incarnation() Incarnation { return s.Incarnations[len(s.Incarnations)-1] }

// A Server is an entry in a peers file, which has the format of raft's peers.json.
type Server struct {
	ID       string `json:"id"`
	Address  string `json:"address"`
	NonVoter bool   `json:"non_voter,omitempty"`
}

// A Recovery describes an unfinished quorum recovery.
type Recovery struct {
	ClusterID string   `json:"cluster_id"`
	Servers   []Server `json:"servers"`
}

// An Identity is a node's durable identity, stored in DIR/cluster/node.json. It is safe for
// concurrent use, and changes are on disk when a method returns. The lock of the write-ahead log
// keeps other processes out of the directory.
type Identity struct {
	fs   vfs.FS
	path string

	mu     sync.Mutex // held across the write; changes are rare
	record Record
}

// OpenIdentity starts a new incarnation of the node in the data directory dir, and creates
// node.json if necessary. It does not convert a single node's log; see BeginConversion. It refuses
// the directory of another node or of a removed node, a damaged file, and a file of a newer
// version.
func OpenIdentity(fs vfs.FS, dir, nodeID string) (*Identity, error) {
	if err := peernet.ValidNodeID(nodeID); err != nil {
		return nil, err
	}
	i, err := ReadIdentity(fs, dir)
	if err != nil {
		return nil, err
	}
	next := i.record
	if next.NodeID == "" {
		next = Record{NodeID: nodeID, Directory: randomID()}
	}
	if err := next.usable(dir, nodeID); err != nil {
		return nil, err
	}
	incarnation := Incarnation{Number: 1, ID: randomID()}
	if len(next.Incarnations) > 0 {
		incarnation.Number = next.incarnation().Number + 1
	}
	next.Incarnations = append(slices.Clone(next.Incarnations[max(0, len(next.Incarnations)+1-maxIncarnations):]), incarnation)
	if err := makeClusterDir(fs, dir); err != nil {
		return nil, err
	}
	if err := i.write(next); err != nil {
		return nil, err
	}
	return i, nil
}

// ReadIdentity reads node.json without starting an incarnation. The record is empty if the file
// does not exist.
func ReadIdentity(fs vfs.FS, dir string) (*Identity, error) {
	i := &Identity{fs: fs, path: fs.PathJoin(dir, ClusterDir, identityName)}
	ok, err := readChecked(fs, i.path, identityVersion, &i.record)
	if errors.Is(err, ErrDamaged) {
		return nil, fmt.Errorf("%w\nThis node's identity cannot be read. On any other node run `harepost cluster remove` with its id, "+
			"empty this directory and start it with --join; if there is no other node, restore a backup", err)
	}
	if err != nil {
		return nil, err
	}
	if ok && (i.record.NodeID == "" || i.record.Directory == "" || len(i.record.Incarnations) == 0) {
		return nil, fmt.Errorf("%w: %s is incomplete", ErrDamaged, i.path)
	}
	return i, nil
}

func (s *Record) usable(dir, nodeID string) error {
	switch {
	case s.NodeID != nodeID:
		return fmt.Errorf("%w: %s belongs to node %q and --node-id is %q: give the directory of %q, or --node-id %s",
			ErrIdentity, dir, s.NodeID, nodeID, nodeID, s.NodeID)
	case s.Unusable != "":
		return fmt.Errorf("%w: %s: %s", ErrIdentity, dir, s.Unusable)
	case s.Recover != nil:
		return fmt.Errorf("%w: `harepost cluster recover` was interrupted in %s: run it again", ErrIdentity, dir)
	}
	return nil
}

func makeClusterDir(fs vfs.FS, dir string) error {
	if err := fs.MkdirAll(fs.PathJoin(dir, ClusterDir), 0o700); err != nil {
		return fmt.Errorf("raftstore: make %s: %w", fs.PathJoin(dir, ClusterDir), err)
	}
	// The directory entry must be as durable as the files in the directory.
	for _, d := range []string{dir, fs.PathDir(dir)} {
		if d == "" {
			d = "."
		}
		if err := osfile.SyncDir(fs, d); err != nil {
			return fmt.Errorf("raftstore: sync %s: %w", d, err)
		}
	}
	return nil
}

// InCluster reports whether dir belongs to a cluster node. A single node must not open it then.
func InCluster(fs vfs.FS, dir string) (bool, error) {
	_, err := fs.Stat(fs.PathJoin(dir, ClusterDir, identityName))
	if oserror.IsNotExist(err) {
		return false, nil
	}
	return err == nil, err
}

// randomID returns 128 random bits in hexadecimal.
func randomID() string {
	var b [16]byte
	rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

func (i *Identity) write(next Record) error {
	if err := writeChecked(i.fs, i.path, identityVersion, next); err != nil {
		return err
	}
	i.record = next
	return nil
}

func (i *Identity) get() Record {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.record
}

// change applies fn to the record and saves it. If fn fails, nothing is written.
func (i *Identity) change(fn func(*Record) error) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	next := i.record
	if err := fn(&next); err != nil {
		return err
	}
	return i.write(next)
}

// NodeID returns the node's id.
func (i *Identity) NodeID() string { return i.get().NodeID }

// ClusterID returns the cluster's id, or "" if the node belongs to no cluster.
func (i *Identity) ClusterID() string { return i.get().ClusterID }

// Incarnation returns the current incarnation.
func (i *Identity) Incarnation() Incarnation {
	s := i.get()
	return s.incarnation()
}

// Converting reports whether the log is a single node's log that awaits raftstore.ConvertSingle.
// All entries of such a log are committed.
func (i *Identity) Converting() bool { return i.get().Convert }

// BeginConversion marks a single node's directory as the first node of a new cluster. Call
// raftstore.ConvertSingle next, before raft starts. BeginConversion is idempotent.
func (i *Identity) BeginConversion() error {
	return i.change(func(s *Record) error {
		switch {
		case s.Convert:
		case s.ClusterID != "":
			return fmt.Errorf("%w: it is a node of the cluster %s already", ErrIdentity, s.ClusterID)
		case s.Promise != nil:
			return fmt.Errorf("%w: it has promised to join the cluster that node %q is founding", ErrIdentity, s.Promise.Coordinator.ID)
		default:
			s.ClusterID, s.Since, s.Convert = randomID(), 1, true
		}
		return nil
	})
}

// errSuperseded means that a concurrent change made an update obsolete. Nothing was written.
var errSuperseded = errors.New("raftstore: superseded by a concurrent change")

// release withdraws the promise to an abandoned proposal.
func (i *Identity) release(p *Proposal) error {
	return i.change(func(s *Record) error {
		if s.ClusterID != "" || !s.Promise.same(p) {
			return errSuperseded
		}
		s.Promise = nil
		return nil
	})
}

// propose saves the node's own proposal as its promise, replacing its previous proposal.
func (i *Identity) propose(p *Proposal) error {
	return i.change(func(s *Record) error {
		if s.ClusterID != "" || s.Promise != nil && s.Promise.Coordinator.Directory != s.Directory {
			return errSuperseded
		}
		s.Promise, s.Proposals = p, p.Number
		return nil
	})
}

// adopt makes the node a founder of the cluster that it has promised to join.
func (i *Identity) adopt(p *Proposal) error {
	return i.change(func(s *Record) error {
		if !s.Promise.same(p) || s.ClusterID != "" {
			return errSuperseded
		}
		s.ClusterID, s.Since, s.Founders, s.Promise = p.ClusterID, 1, p.Founders, nil
		return nil
	})
}

// join records that the configuration at index since added the node to a cluster.
func (i *Identity) join(clusterID string, since uint64) error {
	return i.change(func(s *Record) error {
		if s.ClusterID != "" && s.ClusterID != clusterID {
			return fmt.Errorf("%w: it is a node of the cluster %s already", ErrIdentity, s.ClusterID)
		}
		s.ClusterID, s.Since, s.Promise = clusterID, since, nil
		return nil
	})
}

// markUnusable durably records why the directory must not be used again.
func (i *Identity) markUnusable(why string) error {
	return i.change(func(s *Record) error { s.Unusable = why; return nil })
}

// Found writes the first configuration to a founder's log before raft starts. All founders write
// the same entry. On later starts it only checks that a founder's log has not been emptied.
//
// raft.BootstrapCluster is not used because it cannot resume after a crash between writing the term
// and writing the configuration.
func (i *Identity) Found(logs raft.LogStore, stable raft.StableStore, snaps raft.SnapshotStore) error {
	me := i.get()
	founders := me.Founders
	last, err := logs.LastIndex()
	if err != nil {
		return fmt.Errorf("raftstore: found the cluster: %w", err)
	}
	list, err := snaps.List()
	if err != nil {
		return fmt.Errorf("raftstore: found the cluster: %w", err)
	}
	empty := last == 0 && len(list) == 0
	switch {
	case founders == nil && empty && me.Since == 1 && !me.Convert:
		return fmt.Errorf("%w: node %s had a log and it is gone: run `harepost cluster remove %s` on another node, empty the directory and start it with --join; "+
			"if there is no other node, restore a backup", ErrIdentity, me.NodeID, me.NodeID)
	case founders == nil:
		return nil
	}
	if empty {
		if err := logstore.RaiseTerm(stable, 1); err != nil {
			return fmt.Errorf("raftstore: found the cluster: %w", err)
		}
		first := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(FoundersConfiguration(founders))}
		if err := logs.StoreLog(first); err != nil {
			return fmt.Errorf("raftstore: found the cluster: %w", err)
		}
	}
	return i.change(func(s *Record) error { s.Founders = nil; return nil })
}

// FoundersConfiguration returns the first configuration of a cluster.
func FoundersConfiguration(founders []Founder) raft.Configuration {
	var c raft.Configuration
	for _, f := range founders {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(f.ID), Address: raft.ServerAddress(f.Address)})
	}
	return c
}

// RecordOf returns i's record, for the offline operations of package raftstore. It is not a
// method, because the methods of Identity are part of that package's public API.
func RecordOf(i *Identity) Record { return i.get() }

// UpdateRecord applies fn to i's record and saves it. If fn fails, nothing is written.
func UpdateRecord(i *Identity, fn func(*Record) error) error { return i.change(fn) }
