package raftstore

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
)

// A scriptedNet lets a test delay or drop each message. Like raft's network transport, it gives
// heartbeats to the receiver's heartbeat handler.
type scriptedNet struct {
	script atomic.Pointer[func(m message) error]

	mu   sync.Mutex
	ends map[string]*scriptedEnd
}

// A message is a request on its way, or the response to it.
type message struct {
	from, to string // of the request
	request  any
	response bool
}

func (m message) touches(id string) bool { return m.from == id || m.to == id }

func (m message) isVote() bool {
	_, ok := m.request.(*raft.RequestVoteRequest)
	return ok
}

var errDroppedByTest = errors.New("the test has dropped the message")

// play calls script for each message from now on. It may block, and an error drops the message.
func (n *scriptedNet) play(script func(m message) error) { n.script.Store(&script) }

func (n *scriptedNet) heal() { n.script.Store(nil) }

func (n *scriptedNet) carry(m message, deliver func() error) error {
	for _, m.response = range []bool{false, true} {
		if script := n.script.Load(); script != nil {
			if err := (*script)(m); err != nil {
				return err
			}
		}
		if !m.response {
			if err := deliver(); err != nil {
				return err
			}
		}
	}
	return nil
}

func dropIf(drop bool) error {
	if drop {
		return errDroppedByTest
	}
	return nil
}

type scriptedEnd struct {
	*raft.InmemTransport
	net       *scriptedNet
	id        string
	heartbeat atomic.Pointer[func(raft.RPC)]
}

func (e *scriptedEnd) SetHeartbeatHandler(f func(raft.RPC)) { e.heartbeat.Store(&f) }

func (e *scriptedEnd) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (e *scriptedEnd) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return e.net.carry(message{from: e.id, to: string(id), request: req}, func() error { return e.InmemTransport.RequestVote(id, to, req, resp) })
}

func (e *scriptedEnd) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return e.net.carry(message{from: e.id, to: string(id), request: req}, func() error { return e.InmemTransport.RequestPreVote(id, to, req, resp) })
}

func (e *scriptedEnd) TimeoutNow(id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return e.net.carry(message{from: e.id, to: string(id), request: req}, func() error { return e.InmemTransport.TimeoutNow(id, to, req, resp) })
}

func (e *scriptedEnd) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	return e.net.carry(message{from: e.id, to: string(id), request: req}, func() error { return e.InmemTransport.InstallSnapshot(id, to, req, resp, data) })
}

func (e *scriptedEnd) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	req = asReceived(req).(*raft.AppendEntriesRequest)
	return e.net.carry(message{from: e.id, to: string(id), request: req}, func() error {
		e.net.mu.Lock()
		handler := e.net.ends[string(id)].heartbeat.Load()
		e.net.mu.Unlock()
		if handler == nil || !isHeartbeat(req) {
			return e.InmemTransport.AppendEntries(id, to, req, resp)
		}
		response := make(chan raft.RPCResponse, 1)
		(*handler)(raft.RPC{Command: req, RespChan: response})
		select {
		case r := <-response:
			if r.Error == nil {
				*resp = *r.Response.(*raft.AppendEntriesResponse)
			}
			return r.Error
		case <-time.After(time.Second): // the receiver has shut down
			return errDroppedByTest
		}
	})
}

// A hookedDisk calls a function before each operation that writes.
type hookedDisk struct {
	vfs.FS
	mem    *vfs.MemFS
	before atomic.Pointer[func(errorfs.Op)]
}

func newHookedDisk(mem *vfs.MemFS) *hookedDisk {
	d := &hookedDisk{mem: mem}
	d.FS = errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if before := d.before.Load(); before != nil && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			(*before)(op)
		}
		return nil
	}))
	return d
}

func hookDisk(m *member, before func(errorfs.Op)) { m.fs.(*hookedDisk).before.Store(&before) }

// isSegment reports whether op concerns the entries. An open file keeps its first name here, and a
// segment is created as a spare, or by a recovery as tail.tmp.
func isSegment(op errorfs.Op) bool {
	return strings.HasSuffix(op.Path, ".wal") || strings.HasSuffix(op.Path, ".spare") || strings.HasSuffix(op.Path, "tail.tmp")
}

// holdLog blocks the writes of a node's entries, but not those of its term and vote.
func holdLog(m *member) (release func()) {
	released := make(chan struct{})
	hookDisk(m, func(op errorfs.Op) {
		if isSegment(op) {
			<-released
		}
	})
	return sync.OnceFunc(func() { close(released) })
}

// A scene is a cluster with the default timeouts and one account, in which a leads.
type scene struct {
	*scriptedNet
	t       *testing.T
	all     []*member
	a, b, c *member // b campaigns before c
	account engine.AccountID
}

func inScene(t *testing.T, test func(t *testing.T, s *scene)) { inSceneWith(t, func(*member) {}, test) }

// inSceneWith is inScene, and calls change with each member before it starts.
func inSceneWith(t *testing.T, change func(*member), test func(t *testing.T, s *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{t: t, scriptedNet: &scriptedNet{ends: map[string]*scriptedEnd{}}}
		s.open(func(m *member) {
			end := &scriptedEnd{InmemTransport: m.trans, net: s.scriptedNet, id: m.id}
			s.ends[m.id] = end
			m.between = func(*raft.InmemTransport) raft.Transport { return end }
			change(m)
		})
		test(t, s)
	})
}

func (s *scene) open(connect func(*member)) {
	s.all = openMembers(s.t, func(m *member) {
		m.fs = newHookedDisk(vfs.NewCrashableMem())
		m.replica = func(n *Node) engine.Replica {
			n.cfg.CacheBytes = 1 // or the leader sends deleted entries from memory, instead of a snapshot
			return n
		}
		connect(m)
	})
	s.a = leaderOf(s.all)
	for _, m := range s.all {
		if m != s.a {
			s.b, s.c = s.c, m
		}
	}
	created, err := s.a.eng.Accounts().Create(s.t.Context(), "a")
	if err != nil {
		s.t.Fatal(err)
	}
	s.account = created.Account.ID
	time.Sleep(3 * time.Second)
}

// send returns the id of a send that is due in an hour, if m acknowledges it.
func (s *scene) send(m *member) (engine.DeliveryID, error) {
	r, err := m.eng.Send(context.Background(), s.account, &engine.Send{Target: fakeTarget, Method: "POST", NotBefore: time.Now().Add(time.Hour)})
	return r.ID, err
}

func (s *scene) mustSend(m *member) engine.DeliveryID {
	s.t.Helper()
	id, err := s.send(m)
	if err != nil {
		s.t.Fatal(err)
	}
	return id
}

// wantQueued ends all faults, and checks that every node then has the sends in its queue.
func (s *scene) wantQueued(ids ...engine.DeliveryID) {
	s.t.Helper()
	s.heal()
	time.Sleep(20 * time.Second)
	for _, m := range s.all {
		for i, id := range ids {
			d, err := m.eng.Delivery(s.t.Context(), s.account, id, engine.ReadOptions{})
			if err != nil || d.Status != engine.StatusQueued {
				s.t.Errorf("%s, at index %d: acknowledged send %d is %v, %v", m.id, m.node.raft.AppliedIndex(), i+1, d.Status, err)
			}
		}
	}
}

// within reports whether a condition holds within d.
func within(d time.Duration, holds func() bool) bool {
	for end := time.Now().Add(d); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// A vote that arrives after a heartbeat of the next term does not make its receiver lead that term.
func TestALateVoteElectsNoSecondLeader(t *testing.T) {
	for i := 0; i < 40 && !t.Failed(); i++ { // raft's timers are random, and b often gives up too early
		inScene(t, func(t *testing.T, s *scene) {
			a, b, c := s.a, s.b, s.c
			var asked, heard atomic.Bool
			voted := make(chan struct{})
			deliverVotes := sync.OnceFunc(func() { close(voted) })
			defer deliverVotes()
			// a is cut off from b. b campaigns, and c's vote for it is late. Then a and c elect a
			// leader, of which b hears only a heartbeat.
			s.play(func(m message) error {
				switch {
				case m.from == b.id && m.to == c.id && m.isVote() && m.response:
					asked.Store(true)
					<-voted
				case !asked.Load():
					return dropIf(m.from != b.id || m.to != c.id)
				case m.to == b.id && isHeartbeat(m.request):
					heard.CompareAndSwap(false, m.response)
				default:
					return dropIf(m.touches(b.id))
				}
				return nil
			})
			if !within(time.Minute, asked.Load) {
				t.Fatal("b does not campaign")
			}
			if !within(10*time.Second, heard.Load) {
				t.Fatal("b gets no heartbeat")
			}
			leader := leaderOf([]*member{a, c})
			s.play(func(m message) error { return dropIf(m.touches(b.id)) })
			deliverVotes()
			time.Sleep(time.Millisecond)
			if b.node.raft.State() == raft.Leader && b.node.raft.CurrentTerm() == leader.node.Term() {
				t.Errorf("%s and %s both lead term %d", b.id, leader.id, leader.node.Term())
			}
			// The third node hears from both.
			s.play(func(m message) error { return dropIf(m.touches(b.id) && m.touches(leader.id)) })
			time.Sleep(300 * time.Millisecond)
			var acknowledged []engine.DeliveryID
			for _, m := range []*member{leader, b} {
				if id, err := s.send(m); err == nil {
					acknowledged = append(acknowledged, id)
				}
			}
			s.wantQueued(acknowledged...)
		})
	}
}

// A follower applies no entry that the leader has not compared with its own.
func TestAFollowerAppliesNoEntryOfADeposedLeader(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		a := s.a
		id := s.mustSend(a)
		time.Sleep(time.Second)
		// a stores a cancellation that reaches no other node, and is not acknowledged.
		s.play(func(m message) error { return dropIf(m.touches(a.id)) })
		if _, err := a.eng.Cancel(t.Context(), s.account, id); err == nil {
			t.Fatal("a node that is cut off acknowledges a cancellation")
		}
		// Its successor is slow to store its first entry. Its first messages to a fail, except the
		// heartbeats, and the entry is committed while it pauses before the next.
		releaseB, releaseC := holdLog(s.b), holdLog(s.c)
		var failed atomic.Int32
		const failures = 7 // raft then pauses for 320 ms
		s.play(func(m message) error {
			if _, ok := m.request.(*raft.AppendEntriesRequest); !ok {
				return dropIf(m.touches(a.id))
			}
			return dropIf(m.to == a.id && !m.response && !isHeartbeat(m.request) && failed.Add(1) <= failures)
		})
		if !within(time.Minute, func() bool { return failed.Load() == failures }) {
			t.Error("the successor does not try again")
		}
		time.Sleep(330 * time.Millisecond) // a heartbeat and commitTimeout
		releaseB()
		releaseC()
		time.Sleep(time.Second)
		s.wantQueued(id)
	})
}

// After a crash at any point of saving a vote, a node refuses a candidate with an older log.
func TestACrashWhileVotingGivesNoVoteAway(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		a, b, c := s.a, s.b, s.c
		transfer := func(from, to *member) {
			if err := from.node.Transfer(t.Context(), raft.ServerID(to.id), raft.ServerAddress(to.id)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}
		s.play(func(m message) error { return dropIf(m.isVote() && m.to != c.id) })
		transfer(a, b) // c votes for b
		var mu sync.Mutex
		var crashed []*vfs.MemFS
		hookDisk(c, func(op errorfs.Op) {
			if strings.HasSuffix(op.Path, "wal/meta") {
				mu.Lock()
				defer mu.Unlock()
				crashed = append(crashed, c.fs.(*hookedDisk).mem.CrashClone(vfs.CrashCloneCfg{}))
			}
		})
		transfer(b, a) // c votes for a
		hookDisk(c, func(errorfs.Op) {})
		mu.Lock()
		defer mu.Unlock()
		if len(crashed) == 0 {
			t.Fatal("the vote was not written")
		}
		for i, disk := range crashed {
			_, candidate := raft.NewInmemTransport(raft.ServerAddress(b.id))
			restarted := &member{id: c.id, fs: disk, election: time.Second}
			_, restarted.trans = raft.NewInmemTransport(raft.ServerAddress(c.id))
			candidate.Connect(raft.ServerAddress(c.id), restarted.trans)
			openMember(t, restarted, nil, 1<<20)
			time.Sleep(time.Second)
			var resp raft.RequestVoteResponse
			err := candidate.RequestVote(raft.ServerID(c.id), raft.ServerAddress(c.id), &raft.RequestVoteRequest{
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(b.id), Addr: []byte(b.id)},
				Term:      a.node.Term(), LastLogIndex: 1, LastLogTerm: 1,
			}, &resp)
			if err != nil || resp.Granted {
				t.Errorf("after a crash at write %d of %d, a node with %d entries votes for one with 1: %v, %v", i+1, len(crashed), restarted.node.raft.LastIndex(), resp.Granted, err)
			}
			if err := restarted.eng.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}

// A pipeLayer connects raft's network transports in memory.
type pipeLayer struct {
	net.UnixAddr
	all    map[string]*pipeLayer
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeLayer) Addr() net.Addr { return &l.UnixAddr }

func (l *pipeLayer) Close() error {
	close(l.closed)
	return nil
}

func (l *pipeLayer) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeLayer) Dial(to raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	peer := l.all[string(to)]
	ours, theirs := net.Pipe()
	select {
	case peer.conns <- theirs:
		go func() {
			<-peer.closed
			_ = theirs.Close() // never fails
		}()
		return ours, nil
	case <-peer.closed:
		return nil, net.ErrClosed
	}
}

// Followers respond to heartbeats while their disks are slow, so the leader keeps its term and
// lease. This test uses raft's own network transport.
func TestSlowFollowersCauseNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		layers := map[string]*pipeLayer{}
		s := &scene{t: t}
		s.open(func(m *member) {
			layers[m.id] = &pipeLayer{net.UnixAddr{Name: m.id}, layers, make(chan net.Conn), make(chan struct{})}
			m.between = func(*raft.InmemTransport) raft.Transport {
				return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
					Stream: layers[m.id], MaxPool: KeptConnections, MaxRPCsInFlight: 2, Timeout: 10 * time.Second, Logger: hclog.NewNullLogger(),
				})
			}
		})
		term := s.a.node.Term()
		time.AfterFunc(4*time.Second, holdLog(s.b))
		time.AfterFunc(4*time.Second, holdLog(s.c))
		sent := make(chan error, 1)
		go func() {
			_, err := s.send(s.a)
			sent <- err
		}()
		if within(3*time.Second, func() bool { return !s.a.node.Certain() || len(sent) > 0 }) {
			t.Errorf("while the disks are slow: the lease is %v, and %d sends have ended", s.a.node.Certain(), len(sent))
		}
		time.Sleep(10 * time.Second)
		if err := <-sent; err != nil || s.a.node.Term() != term {
			t.Errorf("the send: %v; the term: %d, before %d", err, s.a.node.Term(), term)
		}
	})
}

// A follower responds to heartbeats while it receives a snapshot.
func TestASlowSnapshotCausesNoElection(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		a, c, term := s.a, s.c, s.a.node.Term()
		s.play(func(m message) error { return dropIf(m.to == c.id) })
		s.mustSend(a)
		id := s.mustSend(a)
		if err := a.eng.Scrub(t.Context(), a.node.raft.LastIndex()); err != nil {
			t.Fatal(err)
		}
		var receiving atomic.Bool
		hookDisk(c, func(op errorfs.Op) {
			if strings.Contains(op.Path, snapshotDir) && !receiving.Swap(true) {
				time.Sleep(4 * time.Second)
			}
		})
		s.heal()
		if !within(time.Minute, receiving.Load) {
			t.Fatal("no snapshot is sent")
		}
		s.play(func(m message) error { return dropIf(m.touches(s.b.id)) })
		if within(3*time.Second, func() bool { return !a.node.Certain() }) {
			t.Error("the leader has lost its lease")
		}
		if s.wantQueued(id); a.node.Term() != term {
			t.Errorf("the term is %d, before %d", a.node.Term(), term)
		}
	})
}

// A TimeoutNow that arrives in a later term does not elect its receiver during the leader's lease.
func TestALateTimeoutNowBreaksNoLease(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		a, b, c := s.a, s.b, s.c
		// a's TimeoutNow for c is late, and a loses the leadership to b meanwhile.
		arrives := make(chan struct{})
		deliver := sync.OnceFunc(func() { close(arrives) })
		defer deliver()
		s.play(func(m message) error {
			if _, ok := m.request.(*raft.TimeoutNowRequest); ok {
				<-arrives
				return nil
			}
			return dropIf(m.from != b.id)
		})
		go func() { _ = a.node.Transfer(t.Context(), raft.ServerID(c.id), raft.ServerAddress(c.id)) }() // it fails
		if !within(8*time.Second, b.node.Leads) {                                                       // the transport's timeout is 10 s
			t.Fatal("b is not elected")
		}
		time.Sleep(300 * time.Millisecond)
		s.play(func(m message) error { return dropIf(m.touches(b.id)) })
		deliver()
		var both time.Duration
		for range 1000 {
			if time.Sleep(time.Millisecond); b.node.Certain() && c.node.Certain() {
				both += time.Millisecond
			}
		}
		if both > 0 {
			t.Errorf("two nodes hold the lease for %s", both)
		}
		s.wantQueued()
	})
}

// A node leads again after its transfers have failed, and it has lost the leadership meanwhile.
func TestANodeLeadsAgainAfterInterruptedTransfers(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		a, c := s.a, s.c
		unblocked := make(chan struct{})
		unblock := sync.OnceFunc(func() { close(unblocked) })
		defer unblock()
		s.play(func(m message) error {
			if m.to == c.id && !isHeartbeat(m.request) {
				<-unblocked
			}
			return nil
		})
		time.Sleep(time.Second)
		id := s.mustSend(a)
		for _, to := range []string{c.id, c.id, ""} {
			if a.node.Transfer(t.Context(), raft.ServerID(to), raft.ServerAddress(to)) == nil {
				t.Fatalf("a transfer to %q succeeds", to)
			}
		}
		s.play(func(m message) error { return dropIf(m.touches(a.id)) })
		leader := leaderOf([]*member{s.b, c})
		unblock()
		s.wantQueued(id)
		if err := leader.node.Transfer(t.Context(), raft.ServerID(a.id), raft.ServerAddress(a.id)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		s.wantQueued(s.mustSend(a))
	})
}
