package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// Errors of a refused membership change.
var (
	// ErrNoMember means that no member has the id.
	ErrNoMember = errors.New("no such member")
	// ErrNotLeader means that this node is not the leader. Send the request to the leader.
	ErrNotLeader = errors.New("this node is not the leader")
	// ErrUnsafe means that the cluster would lose its majority.
	ErrUnsafe = errors.New("the cluster would be left without a majority")
	// ErrNoNextLeader means that the requested node cannot become the leader, or that no node can.
	ErrNoNextLeader = errors.New("the leadership cannot be handed over")
)

// ErrTransferFailed refuses a transfer to a node after an earlier one failed in the same term.
var ErrTransferFailed = errors.New("raftstore: transfer: an earlier transfer has failed in this term; choose another node, or try again after the leader has changed")

// A Member is this node's view of a cluster member.
type Member struct {
	ID, Address string
	API         string // empty before its first hello
	Version     string // its program's version
	ZoneRules   string // the release of its time zone rules; empty if unknown
	Voter       bool
	Self        bool
	Leader      bool
	LastIndex   uint64    // the last log index that it reported
	Heard       time.Time // time of the last contact; zero if none since this node started
}

// Members returns the members of the committed configuration, sorted by id.
func (m *Membership) Members() []Member {
	c, _ := m.configuration()
	me := m.hello()
	var list []Member
	for _, s := range c.servers {
		n := Member{ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter, Leader: string(s.ID) == me.LeaderID}
		if n.ID == me.NodeID {
			n.Self, n.API, n.Version, n.ZoneRules, n.LastIndex, n.Heard = true, me.API, me.Version, me.ZoneRules, me.LastIndex, m.o.Now()
		} else if k, ok := m.peers.get(n.ID); ok {
			n.API, n.Version, n.ZoneRules, n.LastIndex, n.Heard = k.API, k.version, k.zoneRules, k.last, k.heard
		}
		list = append(list, n)
	}
	slices.SortFunc(list, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return list
}

// beginChange waits for exclusive access to the configuration. endChange releases it.
func (m *Membership) beginChange(ctx context.Context) error {
	select {
	case m.changes <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (m *Membership) endChange() { <-m.changes }

// leading returns raft and the configuration, or ErrNotLeader.
func (m *Membership) leading() (Consensus, configuration, error) {
	r := m.consensus()
	c, known := m.configuration()
	if r == nil || !known || r.State() != raft.Leader {
		return nil, c, ErrNotLeader
	}
	return r, c, nil
}

// Remove removes a member and waits for the commit. It must be called on the leader.
//
// It never removes the last voter. Unless force is set, it also refuses a removal that would leave
// no live majority. A leader asked to remove itself transfers the leadership and returns
// ErrNotLeader; the caller then asks the new leader.
func (m *Membership) Remove(ctx context.Context, id string, force bool) error {
	if err := m.beginChange(ctx); err != nil {
		return err
	}
	defer m.endChange()
	r, c, err := m.leading()
	if err != nil {
		return err
	}
	s, ok := c.server(id)
	if !ok {
		return fmt.Errorf("%w: %q; there are %s", ErrNoMember, id, ServerNames(c.servers))
	}
	if s.Suffrage == raft.Voter {
		if c.voters() == 1 {
			return fmt.Errorf("%w: node %s is the only voter. To end the cluster stop it; `harepost cluster detach` makes a single node of its directory", ErrUnsafe, id)
		}
		if alive, needed := m.alive(&c, id), (c.voters()-1)/2+1; alive < needed && !force {
			return fmt.Errorf("%w: of the %d voters that stay %d are alive, %d are needed. Bring others back first, or give --force", ErrUnsafe, c.voters()-1, alive, needed)
		}
	}
	if id == m.identity.NodeID() {
		if err := m.transfer(ctx, r, &c, ""); err != nil {
			return err
		}
		return fmt.Errorf("%w: node %s transferred the leadership so that it can be removed: repeat the request", ErrNotLeader, id)
	}
	f := r.RemoveServer(s.ID, c.index, m.o.ChangeTimeout)
	if err := await(ctx, f); err != nil {
		return fmt.Errorf("remove node %s: %w", id, err)
	}
	m.o.Logger.Info("a node was removed", "node", id)
	return nil
}

// Transfer transfers the leadership to the node id, or to the most up-to-date node if id is empty.
// It must be called on the leader. Success means that the target was asked to campaign, not that it
// won.
func (m *Membership) Transfer(ctx context.Context, id string) error {
	if err := m.beginChange(ctx); err != nil {
		return err
	}
	defer m.endChange()
	r, c, err := m.leading()
	if err != nil {
		return err
	}
	return m.transfer(ctx, r, &c, id)
}

// Transferable runs Transfer's checks without transferring.
func (m *Membership) Transferable(id string) error {
	_, c, err := m.leading()
	if err == nil {
		_, err = m.transferTarget(&c, id)
	}
	return err
}

// transferTarget returns the node id if it is the leader or can become it. If id is empty, it picks
// the best candidate.
func (m *Membership) transferTarget(c *configuration, id string) (raft.Server, error) {
	if id == "" {
		best, unfit := m.successor(c)
		switch {
		case best == "" && unfit == "":
			return raft.Server{}, fmt.Errorf("%w: no other voter is alive", ErrNoNextLeader)
		case best == "":
			return raft.Server{}, fmt.Errorf("%w: no other voter is alive and fit to lead: %s", ErrNoNextLeader, unfit)
		}
		id = best
	}
	s, ok := c.server(id)
	switch {
	case !ok:
		return s, fmt.Errorf("%w: %q; there are %s", ErrNoMember, id, ServerNames(c.servers))
	case id == m.identity.NodeID():
		return s, nil
	case s.Suffrage != raft.Voter:
		return s, fmt.Errorf("%w: node %s has no vote yet, it has to catch up first", ErrNoNextLeader, id)
	case !m.isAlive(id):
		return s, fmt.Errorf("%w: node %s has not been heard for %s", ErrNoNextLeader, id, m.o.Contact)
	}
	if k, _ := m.peers.get(id); k.unfit != "" {
		return s, fmt.Errorf("%w: node %s is not fit to lead: %s", ErrNoNextLeader, id, k.unfit)
	}
	if m.consensus().TransferFailed(s.ID) {
		return s, fmt.Errorf("%w: node %s: %w", ErrNoNextLeader, id, ErrTransferFailed)
	}
	return s, nil
}

func (m *Membership) transfer(ctx context.Context, r Consensus, c *configuration, id string) error {
	s, err := m.transferTarget(c, id)
	if err != nil || string(s.ID) == m.identity.NodeID() { // the target is already the leader
		return err
	}
	if err := await(ctx, r.LeadershipTransferToServer(s.ID, s.Address)); err != nil {
		return fmt.Errorf("transfer the leadership to node %s: %w", s.ID, err)
	}
	m.o.Logger.Info("transferred the leadership", "to", s.ID)
	return nil
}

// successor returns the live, healthy voter with the longest log, other than this node. If there is
// none, id is empty and unfit explains why each live voter was excluded.
func (m *Membership) successor(c *configuration) (id, unfit string) {
	var longest uint64
	var why []string
	for _, s := range c.servers {
		k, known := m.peers.get(string(s.ID))
		switch {
		case !known || s.Suffrage != raft.Voter || !m.isAlive(string(s.ID)):
		case m.consensus().TransferFailed(s.ID):
			why = append(why, fmt.Sprintf("node %s: %v", s.ID, ErrTransferFailed))
		case k.unfit != "":
			why = append(why, fmt.Sprintf("node %s: %s", s.ID, k.unfit))
		case id == "" || k.last > longest:
			id, longest = string(s.ID), k.last
		}
	}
	return id, strings.Join(why, "; ")
}

// alive counts the live voters, including this node. It skips the voter whose id equals without.
func (m *Membership) alive(c *configuration, without string) (n int) {
	for _, s := range c.servers {
		if id := string(s.ID); id != without && s.Suffrage == raft.Voter && (id == m.identity.NodeID() || m.isAlive(id)) {
			n++
		}
	}
	return n
}

// isAlive reports whether a node has recently responded to raft. Hellos do not count, because only
// raft's responses keep a leader from stepping down.
func (m *Membership) isAlive(id string) bool {
	k, ok := m.peers.get(id)
	return ok && k.admitted && m.o.Now().Sub(k.answered) < m.o.Contact
}

// ServerNames returns the sorted ids of servers, for messages.
func ServerNames(servers []raft.Server) string {
	var ids []string
	for _, s := range servers {
		ids = append(ids, string(s.ID))
	}
	slices.Sort(ids)
	return strings.Join(ids, ", ")
}

// await waits for f. If ctx ends first, the outcome is unknown, and the goroutine exits at the
// latest when raft shuts down.
func await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("the outcome is unknown: %w", context.Cause(ctx))
	}
}
