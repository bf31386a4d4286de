package api

import (
	"context"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/web"
)

// A Cluster gives the API access to the node's cluster. Its methods may be called concurrently.
type Cluster interface {
	// LeaderTerm returns the current term if this node is the leader and its engine accepts writes.
	// Otherwise it returns 0.
	LeaderTerm() uint64

	// Certain reports whether no other node can be the leader now. See engine.Log.MayDispatch.
	Certain() bool

	// Leader returns the id of the last known leader, or "", and whether it is this node. After an
	// election, self is true before LeaderTerm returns the new term. The channel is closed when the
	// leader or the result of LeaderTerm changes.
	Leader() (id string, self bool, changed <-chan struct{})

	// Ask sends req to the node id, without retries, and reads the response into resp before ctx's
	// deadline. The error is ErrNotSent if no node has acted or will act on the request, and
	// ErrUnanswered otherwise. Ask does not retain req or resp. After an error, resp is undefined.
	Ask(ctx context.Context, id string, req *fasthttp.Request, resp *fasthttp.Response) error

	// CannotConnectToLeader reports whether this node's connections to the leader of a term fail,
	// so that it is not ready. It must not block.
	CannotConnectToLeader(term uint64) bool

	// Standing returns this node's role and log position, without contacting other nodes.
	Standing() Standing

	// Status returns this node's view of the cluster, without contacting other nodes. Only the
	// leader knows the progress of the others.
	Status() ClusterStatus

	// Remove removes a node from the cluster. With force, it does so even if the remaining
	// reachable nodes are not a majority.
	//
	// Transfer transfers leadership to the node id, or to the most up-to-date node if id is empty.
	// It returns once this node has stepped down. Transferable checks Transfer's preconditions
	// without changing anything.
	//
	// All three must be called on the leader. They return ErrNoNode, ErrRefused or an engine error.
	Remove(ctx context.Context, id string, force bool) error
	Transfer(ctx context.Context, id string) error
	Transferable(id string) error

	// Snapshot takes a snapshot on this node and returns the last log index that it covers.
	Snapshot(ctx context.Context) (index uint64, err error)
}

// Errors returned by a Cluster. Test for them with errors.Is.
var (
	ErrNotSent    = errors.New("the request reached no node")
	ErrUnanswered = errors.New("the request was sent but got no response")
	ErrNoNode     = web.ErrNoNode
	ErrRefused    = web.ErrRefused // the wrapping error gives the reason
)

// The roles of a node.
const (
	RoleLeader    = "leader"
	RoleFollower  = "follower"
	RoleCandidate = "candidate" // is requesting votes
	RoleLearner   = "learner"   // cannot vote until it has caught up
	RoleStopped   = "stopped"
)

// A Standing is a node's role and log position.
type Standing struct {
	Node    string // the node's id
	Role    string
	Term    uint64
	Leader  string        // the leader's id; empty if unknown
	Commit  uint64        // highest index known to be committed
	Applied uint64        // highest index applied to the state
	Contact time.Duration // time since the last contact with the leader; 0 on the leader

	// CatchingUp is true from a follower's start, and from each loss of contact, until it
	// has learned the leader's position and reached it.
	CatchingUp bool
}

// Lag returns the number of committed entries that have not been applied.
func (s *Standing) Lag() uint64 { return max(s.Commit, s.Applied) - s.Applied }

// A ClusterStatus is one node's view of its cluster.
type ClusterStatus struct {
	Standing
	ClusterID     string
	Last          uint64    // index of the last entry in the node's log
	SnapshotIndex uint64    // earlier entries may have been deleted; 0 without a snapshot
	SnapshotAt    time.Time // zero without a snapshot
	Members       []Member  // sorted by id

	BrokenLinks [][2]string // the first node of a pair has reported that it cannot connect to the second
}

// A Member describes one node in a ClusterStatus.
type Member struct {
	ID      string
	Address string // the node's cluster address
	API     string // URL of its API; empty if unknown
	Version string // its Harepost version; empty if unknown
	Voter   bool

	ZoneRules string // the release of its time zone rules; empty if unknown

	// Known reports whether the fields below are set. The leader knows them for every node, a
	// follower only for itself.
	Known      bool
	Reachable  bool          // has responded recently
	Contact    time.Duration // time since its last response; negative if it never responded
	LagEntries uint64        // how far it is behind the leader's last entry
	LagBytes   int64         // approximate size of those entries that are still in the log
}
