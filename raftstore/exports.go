package raftstore

import (
	"context"
	"log/slog"
	"net"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/raftstore/internal/membership"
	"github.com/harepost/harepost/raftstore/internal/peernet"
	"github.com/harepost/harepost/raftstore/internal/snapshot"
)

// This file exports the public names of the internal packages, which document them in full.

// A Store keeps raft's log and stable values in a wal directory. See [logstore.Store].
type Store = logstore.Store

// A SnapshotMeta describes a snapshot. See [snapshot.SnapshotMeta].
type SnapshotMeta = snapshot.SnapshotMeta

// A SnapshotStore is a raft.SnapshotStore that keeps only the newest snapshot. See
// [snapshot.SnapshotStore].
type SnapshotStore = snapshot.SnapshotStore

// ErrNoMember means that no member has the id.
var ErrNoMember = membership.ErrNoMember

// ErrNotLeader means that this node is not the leader.
var ErrNotLeader = membership.ErrNotLeader

// ErrUnsafe means that the cluster would lose its majority.
var ErrUnsafe = membership.ErrUnsafe

// ErrNoNextLeader means that the requested node cannot become the leader, or that no node can.
var ErrNoNextLeader = membership.ErrNoNextLeader

// A Member is this node's view of a cluster member. See [membership.Member].
type Member = membership.Member

// ClusterDir is the subdirectory of a data directory that holds the cluster's files.
const ClusterDir = membership.ClusterDir

// ErrDamaged means that a file in the cluster directory is corrupt.
var ErrDamaged = membership.ErrDamaged

// ErrFuture means that a newer version of the program wrote the file.
var ErrFuture = membership.ErrFuture

// Protocol is the version of the messages between nodes. See engine.Protocol for the commands.
const Protocol = membership.Protocol

// ErrRefused means that other nodes rejected this node.
var ErrRefused = membership.ErrRefused

// ErrIdentity means that a data directory belongs to another node or must not be used again.
var ErrIdentity = membership.ErrIdentity

// An Incarnation is one run of the process on a data directory. See [membership.Incarnation].
type Incarnation = membership.Incarnation

// A Server is an entry in a peers file, which has the format of raft's peers.json. See
// [membership.Server].
type Server = membership.Server

// An Identity is a node's durable identity, stored in DIR/cluster/node.json. See
// [membership.Identity].
type Identity = membership.Identity

// OpenIdentity starts a new incarnation of the node in the data directory dir, and creates
// node.json if necessary. See [membership.OpenIdentity].
func OpenIdentity(fs vfs.FS, dir, nodeID string) (*Identity, error) {
	return membership.OpenIdentity(fs, dir, nodeID)
}

// InCluster reports whether dir belongs to a cluster node. See [membership.InCluster].
func InCluster(fs vfs.FS, dir string) (bool, error) {
	return membership.InCluster(fs, dir)
}

// OwnPath reports whether Membership.Handle serves an internal HTTP path. See [membership.OwnPath].
func OwnPath(path string) bool {
	return membership.OwnPath(path)
}

// A Caller posts body to a path on another node's internal HTTP server. See [membership.Caller].
type Caller = membership.Caller

// NewCaller returns a Caller that sends requests with do, usually InternalClient.Do. See
// [membership.NewCaller].
func NewCaller(do func(ctx context.Context, address string, req *fasthttp.Request, resp *fasthttp.Response) error) Caller {
	return membership.NewCaller(do)
}

// Consensus is the part of *raft.Raft that a Membership uses. See [membership.Consensus].
type Consensus = membership.Consensus

// MembershipOptions configures a Membership. See [membership.MembershipOptions].
type MembershipOptions = membership.MembershipOptions

// A Membership tracks and verifies the other nodes. See [membership.Membership].
type Membership = membership.Membership

// NewMembership returns a Membership with the peer records saved in o.Dir. See
// [membership.NewMembership].
func NewMembership(o MembershipOptions) (*Membership, error) {
	return membership.NewMembership(o)
}

// An Acknowledgement summarizes a peer's response to AppendEntries. See
// [membership.Acknowledgement].
type Acknowledgement = membership.Acknowledgement

// CertOptions configures MakeCerts. See [peernet.CertOptions].
type CertOptions = peernet.CertOptions

// MadeCert is a certificate that MakeCerts wrote. See [peernet.MadeCert].
type MadeCert = peernet.MadeCert

// MakeCerts writes a CA and node certificates: ECDSA on P-256, in PEM. See [peernet.MakeCerts].
func MakeCerts(o CertOptions) ([]MadeCert, error) {
	return peernet.MakeCerts(o)
}

// ErrNotSent means that no server has processed the request or ever will.
var ErrNotSent = peernet.ErrNotSent

// ErrUnknown means that at least part of the request was sent, but no complete response arrived.
var ErrUnknown = peernet.ErrUnknown

// InternalClientOptions sets the limits and timeouts of an InternalClient. See
// [peernet.InternalClientOptions].
type InternalClientOptions = peernet.InternalClientOptions

// An InternalClient sends HTTP requests to other nodes over pooled connections. See
// [peernet.InternalClient].
type InternalClient = peernet.InternalClient

// NewInternalClient returns a client that dials through layer. See [peernet.NewInternalClient].
func NewInternalClient(layer *StreamLayer, o InternalClientOptions) *InternalClient {
	return peernet.NewInternalClient(layer, o)
}

// InternalServerOptions sets the limits of an InternalServer. See [peernet.InternalServerOptions].
type InternalServerOptions = peernet.InternalServerOptions

// An InternalServer serves HTTP requests from other nodes. See [peernet.InternalServer].
type InternalServer = peernet.InternalServer

// ServeInternal serves requests from l with h in the background until Shutdown. See
// [peernet.ServeInternal].
func ServeInternal(l net.Listener, h fasthttp.RequestHandler, o InternalServerOptions) *InternalServer {
	return peernet.ServeInternal(l, h, o)
}

// PeerOf returns the node id in the certificate of a request's sender, or "" without TLS. See
// [peernet.PeerOf].
func PeerOf(ctx *fasthttp.RequestCtx) string {
	return peernet.PeerOf(ctx)
}

// StreamOptions configures a StreamLayer. See [peernet.StreamOptions].
type StreamOptions = peernet.StreamOptions

// A StreamLayer is a node's cluster port. See [peernet.StreamLayer].
type StreamLayer = peernet.StreamLayer

// Listen binds o.Bind and starts accepting. See [peernet.Listen].
func Listen(o StreamOptions) (*StreamLayer, error) {
	return peernet.Listen(o)
}

// ValidNodeID returns an error unless id is a lower-case DNS label. See [peernet.ValidNodeID].
func ValidNodeID(id string) error {
	return peernet.ValidNodeID(id)
}

// ClusterTLSFiles names a node's PEM files: its certificate with any intermediates, its key, and
// the CA's certificates. See [peernet.ClusterTLSFiles].
type ClusterTLSFiles = peernet.ClusterTLSFiles

// ClusterTLS holds a node's credentials for mutual TLS. See [peernet.ClusterTLS].
type ClusterTLS = peernet.ClusterTLS

// LoadClusterTLS reads and validates the files. See [peernet.LoadClusterTLS].
func LoadClusterTLS(files ClusterTLSFiles, log *slog.Logger) (*ClusterTLS, error) {
	return peernet.LoadClusterTLS(files, log)
}
