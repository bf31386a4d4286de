package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/internal/timezone"
	"github.com/harepost/harepost/internal/wake"
	"github.com/harepost/harepost/raftstore/internal/peernet"
)

// The internal HTTP paths that a Membership serves.
const (
	pathPrefix  = "/internal/v1/"
	pathHello   = pathPrefix + "hello"
	pathWho     = pathPrefix + "who"
	pathPromise = pathPrefix + "promise"
	pathJoin    = pathPrefix + "join"
)

// OwnPath reports whether Membership.Handle serves an internal HTTP path.
func OwnPath(path string) bool { return strings.HasPrefix(path, pathPrefix) }

// A Caller posts body to a path on another node's internal HTTP server. Call returns when the
// response is complete or ctx is done. See NewCaller.
type Caller interface {
	Call(ctx context.Context, address, path string, body []byte) (status int, response []byte, err error)
}

// NewCaller returns a Caller that sends requests with do, usually InternalClient.Do.
func NewCaller(do func(ctx context.Context, address string, req *fasthttp.Request, resp *fasthttp.Response) error) Caller {
	return httpCaller(do)
}

type httpCaller func(context.Context, string, *fasthttp.Request, *fasthttp.Response) error

func (do httpCaller) Call(ctx context.Context, address, path string, body []byte) (int, []byte, error) {
	var req fasthttp.Request
	var resp fasthttp.Response
	req.Header.SetMethod(fasthttp.MethodPost)
	req.Header.SetHost(address)
	req.Header.SetContentType("application/json")
	req.SetRequestURI(path)
	req.SetBodyRaw(body)
	if err := do(ctx, address, &req, &resp); err != nil {
		return 0, nil, err
	}
	return resp.StatusCode(), resp.Body(), nil
}

// Consensus is the part of *raft.Raft that a Membership uses, and what the node knows of transfers.
type Consensus interface {
	State() raft.RaftState
	LeaderWithID() (raft.ServerAddress, raft.ServerID)
	CommitIndex() uint64
	VerifyLeader() raft.Future
	AddVoter(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	AddNonvoter(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	RemoveServer(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	LeadershipTransfer() raft.Future
	LeadershipTransferToServer(id raft.ServerID, address raft.ServerAddress) raft.Future

	// TransferFailed reports whether a transfer to the node has already failed in this term.
	TransferFailed(id raft.ServerID) bool
}

// MembershipOptions configures a Membership. FS, Dir, Identity, Address and Caller are required.
type MembershipOptions struct {
	FS       vfs.FS
	Dir      string // the data directory
	Identity *Identity
	Caller   Caller

	Address string // this node's address for other nodes: --cluster-advertise
	API     string // this node's address for clients
	Version string // the program's version

	// Join lists seed addresses through which other nodes are discovered. It may include this node.
	Join []string
	// Expect is the number of empty nodes that found a cluster; see Form. With 0 the node only
	// joins.
	Expect int
	// Token is the join token that this node presents and requires. If empty, it lets no node join.
	Token string

	// Stopped is called once, on the Membership's goroutine, if the node is removed or other nodes
	// reject its identity. The process should exit.
	Stopped func(error)

	// Added, if not nil, is called on the leader when it has added a node. The node waits for it.
	Added func(id, address string)

	// CallTimeout bounds a call. Default 2 s. ProbeTimeout bounds the call that asks which node is
	// running at an address. Default 1 s.
	CallTimeout, ProbeTimeout time.Duration
	// GreetWait is how long Greet waits for unresponsive nodes. GreetGrace shortens the wait once a
	// majority has responded. Default 5 s and 500 ms.
	GreetWait, GreetGrace time.Duration
	// Interval is the time between hellos to a node that is not admitted yet. Admitted nodes get a
	// hello every second interval. Default 1 s.
	Interval time.Duration
	// ChangeTimeout bounds a change of the configuration. Default 10 s.
	ChangeTimeout time.Duration

	// PromoteEntries is how far a new node may lag behind the commit index when it becomes a voter.
	// Default 1024. Contact is how recently a node must have responded to raft to count as alive.
	// Default 5 s.
	PromoteEntries uint64
	Contact        time.Duration

	Now    func() time.Time // default time.Now
	Logger *slog.Logger     // default slog.Default()
}

func (o *MembershipOptions) setDefaults() {
	o.CallTimeout = cmp.Or(o.CallTimeout, 2*time.Second)
	o.ProbeTimeout = cmp.Or(o.ProbeTimeout, time.Second)
	o.GreetWait = cmp.Or(o.GreetWait, 5*time.Second)
	o.GreetGrace = cmp.Or(o.GreetGrace, 500*time.Millisecond)
	o.Interval = cmp.Or(o.Interval, time.Second)
	o.ChangeTimeout = cmp.Or(o.ChangeTimeout, 10*time.Second)
	o.Contact = cmp.Or(o.Contact, 5*time.Second)
	o.PromoteEntries = cmp.Or(o.PromoteEntries, 1024)
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Stopped == nil {
		o.Stopped = func(error) {}
	}
}

// A Membership tracks and verifies the other nodes. It founds or joins a cluster, and adds and
// removes members.
//
//	i, err := OpenIdentity(...)
//	m, err := NewMembership(...)
//	... serve m.Handle ...
//	err = m.Form(ctx)       // until the node belongs to a cluster
//	... open the log ...
//	m.Opened(last)
//	err = i.Found(...)      // or ConvertSingle
//	err = m.Greet(ctx)      // others may refuse this node
//	... start raft, with Admit, Observe and Configured ...
//	m.Start(raft, fit)
//	m.Close()               // before raft is shut down
//
// # Trust
//
// A node that restarts with an old or empty directory has forgotten its votes and acknowledgements,
// which can make raft lose committed entries. So every node records two facts about each peer: the
// last trusted incarnation, and a committed index that the peer's log held.
//
// Two nodes exchange no raft messages until their current incarnations have exchanged hellos (see
// Admit). A hello is trusted only if it lists the recorded incarnation and its log reaches the
// recorded index. A node that fails this check marks its directory as unusable.
//
// The check is best effort. It passes if all peers have lost their records or never saw the newer
// incarnation, or if there are no peers.
//
// A Membership is safe for concurrent use. Start starts one goroutine, and Close stops it.
type Membership struct {
	o        MembershipOptions
	identity *Identity
	peers    *peers
	warnings warningFilter

	newToken atomic.Pointer[string] // replaces o.Token; nil until SetToken
	required commandFloor

	trustMu sync.Mutex    // makes verifying and recording a hello atomic
	changes chan struct{} // serializes configuration changes; waits are cancelable

	mu          sync.Mutex // guards the fields below
	last        func() (index, term uint64)
	trialPassed bool // Greet's trial round has passed
	raft        Consensus
	fit         func() error // nil before Start
	config      configuration
	discovered  map[string]string  // addresses learned from hellos, by node; at most maxPeers
	silences    map[string]silence // by node; replaced, and never changed
	stopped     bool

	wake   chan struct{}   // wakes Form; capacity 1
	ctx    context.Context // of the maintenance loop; ends with Close
	cancel context.CancelFunc
	loop   sync.WaitGroup
}

// A configuration is a committed raft configuration.
type configuration struct {
	index   uint64 // 0: none is known
	servers []raft.Server
}

func (c *configuration) has(id string) bool { _, ok := c.server(id); return ok }

func (c *configuration) server(id string) (raft.Server, bool) {
	for _, s := range c.servers {
		if s.ID == raft.ServerID(id) {
			return s, true
		}
	}
	return raft.Server{}, false
}

func (c *configuration) voters() (n int) {
	for _, s := range c.servers {
		if s.Suffrage == raft.Voter {
			n++
		}
	}
	return n
}

// NewMembership returns a Membership with the peer records saved in o.Dir.
func NewMembership(o MembershipOptions) (*Membership, error) {
	o.setDefaults()
	if o.Address == "" {
		return nil, errors.New("raftstore: the node has no advertised address: give --cluster-advertise")
	}
	if o.Expect < 0 || o.Expect > 9 {
		return nil, fmt.Errorf("raftstore: --bootstrap-expect %d: give 1 to 9", o.Expect)
	}
	p, err := openPeers(o.FS, o.Dir)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Membership{
		o: o, identity: o.Identity, peers: p, ctx: ctx, cancel: cancel,
		discovered: map[string]string{},
		changes:    make(chan struct{}, 1),
		wake:       make(chan struct{}, 1),
	}, nil
}

// Opened sets the function that returns the last position of the log or the snapshot. Until then a
// member responds to no hello, because its log would appear empty. Until Greet's trial round has
// passed, it responds only to trial hellos.
func (m *Membership) Opened(last func() (index, term uint64)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last = last
}

// Configured records a committed configuration. Call it with the newest snapshot's configuration at
// startup and after a restore, and with each configuration that raft applies.
func (m *Membership) Configured(index uint64, c raft.Configuration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if index > m.config.index {
		m.config = configuration{index: index, servers: slices.Clone(c.Servers)}
		m.signal()
	}
}

func (m *Membership) configuration() (c configuration, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.config, m.config.index > 0
}

// belongs reports whether a node that was added at index since may be a member.
//
// That includes a node added after the known configuration, and any node if none is known. After a
// restart only the snapshot's configuration is known to be committed, and electing a leader may
// need the nodes added later. raft decides whether they may vote.
func (m *Membership) belongs(id string, since uint64) bool {
	c, known := m.configuration()
	return !known || c.has(id) || since > c.index
}

// Admit returns nil if raft may exchange messages with the node, in either direction. Otherwise the
// node gets a hello in the next round.
func (m *Membership) Admit(id string) error {
	if k, ok := m.peers.get(id); ok && k.admitted && !k.unsaved {
		return nil
	}
	m.signal()
	return fmt.Errorf("raftstore: node %s has not been contacted yet", id)
}

// Observe records a node's AppendEntries response. Liveness and promotion depend on these calls,
// which are cheap.
func (m *Membership) Observe(id string, a Acknowledgement) {
	m.peers.observe(id, a, m.o.Now())
}

func (m *Membership) signal() { wake.Signal(m.wake) }

// consensus returns raft, or nil before Start.
func (m *Membership) consensus() Consensus {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.raft
}

// hello returns this node's current Hello.
func (m *Membership) hello() Hello {
	me := m.identity.get()
	h := Hello{
		Protocol: Protocol, Commands: commandVersion, Version: m.o.Version, ZoneRules: timezone.Current().Version,
		ClusterID: me.ClusterID, NodeID: me.NodeID, Directory: me.Directory, Since: me.Since, Incarnations: me.Incarnations,
		Address: m.o.Address, API: m.o.API, Promise: me.Promise,
		Peers: m.peers.addresses(),
	}
	m.mu.Lock()
	last, r, fit := m.last, m.raft, m.fit
	h.Trial, h.Unreached = last != nil && !m.trialPassed, m.unreachedLocked()
	maps.Copy(h.Peers, m.discovered)
	m.mu.Unlock()
	if me.ClusterID == "" {
		h.Expect = m.o.Expect
	}
	if last != nil {
		h.LastIndex, h.LastTerm = last()
	}
	if r != nil {
		address, id := r.LeaderWithID()
		h.LeaderID, h.LeaderAddress = string(id), string(address)
	}
	if fit != nil {
		if err := fit(); err != nil {
			h.Unfit = err.Error()
		}
	}
	return h
}

// readyForHello reports whether the node can respond to a hello.
//
// A member must have opened its log to report the last index. Only a founder's first incarnation is
// known to have an empty log; a later one may run on a copied directory. The sender of a regular
// hello records the response, so that also waits for Greet's trial round.
func (m *Membership) readyForHello(trial bool) bool {
	m.mu.Lock()
	opened := m.last != nil && (trial || m.trialPassed)
	m.mu.Unlock()
	me := m.identity.get()
	return opened || me.ClusterID == "" || me.Founders != nil && len(me.Incarnations) == 1
}

// learn records the addresses in a hello. They are used for discovery and imply no trust.
func (m *Membership) learn(h *Hello) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.discoverLocked(h.NodeID, h.Address)
	n := 0
	for id, address := range h.Peers {
		n++
		if n > helloPeers {
			return
		}
		if _, ok := m.discovered[id]; !ok {
			m.discoverLocked(id, address)
		}
	}
}

func (m *Membership) discoverLocked(id, address string) {
	if id == m.identity.NodeID() || address == "" || peernet.ValidNodeID(id) != nil {
		return
	}
	if _, ok := m.discovered[id]; ok || len(m.discovered) < maxPeers {
		m.discovered[id] = address
	}
}

// targets returns all known addresses of other nodes, without duplicates.
func (m *Membership) targets() []string {
	set := map[string]bool{}
	for _, a := range m.o.Join {
		set[a] = true
	}
	for _, a := range m.peers.addresses() {
		set[a] = true
	}
	m.mu.Lock()
	for _, a := range m.discovered {
		set[a] = true
	}
	for _, s := range m.config.servers {
		set[string(s.Address)] = true
	}
	m.mu.Unlock()
	delete(set, m.o.Address)
	return slices.Sorted(maps.Keys(set))
}

// errStarting means that a node is reachable but cannot respond yet.
var errStarting = errors.New("raftstore: the node is starting")

// call sends a JSON request to another node and decodes the response.
func (m *Membership) call(ctx context.Context, address, path string, request, response any) error {
	return m.callWithTimeout(ctx, m.o.CallTimeout, address, path, request, response)
}

func (m *Membership) callWithTimeout(ctx context.Context, timeout time.Duration, address, path string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return fmt.Errorf("raftstore: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	status, text, err := m.o.Caller.Call(ctx, address, path, body)
	if err != nil {
		return err
	}
	if status == http.StatusServiceUnavailable {
		return errStarting
	}
	if status != http.StatusOK {
		return fmt.Errorf("raftstore: node at %s returned status %d: %.200s", address, status, text)
	}
	if err := json.Unmarshal(text, response); err != nil {
		return fmt.Errorf("raftstore: node at %s: %w", address, err)
	}
	return nil
}

// Handle serves another node's request for a path below /internal/v1/. peer is the node id in the
// sender's certificate, or "". Handle does not retain body.
func (m *Membership) Handle(ctx context.Context, path, peer string, body []byte) (status int, response []byte) {
	var reply any
	var err error
	switch path {
	case pathWho:
		reply = m.hello()
	case pathHello:
		var h Hello
		if err = decode(body, &h, &h, peer); err != nil {
			break
		}
		if !m.readyForHello(h.Trial) {
			return http.StatusServiceUnavailable, []byte(errStarting.Error())
		}
		reply, err = m.handleHello(ctx, &h)
	case pathPromise:
		var r promiseRequest
		if err = decode(body, &r, &r.Hello, peer); err == nil {
			reply, err = m.handlePromise(&r)
		}
	case pathJoin:
		var r joinRequest
		if err = decode(body, &r, &r.Hello, ""); err == nil {
			reply, err = m.handleJoin(ctx, &r, peer)
		}
	default:
		return http.StatusNotFound, []byte("no such path")
	}
	var bad *badRequest
	switch {
	case errors.As(err, &bad):
		return http.StatusBadRequest, []byte(err.Error())
	case err != nil:
		m.o.Logger.Error("cannot handle another node's request", "path", path, "error", err)
		return http.StatusInternalServerError, []byte(err.Error())
	}
	if response, err = json.Marshal(reply); err != nil {
		return http.StatusInternalServerError, []byte(err.Error())
	}
	return http.StatusOK, response
}

// A badRequest is an error caused by the sender.
type badRequest struct{ error }

// decode parses a request that contains the hello h, and checks h against the sender's certificate.
func decode(body []byte, request any, h *Hello, peer string) error {
	if err := json.Unmarshal(body, request); err != nil {
		return &badRequest{err}
	}
	if err := h.check(); err != nil {
		return &badRequest{err}
	}
	if peer != "" && peer != h.NodeID {
		return &badRequest{fmt.Errorf("raftstore: the certificate is for node %q, the hello is from %q", peer, h.NodeID)}
	}
	return nil
}
