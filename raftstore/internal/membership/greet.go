package membership

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/internal/syserr"
)

// A helloResult is the outcome of sending a hello to one address.
type helloResult struct {
	address   string
	response  HelloAnswer
	self      bool     // the address leads to this node
	rejection *Refusal // why this node refuses the other node
	err       error    // there was no valid response
}

// sendHello exchanges hellos with the node at address.
func (m *Membership) sendHello(ctx context.Context, address string) (r helloResult) {
	r.address = address
	mine := m.hello()
	r.err = m.call(ctx, address, pathHello, mine, &r.response)
	m.logCallError(ctx, address, r.err)
	if r.err != nil {
		return r
	}
	h := &r.response.Hello
	if r.err = h.check(); r.err != nil {
		return r
	}
	if h.NodeID == mine.NodeID && h.incarnation() == mine.incarnation() {
		r.self = true
		return r
	}
	m.learn(h)
	if r.response.Refusal != nil || !r.response.Trusted {
		// Do not admit a node that does not trust this node. Verify it only to report problems.
		r.rejection = m.verify(h)
		return r
	}
	_, r.rejection, r.err = m.acceptHello(ctx, h)
	return r
}

// sendHellos sends hellos concurrently. The channel is closed after the last result.
func (m *Membership) sendHellos(ctx context.Context, addresses []string) <-chan helloResult {
	answers := make(chan helloResult, len(addresses))
	var calls sync.WaitGroup
	for _, a := range addresses {
		calls.Go(func() { answers <- m.sendHello(ctx, a) })
	}
	go func() { // ctx and CallTimeout bound the wait
		calls.Wait()
		close(answers)
	}()
	return answers
}

// Greet exchanges hellos with all known nodes before raft starts. It fails if any node rejects this
// node's identity, or if most responders refuse it. Refusals from addresses without a known member
// do not count: a --join address may belong to another cluster by now. Nodes that do not respond
// within GreetWait or GreetGrace are retried after Start.
//
// Greet starts with a trial round that no node records (Hello.Trial). Not every node can detect an
// old copy of a directory, and a node that recorded the copy's incarnation would refuse the real
// directory afterwards.
func (m *Membership) Greet(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, m.o.GreetWait)
	defer cancel()
	m.setTrial(true)
	responded, err := m.greet(ctx, m.targets())
	if err != nil {
		return err
	}
	m.setTrial(false)
	_, err = m.greet(ctx, responded)
	return err
}

// setTrial sets whether the node's hellos are trials once its log is open.
func (m *Membership) setTrial(trial bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.trialPassed = !trial
}

// greet sends hellos to the pending addresses and returns those that responded.
func (m *Membership) greet(ctx context.Context, pending []string) (responded []string, err error) {
	var grace <-chan time.Time
	answered := map[string]*Refusal{} // by node
	starting := map[string]bool{}     // addresses of nodes that will respond soon
	for len(pending) > 0 {
		answers := m.sendHellos(ctx, pending)
		var silent []string
		for answers != nil {
			select {
			case r, ok := <-answers:
				if !ok {
					answers = nil
					continue
				}
				delete(starting, r.address)
				if errors.Is(r.err, errStarting) {
					starting[r.address] = true
				}
				if r.err != nil {
					silent = append(silent, r.address)
				} else if !r.self {
					if err := m.fatalRefusal(&r); err != nil {
						return nil, err
					}
					responded = append(responded, r.address)
					if r.response.Refusal == nil || m.expected(r.address) {
						answered[r.response.Hello.NodeID] = r.response.Refusal
					}
				}
				if grace == nil && m.majority(len(answered)) {
					grace = time.After(m.o.GreetGrace)
				}
			case <-grace:
				if len(starting) == 0 {
					return responded, majorityRefusal(answered)
				}
				grace = nil // keep waiting for the starting nodes
			}
		}
		if pending = silent; len(pending) == 0 {
			break
		}
		select {
		case <-ctx.Done():
			pending = nil
		case <-grace:
			grace = nil
			if len(starting) == 0 {
				pending = nil
			}
		case <-time.After(m.o.Interval / 4):
		}
	}
	if err := context.Cause(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return nil, err
	}
	return responded, majorityRefusal(answered)
}

// majority reports whether this node and that many others are a majority of the voters. If peers
// are on record, a configuration with one voter may be outdated and is ignored.
func (m *Membership) majority(others int) bool {
	c, known := m.configuration()
	met := len(m.peers.ids())
	if known && (c.voters() > 1 || met == 0) {
		return others+1 > c.voters()/2
	}
	return others > 0 && others+1 > (met+1)/2
}

// expected reports whether a member may be at address. It is true if no member is known.
func (m *Membership) expected(address string) bool {
	_, known := m.configuration()
	return !known && len(m.peers.ids()) == 0 || m.nodeAt(address, m.identity.NodeID()) != ""
}

// majorityRefusal returns an error if most of the responders refused this node.
func majorityRefusal(answered map[string]*Refusal) error {
	var why []string
	for _, r := range answered {
		if r != nil {
			why = append(why, r.Why)
		}
	}
	if len(why) > len(answered)/2 {
		return fmt.Errorf("%w: %d of the %d nodes that responded refuse this node: %s", ErrRefused, len(why), len(answered), strings.Join(why, "; "))
	}
	return nil
}

// fatalRefusal returns an error if a response means that this node must stop. It marks a stale
// directory as unusable first. Otherwise repeated restarts would exceed maxIncarnations, and the
// peers would trust it again.
func (m *Membership) fatalRefusal(r *helloResult) error {
	me := m.identity.get()
	switch refusal := r.response.Refusal; {
	case refusal != nil && refusal.Stale:
		return errors.Join(refusal.err(), m.identity.markUnusable(refusal.Why))
	case refusal != nil && refusal.Final && r.response.Hello.ClusterID == me.ClusterID:
		return refusal.err() // only members count, not an empty node that has this node's id by mistake
	case refusal != nil:
		m.warn("another node refuses this one", r, refusal.Why)
	case r.response.Removed && r.response.Configuration >= me.Since && r.response.Hello.ClusterID == me.ClusterID:
		return m.markRemoved(r.response.Hello.NodeID)
	case r.rejection != nil:
		m.warn("another node is refused", r, r.rejection.Why)
	}
	return nil
}

// logCallError logs why a hello failed, once per distinct error. It ignores nodes that are down or
// slow, because raft logs those on the leader.
func (m *Membership) logCallError(ctx context.Context, address string, err error) {
	var timeout net.Error
	switch {
	case err == nil:
		m.warnings.forget(address)
		return
	case ctx.Err() != nil, errors.Is(err, errStarting), syserr.Is(err, syscall.ECONNREFUSED), errors.Is(err, io.EOF), syserr.Is(err, syscall.ECONNRESET),
		errors.As(err, &timeout) && timeout.Timeout():
		return
	}
	if m.warnings.isNew(address, err.Error()) {
		m.o.Logger.Warn("cannot connect to another node: check its address and certificate", "address", address, "error", err)
	}
}

// warn logs a refusal between this node and another, unless it is unchanged.
func (m *Membership) warn(message string, r *helloResult, why string) {
	id := r.response.Hello.NodeID
	if m.warnings.isNew(id, message+why) {
		m.o.Logger.Warn(message, "node", id, "address", r.address, "why", why)
	}
}

// markRemoved durably records that the node was removed, and returns the error to exit with.
func (m *Membership) markRemoved(by string) error {
	id := m.identity.NodeID()
	why := fmt.Sprintf("node %s was removed from the cluster (reported by node %s). To add it again, empty its directory and start it with --join", id, by)
	return errors.Join(fmt.Errorf("%w: %s", ErrRefused, why), m.identity.markUnusable(why))
}

// Start starts the maintenance loop, which sends hellos and detects when this node must stop. On
// the leader it also promotes new nodes and updates addresses. While fit returns an error, this
// node is not chosen for a leadership transfer.
func (m *Membership) Start(r Consensus, fit func() error) {
	m.mu.Lock()
	m.raft, m.fit = r, fit
	m.mu.Unlock()
	m.loop.Go(m.maintain)
}

// Close stops the maintenance loop and saves the peer records. It may be called more than once.
func (m *Membership) Close() error {
	m.cancel()
	m.loop.Wait()
	return m.peers.save()
}

// helloEvery is the number of intervals between hellos to an admitted node.
const helloEvery = 2

func (m *Membership) maintain() {
	ctx := m.ctx
	tick := time.Tick(m.o.Interval)
	for round := 0; ; round++ {
		if err := m.round(ctx, round%helloEvery == 0); err != nil && ctx.Err() == nil {
			m.stop(err)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

func (m *Membership) stop(err error) {
	m.mu.Lock()
	again := m.stopped
	m.stopped = true
	m.mu.Unlock()
	if !again {
		m.o.Stopped(err)
	}
}

// round runs one iteration of the maintenance loop. An error means that the node must stop.
func (m *Membership) round(ctx context.Context, all bool) error {
	var fatal error
	responded := map[string]bool{} // by node
	for r := range m.sendHellos(ctx, m.dueAddresses(all)) {
		if r.err == nil && !r.self && fatal == nil {
			fatal, responded[r.response.Hello.NodeID] = m.fatalRefusal(&r), true
		}
	}
	if fatal != nil {
		return fatal
	}
	c, known := m.configuration()
	if me := m.identity.get(); known && c.index >= me.Since && !c.has(me.NodeID) {
		return m.markRemoved(me.NodeID)
	}
	if known {
		// Keep nodes that are joining and not yet in the configuration.
		m.peers.keep(func(id string, k *peer) bool { return c.has(id) || k.Since == 0 || k.Since > c.index })
	}
	if r := m.consensus(); r.State() == raft.Leader {
		m.reconcileConfiguration(ctx, r, &c)
	}
	if all {
		m.noteSilences(&c, responded)
		if err := m.peers.save(); err != nil {
			m.o.Logger.Warn("cannot save the peer records, retrying: check the disk", "error", err)
		}
	}
	return nil
}

// dueAddresses returns the member addresses without an admitted node, or all of them.
func (m *Membership) dueAddresses(all bool) []string {
	var due []string
	met := map[string]bool{}
	m.peers.mu.Lock()
	for _, k := range m.peers.known {
		met[k.Address] = met[k.Address] || k.admitted
	}
	m.peers.mu.Unlock()
	for _, a := range m.memberAddresses() {
		if all || !met[a] {
			due = append(due, a)
		}
	}
	return due
}

// memberAddresses returns the configured and the advertised addresses of the other members. If no
// configuration is known, it returns all known addresses.
func (m *Membership) memberAddresses() []string {
	c, known := m.configuration()
	if !known {
		return m.targets()
	}
	advertised := m.peers.addresses()
	var list []string
	for _, s := range c.servers {
		if s.ID == raft.ServerID(m.identity.NodeID()) {
			continue
		}
		list = append(list, string(s.Address))
		if a := advertised[string(s.ID)]; a != "" && a != string(s.Address) {
			list = append(list, a)
		}
	}
	for _, id := range m.peers.ids() { // nodes added after c; see belongs
		if k, _ := m.peers.get(id); k.Since > c.index && advertised[id] != "" && !c.has(id) {
			list = append(list, advertised[id])
		}
	}
	return list
}
