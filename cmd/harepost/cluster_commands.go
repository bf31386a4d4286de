package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/harepost/harepost/client"
)

// clusterStatusCmd implements "harepost cluster status".
type clusterStatusCmd struct {
	adminFlags `embed:""`
}

// Help returns the text that kong shows below the usage line.
func (c *clusterStatusCmd) Help() string {
	return `Shows the cluster as seen by the node at --url. Only the leader knows the state and lag of the other nodes. Needs the admin token.`
}

// Run prints the cluster's status.
func (c *clusterStatusCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	s, err := api.Cluster(sh.ctx)
	if err != nil {
		return c.explain(err)
	}
	if c.JSON {
		return printJSON(sh.out, api.raw())
	}
	printCluster(sh, &s)
	return nil
}

func printCluster(sh *shell, s *client.ClusterStatus) {
	out, p := sh.out, painterFor(sh.out)
	leader := p.red("no leader")
	if s.LeaderID != nil {
		leader = "leader " + p.bold(printable(*s.LeaderID))
	}
	fmt.Fprintf(out, "cluster %s   %s, term %d\n\n", printable(s.ClusterID), leader, s.Term)
	t := newTable("NODE", "ROLE", "STATE", "BEHIND", "ADDRESS", "API", "VERSION")
	for i := range s.Nodes {
		n := &s.Nodes[i]
		state := nodeState(s, n)
		t.add(plain(printable(n.NodeID)), plain(nodeRole(s, n)), painted(state, nodeColour(p, state)), plain(behindText(n)),
			plain(printable(n.Address)), plain(textOr(n.APIURL, "-")), plain(textOr(n.Version, "-")))
	}
	t.write(out, p, "")
	fmt.Fprintf(out, "\nreported by %s: %s, last index %s, committed %s, %s not applied yet, snapshot %s\n", printable(s.NodeID), s.Role,
		countText(int64(s.LastIndex)), countText(int64(s.CommitIndex)), entriesText(s.LagEntries), snapshotText(s))
	if s.LeaderID != nil && *s.LeaderID != s.NodeID {
		fmt.Fprintf(out, "Only the leader knows the state of the other nodes. Ask it:\n  harepost cluster status --url %s\n", leaderURL(s))
	}
}

// leaderURL returns the URL of the leader's API, or a placeholder if it is not known.
func leaderURL(s *client.ClusterStatus) string {
	placeholder := "<URL of " + printable(*s.LeaderID) + ">"
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.NodeID == *s.LeaderID {
			return textOr(n.APIURL, placeholder)
		}
	}
	return placeholder
}

// nodeRole returns a member's role as seen by the queried node.
func nodeRole(s *client.ClusterStatus, n *client.ClusterNode) string {
	switch {
	case n.NodeID == s.NodeID:
		return s.Role
	case s.LeaderID != nil && n.NodeID == *s.LeaderID:
		return "leader"
	case !n.Voter:
		return "learner"
	}
	return "follower"
}

// nodeState describes whether a member is reachable.
func nodeState(s *client.ClusterStatus, n *client.ClusterNode) string {
	switch {
	case n.NodeID == s.NodeID:
		return "this node"
	case n.Reachable == nil:
		return "-"
	case *n.Reachable:
		return "reachable"
	case n.ContactMS == nil:
		return "unreachable"
	}
	return "unreachable for " + shortDuration(time.Duration(*n.ContactMS*float64(time.Millisecond)))
}

// nodeColour returns the function that colours a member's state.
func nodeColour(p painter, state string) func(string) string {
	switch state {
	case "this node", "reachable":
		return p.green
	case "-":
		return printable
	}
	return p.red
}

// behindText formats a member's lag behind the leader.
func behindText(n *client.ClusterNode) string {
	if n.LagEntries == nil {
		return "-"
	}
	text := entriesText(*n.LagEntries)
	if *n.LagEntries > 0 && n.LagBytes != nil {
		text += ", " + bytesText(*n.LagBytes)
	}
	return text
}

func entriesText(n uint64) string {
	if n == 1 {
		return "1 entry"
	}
	return countText(int64(n)) + " entries"
}

func snapshotText(s *client.ClusterStatus) string {
	if s.SnapshotIndex == 0 {
		return "none"
	}
	return "at " + countText(int64(s.SnapshotIndex)) + ", taken " + timeText(s.SnapshotAt)
}

func textOr(text *string, none string) string {
	if text == nil || *text == "" {
		return none
	}
	return printable(*text)
}

// clusterRemoveCmd implements "harepost cluster remove".
type clusterRemoveCmd struct {
	adminFlags `embed:""`
	ID         string `arg:"" help:"Node id, as in serve --node-id."`
	Force      bool   `name:"force" help:"Remove the node even if the remaining reachable nodes are not a majority. The cluster is then unavailable until enough nodes return."`
}

// Help returns the text that kong shows below the usage line.
func (c *clusterRemoveCmd) Help() string {
	return `The removed node exits, and its data directory cannot be used again. To add the node back, start it with an empty directory and --join.`
}

// Run removes the node.
func (c *clusterRemoveCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	if err := api.RemoveNode(sh.ctx, c.ID, c.Force); err != nil {
		return c.explainFor("node", c.ID, err)
	}
	if c.JSON {
		return printJSON(sh.out, api.raw())
	}
	_, err = fmt.Fprintf(sh.out, "%s was removed from the cluster\n", c.ID)
	return err
}

// clusterTransferCmd implements "harepost cluster transfer".
type clusterTransferCmd struct {
	adminFlags `embed:""`
	ID         string `arg:"" optional:"" help:"Id of the new leader. Default: the most up-to-date follower."`
}

// Run transfers leadership.
func (c *clusterTransferCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	leader, err := api.TransferLeadership(sh.ctx, c.ID)
	if err != nil {
		return c.explainFor("node", c.ID, err)
	}
	switch {
	case c.JSON:
		return printJSON(sh.out, api.raw())
	case leader == "":
		_, err = fmt.Fprintln(sh.out, "the leader has stepped down and the election is still in progress; see: harepost cluster status")
	default:
		_, err = fmt.Fprintf(sh.out, "%s is the leader\n", printable(leader))
	}
	return err
}

// clusterSnapshotCmd implements "harepost cluster snapshot".
type clusterSnapshotCmd struct {
	adminFlags `embed:""`
}

// Help returns the text that kong shows below the usage line.
func (c *clusterSnapshotCmd) Help() string {
	return `The node at --url flushes its state to disk and compacts its log, keeping recent entries for lagging followers. Nodes take snapshots automatically; a manual one is useful before you copy a node's volume.`
}

// Run takes the snapshot.
func (c *clusterSnapshotCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	node, index, err := api.SnapshotNode(sh.ctx)
	if err != nil {
		return c.explain(err)
	}
	if c.JSON {
		return printJSON(sh.out, api.raw())
	}
	_, err = fmt.Fprintf(sh.out, "%s has a snapshot at %s\n", printable(node), strconv.FormatUint(index, 10))
	return err
}
