package core

import (
	"context"
	"fmt"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/protocol"
)

// ProtocolLog is implemented by a replicated Log, whose nodes may run neighboring releases.
// OldestProtocol returns the lowest Protocol among the nodes and that node's id. A node that has
// not reported its version counts as 0.
type ProtocolLog interface {
	OldestProtocol() (protocol int, node string)
}

// UpgradeError reports that a feature needs a newer release on a node of the cluster.
type UpgradeError struct {
	Feature string // the requested feature, such as "trusted accounts"
	Node    string // empty: the nodes are not known yet
	Unheard bool   // the node has not been heard from, so its release is not known
}

func (e *UpgradeError) Error() string {
	switch {
	case e.Node == "":
		return fmt.Sprintf("%s: the nodes of the cluster are not known yet: try again", e.Feature)
	case e.Unheard:
		return fmt.Sprintf("%s: node %s has not been heard from, so it may run a release that cannot read this: start it, or remove it from the cluster", e.Feature, e.Node)
	}
	return fmt.Sprintf("%s: node %s runs a release that cannot read this: upgrade it first", e.Feature, e.Node)
}

// RequireProtocol returns an [*UpgradeError] unless every node supports the protocol version. An
// older node stops at a command that it cannot read, so call it before writing a new kind of
// command.
func (c *Core) RequireProtocol(version int, feature string) error {
	l, ok := c.Log.(ProtocolLog)
	if !ok || c.State().Protocol() >= version {
		return nil
	}
	oldest, node := l.OldestProtocol()
	if oldest >= version {
		return nil
	}
	// A stored record proves that all nodes have announced its version before. Without this rule, a
	// restarted leader would refuse messages for as long as another node is down.
	if oldest == 0 && version <= protocol.Records && c.state.Load().Records().Used() {
		return nil
	}
	return &UpgradeError{Feature: feature, Node: node, Unheard: oldest == 0}
}

// UseProtocol puts protocol.Newest into effect, unless it is already. Call it before writing a
// command of that version. It returns an [*UpgradeError] unless every node supports it.
//
// It is called on first use rather than at the start, so that a server which only handles sends can
// go back to the previous release.
func (c *Core) UseProtocol(ctx context.Context, feature string) error {
	if c.State().Protocol() >= protocol.Newest {
		return nil
	}
	term := c.Term()
	if err := c.RequireProtocol(protocol.Newest, feature); err != nil {
		return err
	}
	return c.Propose(ctx, term, command.AppendUseProtocol(nil, protocol.Newest, protocol.NewestSince))
}
