package core

import (
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/state"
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
// older node stops at a command that it cannot read, so call it before writing data of the version.
//
// From protocol.Release0_3 on, the first call also commits the command that puts the version into
// effect, and so must not be inside a read. That happens on first use rather than at the start, so
// that a server which uses no new feature can go back to the previous release.
func (c *Core) RequireProtocol(version int, feature string) error {
	if c.state.Load().Protocol() >= version {
		return nil
	}
	term := c.Term()
	if l, ok := c.Log.(ProtocolLog); ok {
		oldest, node := l.OldestProtocol()
		// A stored record proves that all nodes have announced its version before. Without this rule,
		// a restarted leader would refuse messages for as long as another node is down.
		proven := oldest == 0 && version <= protocol.Records && c.state.Load().Records().Used()
		if oldest < version && !proven {
			return &UpgradeError{Feature: feature, Node: node, Unheard: oldest == 0}
		}
	}
	stamp := protocol.StampOf(version)
	if stamp.Version == 0 {
		return nil
	}
	return c.Propose(c.Context(), term, command.AppendUseProtocol(nil, stamp.Version, stamp.Release))
}

// KeepOrder puts protocol.Release0_4 into effect if the replay or resend of these deliveries needs it to
// keep their order. While a node cannot read that version, the replay works as in release 0.3.0.
func (c *Core) KeepOrder(a account.ID, ids []delivery.ID) error {
	needed := false
	err := c.Read(func(st *state.State) (err error) {
		if st.Protocol() < protocol.Release0_4 {
			needed, err = st.ReordersBlocked(a, ids)
		}
		return err
	})
	if err == nil && needed {
		_, err = c.TryProtocol(protocol.Release0_4)
	}
	return err
}

// TryProtocol is RequireProtocol for a caller that can do without the version. It reports whether
// the version may be used. An older node is not an error.
func (c *Core) TryProtocol(version int) (usable bool, err error) {
	err = c.RequireProtocol(version, "")
	if _, mixed := errors.AsType[*UpgradeError](err); mixed {
		return false, nil
	}
	return err == nil, err
}

// NamesKeys reports whether new work may record the API key that creates it. A send alone does not put
// protocol.Release0_4 into effect, or a downgrade would become impossible within a second of every
// upgrade. NamesKeys must not be called inside a read; see RequireProtocol.
func (c *Core) NamesKeys() bool {
	if c.state.Load().Protocol() >= protocol.Release0_4 {
		return true
	}
	if !c.keysDue.Load() {
		return false
	}
	err := c.RequireProtocol(protocol.Release0_4, "") // the caller's commit meets any other error itself
	unknown, mixed := errors.AsType[*UpgradeError](err)
	c.keysDue.Store(mixed && unknown.Unheard)
	return err == nil
}

// StartNamingKeys makes NamesKeys true, unless a node runs an older release. While a node's release is
// not known, as in the first moments of a new cluster, NamesKeys tries again.
func (c *Core) StartNamingKeys() {
	c.keysDue.Store(true)
	c.NamesKeys()
}
