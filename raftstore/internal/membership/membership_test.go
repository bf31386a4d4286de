package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
)

// A network carries calls between memberships in one process. names simulates DNS.
type network struct {
	t  testing.TB
	mu sync.Mutex

	nodes map[string]*Membership
	names map[string]string
	cut   map[[2]string]bool // from, to
	calls map[string]int     // by path

	peers    []*peerNode                    // the nodes that run raft
	transmit func(ctx context.Context) bool // delays a message; returns false to drop it

	rewrite func(from string, message []byte) []byte // optional; modifies messages in transit
}

func newNetwork(t testing.TB) *network {
	return &network{t: t, nodes: map[string]*Membership{}, names: map[string]string{}, cut: map[[2]string]bool{}, calls: map[string]int{}}
}

// name makes name resolve to address.
func (n *network) name(name, address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = address
}

// port is the network as one node sees it.
type port struct {
	net  *network
	from string
}

func (p port) Call(ctx context.Context, address, path string, body []byte) (int, []byte, error) {
	n := p.net
	n.mu.Lock()
	if a, ok := n.names[address]; ok {
		address = a
	}
	m, cut := n.nodes[address], n.cut[[2]string{p.from, address}]
	n.calls[path]++
	n.mu.Unlock()
	if cut { // drop silently
		<-ctx.Done()
		return 0, nil, ctx.Err()
	}
	if m == nil {
		return 0, nil, errors.New("connection refused")
	}
	if n.transmit != nil && !n.transmit(ctx) {
		<-ctx.Done() // the request was lost
		return 0, nil, ctx.Err()
	}
	n.mu.Lock()
	died := n.nodes[address] != m // during the delay
	n.mu.Unlock()
	if died {
		return 0, nil, errors.New("connection reset")
	}
	if n.rewrite != nil {
		body = n.rewrite(p.from, body)
	}
	status, response := m.Handle(ctx, path, "", body)
	if n.rewrite != nil {
		response = n.rewrite(address, response)
	}
	if n.transmit != nil && !n.transmit(ctx) {
		<-ctx.Done() // the response was lost
		return 0, nil, ctx.Err()
	}
	return status, response, nil
}

func (n *network) set(address string, m *Membership) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.nodes[address] = m; m == nil {
		delete(n.nodes, address)
	}
}

func (n *network) sever(from, to string, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[[2]string{from, to}] = cut
}

// A testNode is one incarnation of a node.
type testNode struct {
	*Membership
	fs      vfs.FS
	address string
	net     *network
	ended   chan error // receives the error passed to Stopped
}

type nodeOption func(*MembershipOptions)

func joining(token string, addresses ...string) nodeOption {
	return func(o *MembershipOptions) { o.Token, o.Join = token, addresses }
}

func expecting(n int, addresses ...string) nodeOption {
	return func(o *MembershipOptions) { o.Expect, o.Join, o.Token = n, addresses, "secret" }
}

var silent = slog.New(slog.DiscardHandler)

// startNode starts an incarnation of node id on fs.
func (n *network) startNode(fs vfs.FS, id, address string, opts ...nodeOption) *testNode {
	n.t.Helper()
	b, err := n.tryStartNode(fs, id, address, opts...)
	rafttest.NoError(n.t, err)
	return b
}

func (n *network) tryStartNode(fs vfs.FS, id, address string, opts ...nodeOption) (*testNode, error) {
	i, err := OpenIdentity(fs, "data", id)
	if err != nil {
		return nil, err
	}
	b := &testNode{fs: fs, address: address, net: n, ended: make(chan error, 1)}
	o := MembershipOptions{FS: fs, Dir: "data", Identity: i, Caller: port{n, address}, Address: address, API: "api." + address,
		Version: "v1", Logger: silent, Stopped: func(err error) { b.ended <- err }}
	for _, h := range opts {
		h(&o)
	}
	if b.Membership, err = NewMembership(o); err != nil {
		return nil, err
	}
	n.set(address, b.Membership)
	return b, nil
}

// shutDown stops the node and saves its peer records.
func (b *testNode) shutDown() {
	b.net.t.Helper()
	b.net.set(b.address, nil)
	rafttest.NoError(b.net.t, b.Close())
}

// member makes the node a member of cluster, with a log that ends at last.
func (b *testNode) member(cluster string, since, last uint64) *testNode {
	b.net.t.Helper()
	rafttest.NoError(b.net.t, b.identity.join(cluster, since))
	b.Opened(func() (uint64, uint64) { return last, 1 })
	b.setTrial(false) // skip Greet's trial round
	return b
}

func greet(t testing.TB, b *testNode) {
	t.Helper()
	rafttest.NoError(t, b.Greet(t.Context()))
}

// copyOf returns a copy of the data directory.
func copyOf(t testing.TB, fs vfs.FS) vfs.FS {
	t.Helper()
	to := vfs.NewMem()
	ok, err := vfs.Clone(fs, to, "data", "data")
	if err != nil || !ok {
		t.Fatal("clone", ok, err)
	}
	return to
}

func TestHelloAdmitsBothNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.startNode(vfs.NewMem(), "n1", "a1", joining("", "a2")).member("c", 1, 10)
		b := n.startNode(vfs.NewMem(), "n2", "a2").member("c", 1, 10)
		if a.Admit("n2") == nil || b.Admit("n1") == nil {
			t.Fatal("admitted before any hello")
		}
		if id, ok := a.NodeOf("a2"); ok {
			t.Errorf("NodeOf returned %q before any hello", id)
		}
		greet(t, a)
		rafttest.NoError(t, errors.Join(a.Admit("n2"), b.Admit("n1")))
		if id, ok := a.NodeOf("a2"); id != "n2" || !ok {
			t.Errorf("NodeOf returned %q, want n2", id)
		}
		if k, _ := b.peers.get("n1"); k.Address != "a1" || k.API != "api.a1" || k.IncarnationID != a.identity.Incarnation().ID {
			t.Errorf("n2 knows of n1 %+v", k)
		}
	})
}

func TestRestartedNodesAreTrusted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 10)
		fs := vfs.NewMem()
		for round := range uint64(10) {
			b := n.startNode(fs, "n2", "a2", joining("", "a1")).member("c", 1, 10+round)
			greet(t, b)
			a.Observe("n2", Acknowledgement{LastLog: 500, Match: 10 + round, Committed: 1000})
			b.shutDown()
			for range round { // incarnations that no peer sees
				n.startNode(fs, "n2", "a2").shutDown()
			}
		}
	})
}

func TestOldCopiesAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		last uint64                                       // last index of the copy's log
		make func(t *testing.T, older, now vfs.FS) vfs.FS // returns the disk that must be refused
	}{
		"an older copy":            {20, func(_ *testing.T, older, _ vfs.FS) vfs.FS { return older }},
		"one that was emptied":     {0, func(*testing.T, vfs.FS, vfs.FS) vfs.FS { return vfs.NewMem() }},
		"one whose log is shorter": {19, func(_ *testing.T, _, now vfs.FS) vfs.FS { return now }},
		"an older copy that was started often": {20, func(t *testing.T, older, _ vfs.FS) vfs.FS {
			for range 5 {
				openIdentity(t, older, "n2")
			}
			return older
		}},
		"another directory that was started too often to compare incarnations": {20, func(t *testing.T, _, _ vfs.FS) vfs.FS {
			other := vfs.NewMem()
			for range maxIncarnations + 2 {
				openIdentity(t, other, "n2")
			}
			return other
		}},
	} {
		for _, peerRestarts := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", peer restarts: ", peerRestarts), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newNetwork(t)
					fsA := vfs.NewMem()
					a := n.startNode(fsA, "n1", "a1").member("c", 1, 20)
					fs := vfs.NewMem()
					b := n.startNode(fs, "n2", "a2", joining("", "a1")).member("c", 1, 20)
					greet(t, b)
					b.shutDown()
					older := copyOf(t, fs)
					b = n.startNode(fs, "n2", "a2", joining("", "a1")).member("c", 1, 20)
					greet(t, b)
					a.Observe("n2", Acknowledgement{LastLog: 25, Match: 22, Committed: 20})
					b.shutDown()
					if peerRestarts { // the peer's record must survive its restart
						a.shutDown()
						n.startNode(fsA, "n1", "a1").member("c", 1, 20)
					}
					disk := c.make(t, older, fs)
					b = n.startNode(disk, "n2", "a2", joining("", "a1")).member("c", 1, c.last)
					rafttest.ErrorContains(t, b.Greet(t.Context()), ErrRefused, "n2", "cluster remove n2", "--join")
					if b.Admit("n1") == nil {
						t.Error("the refused node admitted a peer")
					}
					b.shutDown()
					// The directory is permanently unusable.
					_, err := n.tryStartNode(disk, "n2", "a2")
					rafttest.ErrorContains(t, err, ErrIdentity, "cluster remove n2")
				})
			})
		}
	}
}

// clusterWithOldCopy returns a cluster in which n2 is stopped. fs is n2's directory, and copied is
// an older copy that n1 can detect but n3 cannot.
func clusterWithOldCopy(t *testing.T, n *network) (knows, other *testNode, fs, copied vfs.FS) {
	t.Helper()
	knows = n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 20)
	other = n.startNode(vfs.NewMem(), "n3", "a3").member("c", 1, 20)
	fs = vfs.NewMem()
	b := n.startNode(fs, "n2", "a2", joining("", "a1", "a3")).member("c", 1, 20)
	greet(t, b)
	copied = copyOf(t, fs)
	knows.Observe("n2", Acknowledgement{LastLog: 25, Match: 25, Committed: 25})
	b.shutDown()
	return knows, other, fs, copied
}

// The copy has the same incarnations as the original, so only its shorter log reveals it. A node
// that cannot detect that must not record the copy, or it would refuse the original.
func TestARefusedCopyIsNotRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		leader, other, fs, copied := clusterWithOldCopy(t, n)
		b := n.startNode(copied, "n2", "a2", joining("", "a1", "a3"))
		b.Opened(func() (uint64, uint64) { return 20, 1 })
		if r := other.sendHello(t.Context(), "a2"); r.err == nil {
			t.Errorf("before its trial round the copy responded %+v", r.response)
		}
		rafttest.ErrorContains(t, b.Greet(t.Context()), ErrRefused, "n2", "cluster remove n2", "--join")
		if r := other.sendHello(t.Context(), "a2"); r.err == nil {
			t.Errorf("the refused copy responded %+v", r.response)
		}
		b.shutDown()

		b = n.startNode(fs, "n2", "a2", joining("", "a1", "a3"))
		b.Opened(func() (uint64, uint64) { return 25, 1 })
		greet(t, b)
		rafttest.NoError(t, errors.Join(b.Admit("n1"), b.Admit("n3"), leader.Admit("n2"), other.Admit("n2")))
		for _, m := range []*testNode{leader, other} {
			if k, _ := m.peers.get("n2"); k.IncarnationID != b.identity.Incarnation().ID {
				t.Errorf("%s knows of n2 %+v", m.identity.NodeID(), k)
			}
		}
	})
}

// A copy made during founding has an empty log, but must still pass the trial round.
func TestCopyOfFounderNeedsTrialRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		other := n.startNode(vfs.NewMem(), "n3", "a3").member("c", 1, 20)
		fs := vfs.NewMem()
		b := n.startNode(fs, "n2", "a2", joining("", "a3"))
		rafttest.NoError(t, b.identity.change(func(s *Record) error {
			s.ClusterID, s.Since, s.Founders = "c", 1, []Founder{{"n2", s.Directory, "a2"}, {"n3", "d", "a3"}}
			return nil
		}))
		copied := copyOf(t, fs)
		r := other.sendHello(t.Context(), "a2")
		rafttest.NoError(t, errors.Join(r.err, other.Admit("n2"))) // the first incarnation needs no trial
		incarnation := b.identity.Incarnation()
		b.shutDown()
		n.startNode(copied, "n2", "a2", joining("", "a3"))
		if r := other.sendHello(t.Context(), "a2"); !errors.Is(r.err, errStarting) {
			t.Errorf("before its trial round the copy responded %+v", r.response)
		}
		if k, _ := other.peers.get("n2"); k.IncarnationID != incarnation.ID {
			t.Errorf("the record of n2 is %+v", k)
		}
	})
}

// Greet waits for a starting node even after a majority has responded, because only that node may
// detect an old copy. A one-node configuration is not a majority if peers are on record.
func TestGreetWaitsForStartingNode(t *testing.T) {
	for name, configured := range map[string][]raft.Server{"no configuration": nil, "of one": {{ID: "n2", Address: "a2"}}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				knows, other, _, copied := clusterWithOldCopy(t, n)
				knows.mu.Lock()
				knows.last, knows.trialPassed = nil, false // simulate a restart
				knows.mu.Unlock()
				if configured != nil {
					n.set("a3", nil) // no other node is running
				}
				b := n.startNode(copied, "n2", "a2", joining("", "a1", "a3"))
				b.Opened(func() (uint64, uint64) { return 20, 1 })
				if configured != nil {
					b.Configured(3, raft.Configuration{Servers: configured})
				}
				time.AfterFunc(3*time.Second, func() { knows.Opened(func() (uint64, uint64) { return 25, 1 }) })
				rafttest.ErrorContains(t, b.Greet(t.Context()), ErrRefused, "n2")
				if k, _ := other.peers.get("n2"); k.IncarnationID == b.identity.Incarnation().ID {
					t.Error("the copy is remembered")
				}
			})
		})
	}
}

// Nodes that start concurrently respond to each other's trial hellos.
func TestConcurrentGreetsSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		var nodes []*testNode
		for i := range 3 {
			b := n.startNode(vfs.NewMem(), fmt.Sprint("n", i), fmt.Sprint("a", i), joining("", "a0", "a1", "a2")).member("c", 1, 10)
			b.setTrial(true)
			nodes = append(nodes, b)
		}
		begun := time.Now()
		var greeting sync.WaitGroup
		for _, b := range nodes {
			greeting.Go(func() { rafttest.NoError(t, b.Greet(t.Context())) })
		}
		greeting.Wait()
		if took := time.Since(begun); took > time.Second {
			t.Errorf("it took %s", took)
		}
		rafttest.NoError(t, errors.Join(nodes[0].Admit("n1"), nodes[1].Admit("n2"), nodes[2].Admit("n0")))
	})
}

// All nodes restart with a snapshot of a one-node configuration. They must admit each other before
// a newer configuration can be committed.
func TestNodesAddedAfterSnapshotAreAdmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		first := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "a1"}}}
		disks := []vfs.FS{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()}
		up := func(i int) *testNode {
			b := n.startNode(disks[i], fmt.Sprint("n", i+1), fmt.Sprint("a", i+1)).member("c", uint64(1+4*i), 10)
			b.Configured(3, first)
			return b
		}
		all := []*testNode{up(0), up(1), up(2)}
		for _, b := range all { // first contact, as through --join
			for _, other := range all {
				b.sendHello(t.Context(), other.address)
			}
		}
		for _, b := range all {
			b.shutDown()
		}
		two := []*testNode{up(1), up(2)} // they are a majority
		for _, b := range two {
			b.Start(&stubRaft{}, nil)
		}
		time.Sleep(3 * time.Second)
		discovered := errors.Join(two[0].Admit("n3"), two[1].Admit("n2"))
		one := up(0)
		discovered = errors.Join(discovered, one.Greet(t.Context()), one.Admit("n2"), one.Admit("n3"), two[0].Admit("n1"), two[1].Admit("n1"))
		two[0].shutDown()
		two[1].shutDown()
		rafttest.NoError(t, discovered)
	})
}

func TestPeerMayLoseUncommittedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		a := n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 20)
		fs := vfs.NewMem()
		b := n.startNode(fs, "n2", "a2", joining("", "a1")).member("c", 1, 20)
		greet(t, b)
		a.Observe("n2", Acknowledgement{LastLog: 25, Match: 25, Committed: 20})
		a.Observe("n2", Acknowledgement{LastLog: 25, Committed: 25})
		b.shutDown()
		greet(t, n.startNode(fs, "n2", "a2", joining("", "a1")).member("c", 1, 20))
	})
}

// A second process on a copy of the directory is refused while the first is running.
func TestTwoProcessesWithOneID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 20)
		fs := vfs.NewMem()
		first := n.startNode(fs, "n2", "a2", joining("", "a1")).member("c", 1, 20)
		greet(t, first)
		disk := copyOf(t, fs)
		second := n.startNode(disk, "n2", "a9", joining("", "a1")).member("c", 1, 20)
		rafttest.ErrorContains(t, second.Greet(t.Context()), ErrRefused, "a2", "leave it running", "a9 has another copy")
		greet(t, first)
		first.shutDown()
		second.shutDown()
		// Once the first has stopped, the copy counts as a node that has moved.
		greet(t, n.startNode(disk, "n2", "a9", joining("", "a1")).member("c", 1, 20))
	})
}

// advertising overrides the node's advertised address.
func advertising(address string) nodeOption {
	return func(o *MembershipOptions) { o.Address = address }
}

// If two nodes advertise one address, only the node that responds there is trusted. Otherwise raft
// could vote for both.
func TestTwoNodesAtOneAddress(t *testing.T) {
	for name, configured := range map[string]bool{"by their hellos": false, "by the configuration": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				n.name("one", "a1")
				a := n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 20)
				disk2, disk3 := vfs.NewMem(), vfs.NewMem()
				c := n.startNode(disk3, "n3", "a3").member("c", 1, 20)
				if configured {
					a.Configured(1, rafttest.ThreeServers())
				} else {
					rafttest.NoError(t, a.sendHello(t.Context(), "a3").err)
				}
				start := func(opts ...nodeOption) (b *testNode, err error) {
					b = n.startNode(disk2, "n2", "a2", append(opts, joining("", "one", "a3"))...).member("c", 1, 20)
					return b, b.Greet(t.Context())
				}
				b, err := start(advertising("a3"))
				rafttest.ErrorContains(t, err, ErrRefused, "node n2", "a3", "node n3 responds", "--cluster-advertise")
				b.shutDown()
				c.shutDown()
				b, err = start(advertising("a3"))
				rafttest.ErrorContains(t, err, ErrRefused, "node n2", "a3", "no node responds", "--cluster-advertise")
				b.shutDown()
				b, err = start(advertising("a1"))
				rafttest.ErrorContains(t, err, ErrRefused, "nodes n2 and n1", "a1", "--cluster-advertise")
				if a.Admit("n2") == nil {
					t.Error("n2 was admitted")
				}
				b.shutDown()

				// n2 may use n3's address while n3 is down.
				b = n.startNode(disk2, "n2", "a3", joining("", "a1")).member("c", 1, 20)
				greet(t, b)
				rafttest.NoError(t, a.Admit("n2"))
				if id, _ := a.NodeOf("a3"); id != "n2" || a.Admit("n3") == nil {
					t.Errorf("two nodes are admitted at one address, %q is expected there", id)
				}
				b.shutDown()
				c = n.startNode(disk3, "n3", "a3", joining("", "a1")).member("c", 1, 20)
				greet(t, c)
				rafttest.NoError(t, a.Admit("n3"))
				if id, _ := a.NodeOf("a3"); id != "n3" || a.Admit("n2") == nil {
					t.Errorf("two nodes are admitted at one address, %q is expected there", id)
				}
				// The earlier refusals were not permanent.
				_, err = start()
				rafttest.NoError(t, errors.Join(err, a.Admit("n2"), a.Admit("n3")))
			})
		})
	}
}

func TestGreetFailsOnWrongClusterOrDuplicateID(t *testing.T) {
	for name, c := range map[string]struct {
		other func(n *network)
		words []string
	}{
		"another cluster": {func(n *network) { n.startNode(vfs.NewMem(), "n1", "a1").member("d", 1, 20) }, []string{"cluster c", "--join"}},
		"my id":           {func(n *network) { n.startNode(vfs.NewMem(), "n2", "a1").member("c", 1, 20) }, []string{"node n2", "--node-id"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				c.other(n)
				b := n.startNode(vfs.NewMem(), "n2", "a2", joining("", "a1")).member("c", 1, 20)
				rafttest.ErrorContains(t, b.Greet(t.Context()), ErrRefused, c.words...)
				if b.Admit("n1") == nil {
					t.Error("the refused node admitted a peer")
				}
			})
		})
	}
}

// An empty node with a member's id exits, and the member keeps running.
func TestEmptyNodeWithMemberIDIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.startNode(vfs.NewMem(), "n3", "a3").member("c", 1, 20)
		a := n.startNode(vfs.NewMem(), "n1", "a1", joining("", "a2", "a3")).member("c", 1, 20)
		b := n.startNode(vfs.NewMem(), "n1", "a2", joining("secret", "a1", "a3"))
		greet(t, a)
		r := a.sendHello(t.Context(), "a2")
		rafttest.NoError(t, r.err)
		rafttest.NoError(t, a.fatalRefusal(&r))
		rafttest.ErrorContains(t, b.Form(t.Context()), ErrRefused, "node n1")
	})
}

// A refusal from another cluster's node does not stop a node that its own peers trust.
func TestGreetToleratesOneForeignNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 20)
		n.startNode(vfs.NewMem(), "n3", "a3").member("c", 1, 20)
		n.startNode(vfs.NewMem(), "n7", "a7").member("d", 1, 20)
		b := n.startNode(vfs.NewMem(), "n2", "a2", joining("", "a1", "a3", "a7")).member("c", 1, 20)
		greet(t, b)
		rafttest.NoError(t, errors.Join(b.Admit("n1"), b.Admit("n3")))
		if b.Admit("n7") == nil {
			t.Error("the stranger is admitted")
		}
	})
}

// Another cluster's node prevents a start only if a member is expected at its address.
func TestGreetIgnoresForeignNodesAtJoinAddresses(t *testing.T) {
	for name, c := range map[string]struct {
		configuration []raft.Server
		discovered    string // the address that n2 has recorded for n1
		refused       bool
	}{
		"it knows nothing":             {nil, "", true},
		"it is alone":                  {[]raft.Server{{ID: "n2", Address: "a2"}}, "", false},
		"it was alone elsewhere":       {[]raft.Server{{ID: "n2", Address: "a7"}}, "", false},
		"a member is elsewhere":        {[]raft.Server{{ID: "n1", Address: "a1"}, {ID: "n2", Address: "a2"}}, "", false},
		"a member is expected there":   {[]raft.Server{{ID: "n1", Address: "a7"}, {ID: "n2", Address: "a2"}}, "", true},
		"a recorded peer is elsewhere": {nil, "a1", false},
		"a recorded peer was there":    {nil, "a7", true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				fs := vfs.NewMem()
				if c.discovered != "" {
					a := n.startNode(vfs.NewMem(), "n1", c.discovered).member("c", 1, 20)
					b := n.startNode(fs, "n2", "a2", joining("", c.discovered)).member("c", 1, 20)
					greet(t, b)
					a.shutDown()
					b.shutDown()
				}
				n.startNode(vfs.NewMem(), "n1", "a7").member("d", 1, 20)
				b := n.startNode(fs, "n2", "a2", joining("", "a7")).member("c", 1, 20)
				if c.configuration != nil {
					b.Configured(1, raft.Configuration{Servers: c.configuration})
				}
				if err := b.Greet(t.Context()); c.refused {
					rafttest.ErrorContains(t, err, ErrRefused, "cluster c", "--join")
				} else {
					rafttest.NoError(t, err)
				}
			})
		})
	}
}

// Nodes one protocol version apart admit each other, may join, and ignore unknown fields. Nodes
// further apart are refused.
func TestAdjacentProtocolVersionsAreAdmitted(t *testing.T) {
	for skew, meets := range map[int]bool{-2: false, -1: true, 0: true, 1: true, 2: false} {
		for _, first := range []string{"n1", "n2"} {
			t.Run(fmt.Sprintf("%+d, %s first", skew, first), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newNetwork(t)
					said := fmt.Sprintf(`"protocol":%d,"colour":{"of":["its","own"]},`, Protocol+skew)
					n.rewrite = func(from string, message []byte) []byte {
						if from == "a2" {
							message = bytes.Replace(message, fmt.Appendf(nil, `"protocol":%d,`, Protocol), []byte(said), 1)
						}
						return message
					}
					a := n.startNode(vfs.NewMem(), "n1", "a1", joining("secret", "a2")).member("c", 1, 20)
					b := n.startNode(vfs.NewMem(), "n2", "a2", joining("secret", "a1")).member("c", 1, 20)
					speaks := map[string]*testNode{"n1": a, "n2": b}[first]
					if err := speaks.Greet(t.Context()); meets {
						rafttest.NoError(t, errors.Join(err, a.Admit("n2"), b.Admit("n1")))
					} else if a.Admit("n2") == nil {
						t.Error("n2 was admitted")
					} else if first == "n2" {
						rafttest.ErrorContains(t, err, ErrRefused, "upgrade one release at a time")
					}
					var response joinResponse
					rafttest.NoError(t, b.call(t.Context(), "a1", pathJoin, joinRequest{Hello: b.hello(), Token: "secret"}, &response))
					if strings.Contains(response.Refused, "one release at a time") == meets || response.Final == meets {
						t.Errorf("the join request got %+v", response)
					}
				})
			})
		}
	}
}

// Greet's wait is bounded, and shorter once a majority has responded.
func TestGreetDoesNotWaitForEver(t *testing.T) {
	for name, c := range map[string]struct {
		present []string
		cut     bool
		limit   time.Duration
	}{
		"all peers are down":           {nil, false, 6 * time.Second},
		"all peers are silent":         {nil, true, 6 * time.Second},
		"one of two is there":          {[]string{"n1"}, false, time.Second},
		"one of two, the other silent": {[]string{"n1"}, true, time.Second},
		"all are there":                {[]string{"n1", "n3"}, false, time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				for _, id := range c.present {
					n.startNode(vfs.NewMem(), id, "a"+id[1:]).member("c", 1, 20)
				}
				for _, a := range []string{"a1", "a3"} {
					n.sever("a2", a, c.cut && n.nodes[a] == nil)
				}
				b := n.startNode(vfs.NewMem(), "n2", "a2", joining("", "a1", "a3")).member("c", 1, 20)
				b.Configured(1, rafttest.ThreeServers())
				began := time.Now()
				greet(t, b)
				if took := time.Since(began); took > c.limit {
					t.Errorf("it took %s", took)
				}
			})
		})
	}
}

// A member that has not opened its log must not report an empty log.
func TestStartingNodeDoesNotReportEmptyLog(t *testing.T) {
	n := newNetwork(t)
	a := n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 20)
	b := n.startNode(vfs.NewMem(), "n2", "a2")
	rafttest.NoError(t, b.identity.join("c", 1))
	if r := a.sendHello(t.Context(), "a2"); r.err == nil || !strings.Contains(r.err.Error(), "starting") {
		t.Errorf("unexpected response %+v", r)
	}
}

func TestHandleRejectsMalformedRequests(t *testing.T) {
	n := newNetwork(t)
	a := n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 20)
	for _, path := range []string{pathHello, pathPromise, pathJoin} {
		for _, body := range []string{"", "null", "[]", "{}", `{"hello":null}`, `{"node_id":"n2","lives":[]}`} {
			if status, _ := a.Handle(t.Context(), path, "", []byte(body)); status != http.StatusBadRequest {
				t.Errorf("%s with %q gave %d", path, body, status)
			}
		}
	}
	if status, _ := a.Handle(t.Context(), pathPrefix+"x", "", nil); status != http.StatusNotFound {
		t.Errorf("an unknown path gave %d", status)
	}
	body := fmt.Appendf(nil, `{"node_id":"n2","directory":"d","address":"a","lives":[{"incarnation":1,"id":"x"}]}`)
	if status, response := a.Handle(t.Context(), pathHello, "n3", body); status != http.StatusBadRequest || !strings.Contains(string(response), `"n3"`) {
		t.Errorf("a hello with another node's certificate gave %d %s", status, response)
	}
}

func TestPeerRecordsAreBounded(t *testing.T) {
	n := newNetwork(t)
	a := n.startNode(vfs.NewMem(), "n1", "a1").member("c", 1, 20)
	for i := range 10 * maxPeers {
		h := Hello{Protocol: Protocol, ClusterID: "c", NodeID: fmt.Sprint("x", i), Directory: "d", Address: fmt.Sprint("b", i),
			Incarnations: []Incarnation{{1, "l"}}, Peers: map[string]string{}}
		for k := range 100 {
			h.Peers[fmt.Sprint("y", i, "-", k)] = "z"
		}
		if _, err := a.handleHello(t.Context(), &h); err != nil && i < maxPeers {
			t.Fatal(err)
		}
	}
	if len(a.discovered) > maxPeers || len(a.peers.known) > maxPeers {
		t.Errorf("%d addresses and %d nodes are kept", len(a.discovered), len(a.peers.known))
	}
	rafttest.NoError(t, a.peers.save())
	again, err := openPeers(a.fs, "data")
	rafttest.NoError(t, err)
	if !slices.Equal(again.ids(), a.peers.ids()) {
		t.Error("the saved records differ from those in memory")
	}
}

// An incarnation that cannot be saved is not trusted, even on a repeated hello.
func TestIncarnationIsSavedBeforeItIsTrusted(t *testing.T) {
	n := newNetwork(t)
	var full atomic.Bool
	fs := rafttest.OnChange(vfs.NewMem(), func(errorfs.Op) error {
		if full.Load() {
			return syscall.ENOSPC
		}
		return nil
	})
	a := n.startNode(fs, "n1", "a1").member("c", 1, 20)
	b := n.startNode(vfs.NewMem(), "n2", "a2").member("c", 1, 20)
	full.Store(true)
	for range 2 {
		if r := b.sendHello(t.Context(), "a1"); r.err == nil {
			t.Errorf("the hello succeeded: %+v", r.response)
		}
		if a.Admit("n2") == nil {
			t.Error("n2 was admitted before its record was saved")
		}
	}
	full.Store(false)
	r := b.sendHello(t.Context(), "a1")
	rafttest.NoError(t, errors.Join(r.err, a.Admit("n2"), b.Admit("n1")))
	saved, err := openPeers(fs, "data")
	rafttest.NoError(t, err)
	if k, _ := saved.get("n2"); k.IncarnationID != b.identity.Incarnation().ID {
		t.Errorf("the saved record is %+v", k)
	}
}

// Floors are saved periodically instead of after each response.
func TestFloorsAreSavedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		fs := vfs.NewMem()
		a := n.startNode(fs, "n1", "a1").member("c", 1, 20)
		greet(t, n.startNode(vfs.NewMem(), "n2", "a2", joining("", "a1")).member("c", 1, 20))
		a.Start(&stubRaft{}, nil)
		for i := range uint64(100) {
			a.Observe("n2", Acknowledgement{LastLog: i, Match: i, Committed: i})
		}
		time.Sleep(helloEvery*time.Second + time.Second)
		saved, err := openPeers(fs, "data")
		rafttest.NoError(t, err)
		if k, _ := saved.get("n2"); k.Floor != 99 {
			t.Errorf("the saved record is %+v", k)
		}
		a.shutDown()
	})
}

// stubRaft is a follower without a leader.
type stubRaft struct{ Consensus }

func (*stubRaft) State() raft.RaftState                             { return raft.Follower }
func (*stubRaft) LeaderWithID() (raft.ServerAddress, raft.ServerID) { return "", "" }
