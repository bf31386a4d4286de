package server

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/raftstore"
)

type clusterFlags struct {
	NodeID           string        `name:"node-id" nodes:"own" placeholder:"ID" help:"Run as a cluster node with this id (a-z, 0-9 and -). The id is stored in the data directory and cannot change."`
	ClusterAddr      string        `name:"cluster-addr" nodes:"own" placeholder:"HOST:PORT" help:"Address to listen on for other nodes. Must be loopback unless --cluster-cert is set."`
	ClusterAdvertise string        `name:"cluster-advertise" nodes:"own" placeholder:"HOST:PORT" help:"Address at which other nodes reach this one; may be a host name. Default: --cluster-addr."`
	BootstrapExpect  int           `name:"bootstrap-expect" nodes:"own" default:"0" help:"Create a cluster once this many nodes have found each other through --join. Ignored if the cluster exists. 0 never creates one."`
	Join             []string      `name:"join" nodes:"own" sep:"," placeholder:"HOST:PORT" help:"Cluster addresses of other nodes; may include this node's own. If they already form a cluster, this node joins it."`
	JoinToken        string        `name:"join-token" nodes:"secret" placeholder:"TOKEN" help:"Shared secret for joining the cluster. Without it, this node admits no new nodes. Prefer the environment variable or --join-token-file."`
	JoinTokenFile    string        `name:"join-token-file" nodes:"own" placeholder:"FILE" type:"path" help:"File that contains the join token."`
	ClusterCert      string        `name:"cluster-cert" nodes:"own" placeholder:"FILE" type:"path" help:"PEM file with this node's certificate (see: harepost cluster certs). Reloaded when it changes."`
	ClusterKey       string        `name:"cluster-key" nodes:"own" placeholder:"FILE" type:"path" help:"PEM file with this node's private key."`
	ClusterCA        string        `name:"cluster-ca" nodes:"own" placeholder:"FILE" type:"path" help:"PEM file with the CA that signs the nodes' certificates. The CA must sign nothing else."`
	ElectionTimeout  time.Duration `name:"election-timeout" nodes:"same" default:"1s" help:"Time without contact from the leader before an election starts. Use the same value on all nodes."`
	EntryBytes       int           `name:"cluster-entry-bytes" nodes:"own" default:"524288" help:"Target size of a replicated entry, 4096 to 4194304. Each entry costs one disk sync on every node."`
	EntriesInFlight  int           `name:"cluster-entries-in-flight" nodes:"own" default:"2" help:"Maximum entries being replicated concurrently, 1 to 64. Further writes are batched into the next entry. With the default, cancellations and changes may use up to 64."`
}

// clustered reports whether the server is a node of a cluster.
func (c *clusterFlags) clustered() bool { return c.NodeID != "" }

var nodeID = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// minElectionTimeout keeps scheduling pauses on a busy machine from triggering elections.
const minElectionTimeout = 100 * time.Millisecond

// maxNodes is the largest --bootstrap-expect. More nodes slow down every send for no practical
// gain in safety.
const maxNodes = 9

// Limits of replicated entries. Below the minimum size, nearly every send needs its own entry. The
// maximum is the size of a log frame, which takes one write and one sync.
const (
	minEntryBytes      = 4 << 10
	maxEntryBytes      = 4 << 20
	maxEntriesInFlight = 64
)

// CheckEntryBytes validates a value for --cluster-entry-bytes. The error names flag.
func CheckEntryBytes(flag string, n int) error {
	if n < minEntryBytes || n > maxEntryBytes {
		return fmt.Errorf("%s must be from %d to %d, not %d", flag, minEntryBytes, maxEntryBytes, n)
	}
	return nil
}

// CheckEntriesInFlight validates a value for --cluster-entries-in-flight. The error names flag.
func CheckEntriesInFlight(flag string, n int) error {
	if n < 1 || n > maxEntriesInFlight {
		return fmt.Errorf("%s must be from 1 to %d, not %d", flag, maxEntriesInFlight, n)
	}
	return nil
}

// checkCluster checks the flags of a cluster against each other.
func (c *clusterFlags) checkCluster() error {
	if !c.clustered() {
		return c.checkStandalone()
	}
	if !nodeID.MatchString(c.NodeID) {
		return fmt.Errorf("--node-id %q must be 1 to 63 characters of a-z, 0-9 and -, and must not start or end with -", c.NodeID)
	}
	if c.ClusterAddr == "" {
		return errors.New("--node-id requires --cluster-addr, the address that other nodes connect to")
	}
	checks := []func() error{c.checkClusterAddresses, c.checkJoin, c.checkClusterFiles}
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	if c.ElectionTimeout < minElectionTimeout {
		return fmt.Errorf("--election-timeout must be at least %s, not %s", minElectionTimeout, c.ElectionTimeout)
	}
	return errors.Join(CheckEntryBytes("--cluster-entry-bytes", c.EntryBytes), CheckEntriesInFlight("--cluster-entries-in-flight", c.EntriesInFlight))
}

// CheckStandalone rejects cluster flags on a standalone server.
func (c *clusterFlags) checkStandalone() error {
	given := []struct {
		flag  string
		given bool
	}{
		{"cluster-addr", c.ClusterAddr != ""}, {"cluster-advertise", c.ClusterAdvertise != ""},
		{"bootstrap-expect", c.BootstrapExpect != 0}, {"join", len(c.Join) > 0},
		{"join-token", c.JoinToken != ""}, {"join-token-file", c.JoinTokenFile != ""},
		{"cluster-cert", c.ClusterCert != ""}, {"cluster-key", c.ClusterKey != ""}, {"cluster-ca", c.ClusterCA != ""},
		{"cluster-entry-bytes", c.EntryBytes != raftstore.DefaultEntryBytes},
		{"cluster-entries-in-flight", c.EntriesInFlight != raftstore.DefaultEntriesInFlight},
	}
	for _, g := range given {
		if g.given {
			return fmt.Errorf("--%s is a cluster flag and requires --node-id", g.flag)
		}
	}
	return nil
}

func (c *clusterFlags) checkClusterAddresses() error {
	loopback, err := flagvalue.IsLoopback("--cluster-addr", c.ClusterAddr)
	if err != nil {
		return err
	}
	if c.ClusterAdvertise != "" {
		host, port, err := flagvalue.SplitAddress("--cluster-advertise", c.ClusterAdvertise)
		if err != nil {
			return err
		}
		if host == "" || isUnspecified(host) || port == "0" {
			return fmt.Errorf("--cluster-advertise %s must be a specific host and port at which other nodes reach this one", c.ClusterAdvertise)
		}
		own, err := flagvalue.IsLoopback("--cluster-advertise", c.ClusterAdvertise)
		if err != nil {
			return err
		}
		loopback = loopback && own
	} else if host, _, _ := net.SplitHostPort(c.ClusterAddr); host == "" || isUnspecified(host) {
		return fmt.Errorf("--cluster-addr %s listens on all interfaces: set --cluster-advertise to the address that other nodes should use", c.ClusterAddr)
	}
	if !loopback && c.ClusterCert == "" {
		return fmt.Errorf("--cluster-addr %s is reachable from other machines, which could read and replace all data: set --cluster-cert, --cluster-key and --cluster-ca (see: harepost cluster certs)", c.ClusterAddr)
	}
	return nil
}

func isUnspecified(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsUnspecified()
}

func (c *clusterFlags) checkJoin() error {
	for _, address := range c.Join {
		if _, port, err := flagvalue.SplitAddress("--join", address); err != nil {
			return err
		} else if port == "0" {
			return fmt.Errorf("--join %s: the port must not be 0", address)
		}
	}
	switch {
	case c.BootstrapExpect < 0 || c.BootstrapExpect > maxNodes:
		return fmt.Errorf("--bootstrap-expect must be from 0 to %d, not %d", maxNodes, c.BootstrapExpect)
	case c.BootstrapExpect > 1 && len(c.Join) == 0:
		return fmt.Errorf("--bootstrap-expect %d needs other nodes: list their cluster addresses with --join", c.BootstrapExpect)
	case c.JoinToken != "" && c.JoinTokenFile != "":
		return errors.New("--join-token and --join-token-file cannot be used together")
	case len(c.Join) > 0 && c.BootstrapExpect == 0 && c.JoinToken == "" && c.JoinTokenFile == "":
		return errors.New("--join requires --join-token to join an existing cluster, or --bootstrap-expect to create one")
	}
	return nil
}

func (c *clusterFlags) checkClusterFiles() error {
	given := 0
	for _, file := range []string{c.ClusterCert, c.ClusterKey, c.ClusterCA} {
		if file != "" {
			given++
		}
	}
	if given != 0 && given != 3 {
		return errors.New("--cluster-cert, --cluster-key and --cluster-ca must be used together")
	}
	return nil
}

// joinToken returns the token from --join-token or --join-token-file.
func (c *clusterFlags) joinToken() (string, error) {
	if c.JoinTokenFile == "" {
		return strings.TrimSpace(c.JoinToken), nil
	}
	return flagvalue.ReadToken("--join-token-file", c.JoinTokenFile)
}

// clusterWarnings describes settings that are valid but probably mistakes.
func (c *clusterFlags) clusterWarnings() []string {
	var list []string
	if n := c.BootstrapExpect; n > 0 && n%2 == 0 {
		list = append(list, fmt.Sprintf("--bootstrap-expect %d: a cluster of %d nodes is unavailable when %d fail, just like a cluster of %d: use an odd number of nodes", n, n, n/2, n-1))
	}
	if c.ClusterCert == "" {
		list = append(list, "the nodes have no certificates, so cluster traffic is unencrypted, unauthenticated and limited to loopback: see harepost cluster certs")
	}
	if c.ClusterAdvertise != "" && len(c.Join) > 0 && slices.Equal(c.Join, []string{c.ClusterAdvertise}) {
		list = append(list, "--join lists only this node: add the addresses of the other nodes")
	}
	return list
}
