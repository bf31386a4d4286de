package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/raftstore/internal/peernet"
)

// Protocol is the version of the messages between nodes. A node accepts peers that are one version
// older or newer, so a cluster can be upgraded node by node, one release at a time. A release that
// changes a message raises Protocol by one, and still sends and reads the previous version.
//
// The commands in the log have their own version, Hello.Commands. A leader uses a new command only
// while Membership.OldestProtocol shows that all nodes read it. After that, older nodes are
// refused; see Membership.RequireCommands.
const Protocol = 2

// ErrRefused means that other nodes rejected this node. The process should exit.
var ErrRefused = errors.New("raftstore: refused by the cluster")

// A Hello describes a node's current identity and state. Requests and responses both carry one.
type Hello struct {
	Protocol int    `json:"protocol"`
	Version  string `json:"version"` // the program's version, for display

	// ZoneRules is the release of the node's time zone rules, for display.
	ZoneRules string `json:"zone_rules,omitempty"`

	// Commands is the node's engine.Protocol.
	Commands int `json:"commands,omitempty"`

	ClusterID    string        `json:"cluster_id,omitempty"` // empty if the node has no cluster yet
	NodeID       string        `json:"node_id"`
	Directory    string        `json:"directory"`
	Since        uint64        `json:"since,omitempty"` // index of the configuration that added the node
	Incarnations []Incarnation `json:"lives"`           // incarnations, oldest first

	LastIndex uint64 `json:"last_index,omitempty"` // last index in the node's log or snapshot
	LastTerm  uint64 `json:"last_term,omitempty"`

	Address string `json:"address"`       // for other nodes
	API     string `json:"api,omitempty"` // for clients

	// Trial asks for verification only: the receiver does not record the incarnation. See Greet.
	Trial bool `json:"trial,omitempty"`

	Unfit string `json:"unfit,omitempty"` // why the node should not lead; empty if it may

	// Unreached has the members that the node cannot connect to, each with the id of the incarnation that it
	// knows.
	Unreached map[string]string `json:"unreached,omitempty"`

	Expect  int       `json:"expect,omitempty"`  // --bootstrap-expect of a node that waits for others
	Promise *Proposal `json:"promise,omitempty"` // the proposal that the node has promised to join

	LeaderID      string            `json:"leader_id,omitempty"`
	LeaderAddress string            `json:"leader_address,omitempty"`
	Peers         map[string]string `json:"peers,omitempty"` // addresses of the nodes that it knows, by id
}

// helloPeers bounds how many addresses are learned from one Hello.
const helloPeers = 64

func (h *Hello) incarnation() Incarnation { return h.Incarnations[len(h.Incarnations)-1] }

// check rejects a malformed hello.
func (h *Hello) check() error {
	if err := peernet.ValidNodeID(h.NodeID); err != nil {
		return err
	}
	if h.Directory == "" || len(h.Incarnations) == 0 || len(h.Incarnations) > maxIncarnations || h.Address == "" || h.incarnation().ID == "" {
		return errors.New("raftstore: the hello does not identify its sender")
	}
	return nil
}

// hadIncarnation reports whether l is in the node's history, or older than all of it.
func (h *Hello) hadIncarnation(l Incarnation) bool {
	return l.Number < h.Incarnations[0].Number || slices.Contains(h.Incarnations, l)
}

// A Refusal explains why one node does not trust another.
type Refusal struct {
	Why string `json:"why"`
	// Final means that the fault is permanent and lies with the refused node. Otherwise it may lie
	// with the refusing node.
	Final bool `json:"final"`
	// Stale means that the refused node's directory must not be used again.
	Stale bool `json:"stale,omitempty"`
}

func (r *Refusal) err() error { return fmt.Errorf("%w: %s", ErrRefused, r.Why) }

// A HelloAnswer is the response to a Hello.
type HelloAnswer struct {
	Hello   Hello    `json:"hello"`
	Refusal *Refusal `json:"refusal,omitempty"`
	// Trusted means that the responder trusts the sender as a raft peer. It is false without a
	// Refusal for a trial, and if the sender is not known as a member of the responder's cluster.
	Trusted bool `json:"believed"`
	// Removed means that the sender is missing from the committed configuration at index
	// Configuration.
	Removed       bool   `json:"removed,omitempty"`
	Configuration uint64 `json:"configuration,omitempty"`
}

const staleDirectoryFormat = "%s: node %s recorded that its log reached index %d and its incarnation was %d. Its directory is an older copy, or was emptied: " +
	"run `harepost cluster remove %s` on another node, empty the directory and start it with --join"

// verify returns the reason to refuse h, or nil. It changes nothing and calls no other node.
func (m *Membership) verify(h *Hello) *Refusal {
	me := m.identity.get()
	switch {
	case h.Protocol < Protocol-1 || h.Protocol > Protocol+1:
		return &Refusal{Why: fmt.Sprintf("node %s runs version %s (protocol %d) and node %s version %s (protocol %d): upgrade one release at a time, and finish all nodes before the next release",
			h.NodeID, h.Version, h.Protocol, me.NodeID, m.o.Version, Protocol)}
	case h.Commands < engine.BaseProtocol:
		// It is not final, because the older nodes may be the working cluster, and must not exit.
		return &Refusal{Why: fmt.Sprintf("node %s runs version %s, which cannot read what node %s writes with version %s: first bring all nodes to 0.11.0",
			h.NodeID, h.Version, me.NodeID, m.o.Version)}
	case h.NodeID == me.NodeID && h.ClusterID == "" && me.ClusterID != "":
		return idTaken(h.NodeID, m.o.Address, h.Address, hasEmptyDirectory)
	case h.NodeID == me.NodeID && h.ClusterID != "" && me.ClusterID == "":
		return idTaken(h.NodeID, h.Address, m.o.Address, hasEmptyDirectory)
	case h.NodeID == me.NodeID:
		return &Refusal{Final: true, Why: fmt.Sprintf("two processes run as node %s, at %s and at %s: give each node a --node-id and a directory of its own",
			h.NodeID, m.o.Address, h.Address)}
	case h.ClusterID == "" || me.ClusterID == "":
		return nil
	case h.ClusterID != me.ClusterID:
		return &Refusal{Why: fmt.Sprintf("node %s at %s belongs to the cluster %s, but node %s to %s: correct --join; if the cluster was recovered or restored, empty the directory of the node that still belongs to the old cluster",
			h.NodeID, h.Address, h.ClusterID, me.NodeID, me.ClusterID)}
	case m.required.excludes(h):
		return tooOld(h, m.o.Version)
	case h.Address == m.o.Address:
		return &Refusal{Why: fmt.Sprintf("the nodes %s and %s both advertise %s: correct --cluster-advertise", h.NodeID, me.NodeID, h.Address)}
	}
	return m.verifyHistory(h, me.NodeID)
}

// verifyHistory compares h with this node's record of the sender.
func (m *Membership) verifyHistory(h *Hello, me string) *Refusal {
	k, ok := m.peers.get(h.NodeID)
	if !ok || k.IncarnationID == h.incarnation().ID && k.admitted {
		return nil // a running node does not lose committed entries
	}
	stale := &Refusal{Final: true, Stale: true,
		Why: fmt.Sprintf(staleDirectoryFormat, "node "+h.NodeID, me, k.Floor, k.Incarnation, h.NodeID)}
	switch {
	case k.Directory != h.Directory && h.Since > k.Since: // removed and added again
		return nil
	case k.Directory != h.Directory, h.LastIndex < k.Floor, h.incarnation().Number < k.Incarnation:
		return stale
	case !h.hadIncarnation(Incarnation{k.Incarnation, k.IncarnationID}):
		return stale
	}
	return nil
}

// checkDuplicate refuses h if the node's previous incarnation is still running at its old address.
func (m *Membership) checkDuplicate(ctx context.Context, h *Hello) *Refusal {
	k, ok := m.peers.get(h.NodeID)
	if !ok || !k.admitted || k.IncarnationID == h.incarnation().ID || k.Address == "" {
		return nil
	}
	if other, reachable := m.probe(ctx, k.Address); !reachable || other.NodeID != h.NodeID || other.incarnation().ID != k.IncarnationID {
		return nil
	}
	if h.ClusterID == "" {
		return idTaken(h.NodeID, k.Address, h.Address, hasEmptyDirectory)
	}
	return idTaken(h.NodeID, k.Address, h.Address, hasCopiedDirectory)
}

// Descriptions of the directory of a second process with a member's id.
const (
	hasEmptyDirectory  = "has an empty directory"
	hasCopiedDirectory = "has another copy of the directory"
)

// idTaken refuses the process at duplicate, which uses the id of the member running at holder.
func idTaken(id, holder, duplicate, directory string) *Refusal {
	return &Refusal{Final: true, Why: fmt.Sprintf("node %s is running at %s already and holds this id in the cluster: leave it running. "+
		"The process at %s %s: to add it as a new node, give it another --node-id and a new --data-dir", id, holder, duplicate, directory)}
}

// checkAddress refuses h if it claims another node's address and does not respond there. raft
// records its vote by address, and would vote for both nodes in one term.
func (m *Membership) checkAddress(ctx context.Context, h *Hello) *Refusal {
	k, _ := m.peers.get(h.NodeID)
	owner := m.nodeAt(h.Address, h.NodeID)
	if owner == "" || k.admitted && k.IncarnationID == h.incarnation().ID && k.Address == h.Address {
		return nil
	}
	other, reachable := m.probe(ctx, h.Address)
	if reachable && other.NodeID == h.NodeID && other.incarnation() == h.incarnation() {
		return nil
	}
	occupant := "no node responds"
	if reachable {
		occupant = fmt.Sprintf("node %s responds", other.NodeID)
	}
	return &Refusal{Why: fmt.Sprintf("node %s advertises %s, which is the address of node %s, and %s there: correct --cluster-advertise",
		h.NodeID, h.Address, owner, occupant)}
}

// nodeAt returns the id of the node known at address, ignoring except; "" if none.
func (m *Membership) nodeAt(address, except string) string {
	c, _ := m.configuration()
	for _, s := range c.servers {
		if string(s.Address) == address && string(s.ID) != except {
			return string(s.ID)
		}
	}
	for id, a := range m.peers.addresses() {
		if a == address && id != except {
			return id
		}
	}
	return ""
}

// probe asks which node is running at address.
func (m *Membership) probe(ctx context.Context, address string) (h Hello, reachable bool) {
	err := m.callWithTimeout(ctx, m.o.ProbeTimeout, address, pathWho, nil, &h)
	return h, err == nil && h.check() == nil
}

// acceptHello verifies h and records the sender if it is trusted. For a trial or a non-member,
// trusted is false without a refusal.
func (m *Membership) acceptHello(ctx context.Context, h *Hello) (trusted bool, r *Refusal, err error) {
	if r = m.verify(h); r == nil {
		r = m.checkDuplicate(ctx, h)
	}
	if r != nil || h.ClusterID == "" || h.ClusterID != m.identity.ClusterID() || !m.belongs(h.NodeID, h.Since) {
		return false, r, nil
	}
	if r = m.checkAddress(ctx, h); r != nil || h.Trial {
		return false, r, nil
	}
	m.trustMu.Lock()
	defer m.trustMu.Unlock()
	if r = m.verify(h); r != nil { // another incarnation may have been trusted concurrently
		return false, r, nil
	}
	if err := m.peers.trust(h, m.o.Now()); err != nil {
		return false, nil, err
	}
	return true, nil, nil
}

// handleHello responds to another node's hello.
func (m *Membership) handleHello(ctx context.Context, h *Hello) (HelloAnswer, error) {
	a := HelloAnswer{Hello: m.hello()}
	if h.incarnation() == a.Hello.incarnation() {
		return a, nil // --join lists this node's own address
	}
	var err error
	if a.Trusted, a.Refusal, err = m.acceptHello(ctx, h); err != nil {
		return a, err
	}
	m.learn(h)
	if a.Refusal == nil && h.ClusterID != "" && h.ClusterID == a.Hello.ClusterID {
		if c, committed := m.configuration(); committed && !c.has(h.NodeID) {
			a.Removed, a.Configuration = true, c.index
		}
	}
	return a, nil
}
