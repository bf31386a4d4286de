package harness

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/harepost/harepost/client"
)

// ClusterOptions describe a cluster of processes on this machine.
type ClusterOptions struct {
	Program []string // see Server.Program
	Dir     string   // the nodes' data directories are made in it, named by node id
	Nodes   int      // default 3
	Flags   []string // passed to every node
	Group   bool     // see Command

	// AdminToken is every node's admin token and join token. Default: a fixed value.
	AdminToken string
}

// A Cluster is several servers that form one cluster. Its methods are for one goroutine
// at a time.
type Cluster struct {
	Nodes   []*Server
	options ClusterOptions
}

// NewCluster returns a cluster that has not been started.
func NewCluster(o ClusterOptions) (*Cluster, error) {
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.AdminToken == "" {
		o.AdminToken = "operator-of-a-test-cluster"
	}
	c := &Cluster{options: o}
	for i := range o.Nodes {
		if _, err := c.Add("n"+strconv.Itoa(i+1), "--bootstrap-expect", strconv.Itoa(o.Nodes)); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Add adds a node without starting it. Each start passes it the current addresses of all Nodes.
func (c *Cluster) Add(id string, flags ...string) (*Server, error) {
	peer, err := FreeAddress("127.0.0.1")
	if err != nil {
		return nil, err
	}
	n, err := NewServer(c.options.Program, filepath.Join(c.options.Dir, id))
	if err != nil {
		return nil, err
	}
	n.ID, n.Peer, n.AdminToken, n.Group = id, peer, c.options.AdminToken, c.options.Group
	n.Flags = slices.Concat([]string{
		"--node-id", id, "--admin-token", c.options.AdminToken, "--join-token", c.options.AdminToken,
	}, c.options.Flags, flags)
	c.Nodes = append(c.Nodes, n)
	return n, nil
}

// ClusterOf returns a cluster of servers whose flags say how they find each other.
func ClusterOf(nodes ...*Server) *Cluster { return &Cluster{Nodes: nodes} }

// Launch starts a node's process and returns without waiting until it serves. The node
// may be one that is not among Nodes and is to join them.
func (c *Cluster) Launch(n *Server) error {
	if n.Peer == "" {
		return n.Begin()
	}
	var peers []string
	for _, other := range c.Nodes {
		peers = append(peers, other.Peer)
	}
	return n.Begin("--cluster-addr", n.Peer, "--join", strings.Join(peers, ","))
}

// Start starts nodes, by default all that are not running, and waits until they serve.
func (c *Cluster) Start(ctx context.Context, nodes ...*Server) error {
	if len(nodes) == 0 {
		nodes = slices.DeleteFunc(slices.Clone(c.Nodes), (*Server).Running)
	}
	for _, n := range nodes { // none serves before the others have been started
		if err := c.Launch(n); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if _, err := n.Process.Serving(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Stop sends SIGTERM to all running nodes concurrently and waits. If they stopped in sequence, each
// would wait to transfer the leadership.
func (c *Cluster) Stop(ctx context.Context) error {
	errs := make([]error, len(c.Nodes))
	var ending sync.WaitGroup
	for i, n := range c.Nodes {
		if n.Running() {
			ending.Go(func() { errs[i] = n.Stop(ctx) })
		}
	}
	ending.Wait()
	return errors.Join(errs...)
}

// Kill ends all nodes with SIGKILL.
func (c *Cluster) Kill() {
	for _, n := range c.Nodes {
		n.Kill()
	}
}

// Status returns a node's view of the cluster.
func (c *Cluster) Status(ctx context.Context, n *Server) (status client.ClusterStatus, err error) {
	err = n.operate(func(api *client.Client) (err error) {
		status, err = api.Cluster(ctx)
		return err
	})
	return status, err
}

// Available returns the nodes that are running and not paused.
func (c *Cluster) Available() []*Server {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Server) bool { return !n.Running() || n.Paused() })
}

// RoleLeader is the role that a leader reports in its status.
const RoleLeader = "leader"

// pollInterval is the delay between status requests.
const pollInterval = 20 * time.Millisecond

// Leader waits until all available nodes agree on a leader, which confirms it, and
// returns it.
func (c *Cluster) Leader(ctx context.Context) (leader *Server, err error) {
	seen := ""
	err = Poll(ctx, pollInterval, func() (bool, error) {
		leader, seen = c.agreedLeader(ctx)
		return leader != nil, nil
	})
	if err != nil {
		return nil, fmt.Errorf("harness: the nodes do not agree on a leader (%s): %w%s", seen, err, c.lastOutput())
	}
	return leader, nil
}

// agreedLeader returns the leader if all available nodes agree. Otherwise it describes their views.
func (c *Cluster) agreedLeader(ctx context.Context) (leader *Server, seen string) {
	nodes := c.Available()
	agreed := 0
	var reports []string
	var named string
	for _, n := range nodes {
		s, err := c.Status(ctx, n)
		if err != nil || s.LeaderID == nil {
			reports = append(reports, n.ID+": no leader")
			continue
		}
		if *s.LeaderID != named {
			named, agreed = *s.LeaderID, 0
		}
		agreed++
		if s.Role == RoleLeader && *s.LeaderID == n.ID {
			leader = n
		}
		reports = append(reports, n.ID+": "+*s.LeaderID)
	}
	if agreed < len(nodes) || leader == nil || leader.ID != named {
		return nil, strings.Join(reports, ", ")
	}
	return leader, ""
}

// Transfer hands the leadership to a node, again if another node takes it meanwhile.
func (c *Cluster) Transfer(ctx context.Context, to *Server) error {
	last := errors.New("not asked yet")
	err := Poll(ctx, pollInterval, func() (bool, error) {
		leader, err := c.Leader(ctx)
		if err != nil || leader == to {
			return true, err
		}
		last = leader.operate(func(api *client.Client) error {
			_, err := api.TransferLeadership(ctx, to.ID)
			return err
		})
		return false, nil
	})
	if err != nil {
		return fmt.Errorf("harness: transfer the leadership to %s: %w", to.ID, errors.Join(err, last))
	}
	return nil
}

// CaughtUp waits until all available nodes have applied the leader's commit index.
func (c *Cluster) CaughtUp(ctx context.Context) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	want, err := c.Status(ctx, leader)
	if err != nil {
		return err
	}
	for _, n := range c.Available() {
		applied := uint64(0)
		err := Poll(ctx, pollInterval, func() (bool, error) {
			s, err := c.Status(ctx, n)
			applied = s.AppliedIndex
			return err == nil && applied >= want.CommitIndex, nil
		})
		if err != nil {
			return fmt.Errorf("harness: %s has applied entry %d of %d: %w", n.ID, applied, want.CommitIndex, err)
		}
	}
	return nil
}

// Output returns the last output of every node's newest process.
func (c *Cluster) Output(lines int) string {
	var b strings.Builder
	for _, n := range c.Nodes {
		if n.Process != nil {
			fmt.Fprintf(&b, "\n--- %s, %s:\n%s", n.ID, n.Process.State(), n.Process.Stderr.Tail(lines))
		}
	}
	return b.String()
}

func (c *Cluster) lastOutput() string { return c.Output(errorLines) }
