package raftstore

import (
	"io"
	"net"

	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/raftstore/internal/membership"
	"github.com/harepost/harepost/raftstore/internal/peernet"
	"github.com/harepost/harepost/raftstore/internal/snapshot"
)

// ErrKeyNotFound is [logstore.ErrKeyNotFound].
//
// Deprecated: only this package needs it.
var ErrKeyNotFound = logstore.ErrKeyNotFound

// MaxKeyBytes is [logstore.MaxKeyBytes].
//
// Deprecated: only this package needs it.
const MaxKeyBytes = logstore.MaxKeyBytes

// MaxValueBytes is [logstore.MaxValueBytes].
//
// Deprecated: only this package needs it.
const MaxValueBytes = logstore.MaxValueBytes

// StoreOptions is [logstore.StoreOptions].
//
// Deprecated: only this package needs it.
type StoreOptions = logstore.StoreOptions

// ErrClosed is [logstore.ErrClosed].
//
// Deprecated: only this package needs it.
var ErrClosed = logstore.ErrClosed

// OpenStore is [logstore.OpenStore].
//
// Deprecated: only this package needs it.
func OpenStore(dir string, o StoreOptions) (*Store, error) {
	return logstore.OpenStore(dir, o)
}

// SnapshotSink is [snapshot.SnapshotSink].
//
// Deprecated: only this package needs it.
type SnapshotSink = snapshot.SnapshotSink

// ReceivedDir is [snapshot.ReceivedDir].
//
// Deprecated: only this package needs it.
func ReceivedDir(rc io.ReadCloser) (dir string, index, term uint64, ok bool) {
	return snapshot.ReceivedDir(rc)
}

// SnapshotOptions is [snapshot.SnapshotOptions].
//
// Deprecated: only this package needs it.
type SnapshotOptions = snapshot.SnapshotOptions

// OpenSnapshots is [snapshot.OpenSnapshots].
//
// Deprecated: only this package needs it.
func OpenSnapshots(o SnapshotOptions) (*SnapshotStore, error) {
	return snapshot.OpenSnapshots(o)
}

// ErrSnapshotsClosed is [snapshot.ErrSnapshotsClosed].
//
// Deprecated: only this package needs it.
var ErrSnapshotsClosed = snapshot.ErrSnapshotsClosed

// Hello is [membership.Hello].
//
// Deprecated: only this package needs it.
type Hello = membership.Hello

// Refusal is [membership.Refusal].
//
// Deprecated: only this package needs it.
type Refusal = membership.Refusal

// HelloAnswer is [membership.HelloAnswer].
//
// Deprecated: only this package needs it.
type HelloAnswer = membership.HelloAnswer

// Founder is [membership.Founder].
//
// Deprecated: only this package needs it.
type Founder = membership.Founder

// Proposal is [membership.Proposal].
//
// Deprecated: only this package needs it.
type Proposal = membership.Proposal

// PeerID is [peernet.PeerID].
//
// Deprecated: only this package needs it.
func PeerID(c net.Conn) string {
	return peernet.PeerID(c)
}
