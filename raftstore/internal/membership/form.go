package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Form returns once the node belongs to a cluster. A new node founds one with other nodes (Expect)
// or joins an existing one (Join, Token). Form retries until ctx is done, but ErrRefused and
// ErrIdentity are permanent.
//
// # Founding
//
// Expect empty nodes found a cluster with a two-phase commit, coordinated by the node with the
// smallest id. No partition or crash may result in two clusters:
//
//  1. The coordinator picks a cluster id and saves the proposal as its own promise.
//  2. Each other founder saves a promise, if it is empty and has made no other promise.
//  3. With all promises in, the coordinator saves its membership. The cluster now exists.
//  4. The others see the cluster id in a hello and save their membership.
//  5. All write the same first log entry; see Identity.Found.
//
// A node withdraws its promise only if the coordinator, still on the same directory, reports a
// different proposal or none. That proves that the proposal was abandoned. Of two competing
// coordinators, the smaller id wins. If the coordinator's directory is lost during founding, the
// operator must empty the other directories; no send has been accepted at that point.
func (m *Membership) Form(ctx context.Context) error {
	if m.identity.ClusterID() != "" {
		return nil
	}
	f := formation{m: m, warned: map[string]time.Time{}}
	for {
		if err := f.round(ctx); err != nil && !errors.Is(err, errSuperseded) {
			return err
		}
		if m.identity.ClusterID() != "" {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-m.wake:
		case <-time.After(m.o.Interval):
		}
	}
}

// A formation holds the state of one call of Form.
type formation struct {
	m          *Membership
	lastReason string // the reason logged last

	warned map[string]time.Time // when each address of Join was last logged as unreachable
}

// unreachableLogInterval is how often an address of Join is logged while it is unreachable.
const unreachableLogInterval = 10 * time.Second

// warnUnreachable logs why an address of Join did not respond.
func (f *formation) warnUnreachable(address string, err error) {
	now := f.m.o.Now()
	if errors.Is(err, errStarting) || !slices.Contains(f.m.o.Join, address) || now.Sub(f.warned[address]) < unreachableLogInterval {
		return
	}
	f.warned[address] = now
	f.m.o.Logger.Warn("cannot reach an address of --join, still trying: start that node, or give its --cluster-addr", "address", address, "error", err)
}

// logWaiting logs why the node is waiting, unless the reason is unchanged.
func (f *formation) logWaiting(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); text != f.lastReason {
		f.lastReason = text
		f.m.o.Logger.Info("waiting for a cluster", "why", text)
	}
}

// round sends a hello to all known addresses, then takes the next step to found or join a cluster.
func (f *formation) round(ctx context.Context) error {
	m := f.m
	// Read the promise before sending the hellos. A response older than the promise would make the
	// proposal look abandoned.
	me := m.identity.get()
	others := map[string]*Hello{} // by node
	var final error
	for r := range m.sendHellos(ctx, m.targets()) {
		switch {
		case r.err != nil && ctx.Err() == nil:
			f.warnUnreachable(r.address, r.err)
		case r.err != nil || r.self:
		case r.response.Refusal != nil && r.response.Refusal.Final:
			final = r.response.Refusal.err()
		case r.response.Refusal != nil:
			f.logWaiting("%s", r.response.Refusal.Why)
		case r.rejection != nil:
			f.logWaiting("%s", r.rejection.Why)
		default:
			others[r.response.Hello.NodeID] = &r.response.Hello
		}
	}
	if final != nil {
		return final
	}
	if p := me.Promise; p != nil && p.Coordinator.Directory != me.Directory {
		return f.followProposal(p, others)
	}
	for _, h := range others {
		if h.ClusterID == "" {
			continue
		}
		if me.Promise != nil { // this node's own undecided proposal
			if err := m.identity.release(me.Promise); err != nil {
				return err
			}
		}
		return f.join(ctx, others)
	}
	if m.o.Expect == 0 {
		f.logWaiting("no cluster was found at --join %v", m.o.Join)
		return nil
	}
	return f.coordinate(ctx, &me, others)
}

// followProposal is the step of a node that has promised to join another node's proposal.
func (f *formation) followProposal(p *Proposal, others map[string]*Hello) error {
	m := f.m
	for _, h := range others {
		if h.ClusterID == p.ClusterID {
			return m.adopt(p)
		}
	}
	switch coordinator := others[p.Coordinator.ID]; {
	case coordinator == nil:
		f.logWaiting("node %s, which is founding the cluster, does not respond", p.Coordinator.ID)
		return nil
	case coordinator.Directory != p.Coordinator.Directory:
		return fmt.Errorf("%w: node %s has lost its directory while the cluster was founded: empty this node's directory and those of the other new nodes, and start them again",
			ErrIdentity, p.Coordinator.ID)
	case p.same(coordinator.Promise):
		f.logWaiting("node %s has not finished founding the cluster", p.Coordinator.ID)
		return nil
	}
	return m.identity.release(p)
}

func (m *Membership) adopt(p *Proposal) error {
	if err := m.identity.adopt(p); err != nil {
		return err
	}
	m.o.Logger.Info("a cluster was founded", "cluster", p.ClusterID, "nodes", len(p.Founders))
	return nil
}

// coordinate proposes a cluster and collects the promises, if this node is the coordinator.
func (f *formation) coordinate(ctx context.Context, me *Record, others map[string]*Hello) error {
	m := f.m
	founders, yield := f.founders(me, others)
	if founders == nil {
		if yield && me.Promise != nil {
			return m.identity.release(me.Promise)
		}
		return nil
	}
	p := me.Promise
	if p == nil || !slices.Equal(p.Founders, founders) {
		p = &Proposal{ClusterID: randomID(), Number: me.Proposals + 1, Founders: founders,
			Coordinator: Founder{ID: me.NodeID, Directory: me.Directory, Address: m.o.Address}}
		if err := m.identity.propose(p); err != nil {
			return err
		}
	}
	for _, founder := range founders {
		if founder.ID == me.NodeID {
			continue
		}
		var a promiseResponse
		if err := m.call(ctx, founder.Address, pathPromise, promiseRequest{m.hello(), *p}, &a); err != nil {
			f.logWaiting("node %s at %s does not respond: %v", founder.ID, founder.Address, err)
			return nil
		}
		if a.Promised {
			continue
		}
		f.logWaiting("node %s declined to found the cluster: %s", founder.ID, a.Why)
		if a.To == "" || a.To < me.NodeID {
			return m.identity.release(p)
		}
		return nil
	}
	return m.adopt(p)
}

// founders returns the founders to propose, or nil if this node should not coordinate now. yield
// means that it must abandon its proposal in favor of another coordinator.
func (f *formation) founders(me *Record, others map[string]*Hello) (founders []Founder, yield bool) {
	m := f.m
	founders = []Founder{{ID: me.NodeID, Directory: me.Directory, Address: m.o.Address}}
	for id, h := range others {
		switch {
		case h.Expect == 0: // the node only wants to join
		case h.Expect != m.o.Expect:
			f.logWaiting("node %s has --bootstrap-expect %d and this node %d: give all nodes the same value", id, h.Expect, m.o.Expect)
			return nil, false
		case h.Promise != nil && h.Promise.Coordinator.ID < me.NodeID:
			f.logWaiting("node %s is founding a cluster with node %s", h.Promise.Coordinator.ID, id)
			return nil, true
		default:
			founders = append(founders, Founder{ID: id, Directory: h.Directory, Address: h.Address})
		}
	}
	slices.SortFunc(founders, func(a, b Founder) int { return cmp.Compare(a.ID, b.ID) })
	if founders[0].ID != me.NodeID {
		f.logWaiting("node %s will found the cluster", founders[0].ID)
		return nil, true
	}
	if len(founders) < m.o.Expect {
		f.logWaiting("%d of %d nodes are reachable", len(founders), m.o.Expect)
		return nil, false
	}
	founders = founders[:m.o.Expect]
	for i, a := range founders {
		if slices.ContainsFunc(founders[:i], func(b Founder) bool { return a.Address == b.Address }) {
			f.logWaiting("two nodes advertise %s: correct --cluster-advertise", a.Address)
			return nil, false
		}
	}
	return founders, false
}

type promiseRequest struct {
	Hello    Hello    `json:"hello"`
	Proposal Proposal `json:"proposal"`
}

type promiseResponse struct {
	Promised bool   `json:"promised"`
	Why      string `json:"why,omitempty"`
	To       string `json:"to,omitempty"` // the coordinator that holds the promise; empty if a retry is pointless
}

// handlePromise promises to join a proposed cluster, or returns the reason for refusing.
func (m *Membership) handlePromise(r *promiseRequest) (promiseResponse, error) {
	p := &r.Proposal
	me := m.identity.get()
	mine := Founder{ID: me.NodeID, Directory: me.Directory, Address: m.o.Address}
	switch {
	case r.Hello.NodeID != p.Coordinator.ID || r.Hello.Directory != p.Coordinator.Directory || len(p.ClusterID) != len(randomID()):
		return promiseResponse{}, &badRequest{fmt.Errorf("raftstore: the proposal is not from node %s", r.Hello.NodeID)}
	case !slices.Contains(p.Founders, mine):
		return promiseResponse{Why: fmt.Sprintf("the proposal does not include node %s at %s", me.NodeID, m.o.Address)}, nil
	case me.ClusterID == p.ClusterID, me.Promise.same(p):
		return promiseResponse{Promised: true}, nil
	case me.ClusterID != "":
		return promiseResponse{Why: "it is a member of the cluster " + me.ClusterID}, nil
	case m.o.Expect != len(p.Founders):
		return promiseResponse{Why: fmt.Sprintf("its --bootstrap-expect is %d", m.o.Expect)}, nil
	}
	a := promiseResponse{Promised: true}
	err := m.identity.change(func(s *Record) error {
		old := s.Promise
		switch {
		case s.ClusterID != "":
			a = promiseResponse{Why: "it is a member of the cluster " + s.ClusterID}
			return errSuperseded
		case old == nil:
		case old.Coordinator.Directory == p.Coordinator.Directory && old.Number < p.Number: // replaced by its coordinator
		case old.Coordinator.Directory == s.Directory && p.Coordinator.ID < s.NodeID: // this node yields
		default:
			a = promiseResponse{Why: fmt.Sprintf("it has promised to join the cluster that node %s is founding", old.Coordinator.ID), To: old.Coordinator.ID}
			return errSuperseded
		}
		s.Promise = p
		return nil
	})
	if err == errSuperseded {
		err = nil
	}
	m.signal()
	return a, err
}
