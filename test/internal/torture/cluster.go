//go:build linux

package torture

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
)

// A cluster is the nodes of a run with their network.
type cluster struct {
	servers *harness.Cluster
	nodes   []*node // servers.Nodes, in the same order
	net     network
	key     string // API key of the sending account
}

const (
	adminToken = "operator-of-a-torture-run"

	// maxAttemptsInFlight is --max-in-flight. It bounds how many attempts may have no result in the log
	// yet, and how many may arrive from a former leader after its successor was seen.
	maxAttemptsInFlight = 64
)

// diskMebibytes returns the size of a node's disk. Deliveries accumulate during a run; only written
// blocks use memory.
func (o *Options) diskMebibytes() int { return 2048 + 16*o.Events }

func newNetwork(ctx context.Context, o *Options) (network, error) {
	if !o.Isolated {
		return sharedNetwork{}, nil
	}
	addToolsToPath()
	if err := mountProc(ctx); err != nil {
		return nil, err
	}
	return newBridgedNetwork(o.Nodes)
}

// newCluster prepares the nodes' disks, certificates and flags. It starts no process.
func newCluster(ctx context.Context, o *Options, net network, dns string) (_ *cluster, err error) {
	c := &cluster{net: net}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.close())
		}
	}()
	var servers []*harness.Server
	for i := range o.Nodes {
		n, err := newNode(ctx, o, net, i)
		if err != nil {
			return nil, err
		}
		c.nodes, servers = append(c.nodes, n), append(servers, n.Server)
	}
	c.servers = harness.ClusterOf(servers...)
	for _, n := range c.nodes {
		n.Flags = []string{
			"--admin-token", adminToken,
			"--egress-allow", net.host() + "/32", "--restrict-endpoints=false", "--allow-http-targets", "--dns-resolver", dns,
			"--max-in-flight", strconv.Itoa(maxAttemptsInFlight), "--destination-concurrency", strconv.Itoa(maxAttemptsInFlight / 2),
			"--breaker-failures", "0", "--retention-finished", "5m", "--drain-timeout", "15s",
		}
		if o.MessageRate > 0 {
			n.Flags = append(n.Flags, retrySchedule)
		}
		if o.Away > 0 {
			n.Flags = append(n.Flags, "--max-data-bytes", strconv.Itoa(o.dataBytes()))
		}
	}
	if o.Nodes == 1 {
		return c, nil
	}
	return c, c.connect(ctx, o)
}

// connect gives the nodes the flags by which they form a cluster.
func (c *cluster) connect(ctx context.Context, o *Options) error {
	certs := filepath.Join(o.Dir, "certs")
	command := exec.CommandContext(ctx, o.Program, "cluster", "certs", "--out", certs)
	command.Env = harness.Environment()
	var peers []string
	for _, n := range c.nodes {
		address, err := c.net.reserve(n.index)
		if err != nil {
			return err
		}
		peers = append(peers, address)
		command.Args = append(command.Args, "--node", n.ID)
	}
	if err := runCommand(command); err != nil {
		return err
	}
	for i, n := range c.nodes {
		n.Flags = append(n.Flags,
			"--node-id", n.ID, "--cluster-addr", peers[i], "--join", strings.Join(peers, ","), "--join-token", adminToken,
			bootstrapFlag+strconv.Itoa(len(c.nodes)),
			"--cluster-cert", filepath.Join(certs, n.ID+".pem"), "--cluster-key", filepath.Join(certs, n.ID+"-key.pem"),
			"--cluster-ca", filepath.Join(certs, "ca.pem"))
		if o.ElectionTimeout > 0 {
			n.Flags = append(n.Flags, "--election-timeout", o.ElectionTimeout.String())
		}
	}
	return nil
}

// start starts all nodes, and creates an account that may send to the receiver.
func (c *cluster) start(ctx context.Context, r *receiver) error {
	for _, n := range c.nodes {
		if err := n.start(); err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		if _, err := n.Process.Serving(ctx); err != nil {
			return err
		}
	}
	account, err := c.nodes[0].CreateAccount(ctx, "torture")
	if err != nil {
		return err
	}
	c.key = account.APIKey
	api, err := c.nodes[0].Client(c.key)
	if err != nil {
		return err
	}
	defer api.CloseIdleConnections()
	var domain client.Domain
	err = retry(ctx, func() (err error) {
		domain, err = api.AddDomain(ctx, targetDomain)
		return err
	})
	if err != nil {
		return fmt.Errorf("torture: add a domain: %w", err)
	}
	if err := r.names.SetType(domain.Record.Name, domain.Record.Type, domain.Record.Value); err != nil {
		return err
	}
	err = retry(ctx, func() error {
		_, err := api.VerifyDomain(ctx, targetDomain)
		return err
	})
	if err != nil {
		return fmt.Errorf("torture: verify a domain: %w", err)
	}
	return nil
}

// running returns an error if a node has exited.
func (c *cluster) running() error {
	for _, n := range c.nodes {
		if !n.Running() {
			return fmt.Errorf("%s exited unexpectedly: %s", n.ID, n.Process.State())
		}
	}
	return nil
}

// waitAgreement waits until all nodes are ready voters with the same leader and term. Their applied
// indexes must be within maxLag of each other, or equal if exact is set.
func (c *cluster) waitAgreement(ctx context.Context, exact bool) error {
	return retryWhile(ctx, c.running, func() error {
		var all []client.ClusterStatus
		for _, n := range c.nodes {
			if err := n.Process.Ready(ctx, n.URL()); err != nil {
				return err
			}
			s, err := n.status(ctx)
			if err != nil {
				return err
			}
			all = append(all, s)
		}
		return disagreement(all, exact)
	})
}

// maxLag is the allowed difference between applied indexes under load.
const maxLag = 1000

func disagreement(all []client.ClusterStatus, exact bool) error {
	first := all[0]
	for _, s := range all {
		voters := 0
		for _, m := range s.Nodes {
			if m.Voter {
				voters++
			}
		}
		lag := max(s.AppliedIndex, first.AppliedIndex) - min(s.AppliedIndex, first.AppliedIndex)
		switch {
		case s.LeaderID == nil:
			return fmt.Errorf("%s knows no leader", s.NodeID)
		case first.LeaderID == nil || *s.LeaderID != *first.LeaderID || s.Term != first.Term:
			return fmt.Errorf("%s and %s know different leaders or terms", first.NodeID, s.NodeID)
		case voters != len(all):
			return fmt.Errorf("%s knows %d voters, want %d", s.NodeID, voters, len(all))
		case lag > maxLag, exact && lag > 0:
			return fmt.Errorf("%s has applied entry %d, and %s entry %d", first.NodeID, first.AppliedIndex, s.NodeID, s.AppliedIndex)
		}
	}
	return nil
}

// close kills the nodes.
func (c *cluster) close() error {
	var errs []error
	for _, n := range c.nodes {
		errs = append(errs, n.close())
	}
	return errors.Join(errs...)
}
