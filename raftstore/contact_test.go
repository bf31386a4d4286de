package raftstore

import (
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// The lease counts from the send time of requests that a majority of voters acknowledged in the
// term.
func TestQuorumSince(t *testing.T) {
	begin := time.Now()
	now := begin.Add(10 * time.Second)
	at := func(s int) time.Time { return begin.Add(time.Duration(s) * time.Second) }
	server := func(id raft.ServerID, s raft.ServerSuffrage) raft.Server { return raft.Server{ID: id, Suffrage: s} }
	three := []raft.Server{server("a", raft.Voter), server("b", raft.Voter), server("c", raft.Voter)}
	with := append(three[:3:3], server("d", raft.Nonvoter))
	type response struct {
		id   raft.ServerID
		term uint64
		sent int
		ok   bool
	}
	for name, c := range map[string]struct {
		servers   []raft.Server
		responses []response
		want      time.Time
	}{
		"alone in the cluster":             {three[:1], nil, now},
		"no response":                      {three, nil, time.Time{}},
		"one of two others":                {three, []response{{"b", 5, 3, true}}, at(3)},
		"the later of two":                 {three, []response{{"b", 5, 3, true}, {"c", 5, 4, true}}, at(4)},
		"responses out of order":           {three, []response{{"b", 5, 4, true}, {"b", 5, 3, true}}, at(4)},
		"of an earlier term":               {three, []response{{"b", 4, 3, true}}, time.Time{}},
		"an earlier term after this":       {three, []response{{"b", 5, 3, true}, {"b", 4, 9, true}}, at(3)},
		"a rejected request":               {three, []response{{"b", 5, 3, false}}, time.Time{}},
		"a non-voter":                      {with, []response{{"d", 5, 3, true}}, time.Time{}},
		"a non-member":                     {three, []response{{"x", 5, 3, true}}, time.Time{}},
		"two members need both":            {three[:2], []response{{"b", 5, 3, true}}, at(3)},
		"four members need two others":     {append(three[:3:3], server("e", raft.Voter)), []response{{"b", 5, 3, true}}, time.Time{}},
		"four members, two others answer":  {append(three[:3:3], server("e", raft.Voter)), []response{{"b", 5, 3, true}, {"e", 5, 2, true}}, at(2)},
		"this node is not a member itself": {three[1:], []response{{"b", 5, 3, true}, {"c", 5, 2, true}}, at(2)},
	} {
		k := contacts{now: func() time.Time { return now }, peers: map[raft.ServerID]contact{}}
		for _, a := range c.responses {
			k.recordResponse(a.id, &raft.AppendEntriesRequest{Term: a.term}, at(a.sent), &raft.AppendEntriesResponse{Success: a.ok})
		}
		if got := k.quorumSince(5, "a", c.servers); !got.Equal(c.want) {
			t.Errorf("%s: since %v, want %v", name, got.Sub(begin), c.want.Sub(begin))
		}
	}
}

// A memLayer is an in-memory stream layer.
type memLayer struct {
	accepted chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

func newMemLayer() *memLayer {
	return &memLayer{accepted: make(chan net.Conn), closed: make(chan struct{})}
}

func (w *memLayer) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	here, there := net.Pipe()
	select {
	case w.accepted <- there:
		return here, nil
	case <-w.closed:
		return nil, errors.New("connection refused")
	}
}

func (w *memLayer) Accept() (net.Conn, error) {
	select {
	case c := <-w.accepted:
		return c, nil
	case <-w.closed:
		return nil, net.ErrClosed
	}
}

func (w *memLayer) Close() error   { w.once.Do(func() { close(w.closed) }); return nil }
func (w *memLayer) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// A redirectLayer dials the other node's current incarnation.
type redirectLayer struct {
	*memLayer
	mu sync.Mutex
	to *memLayer
}

func (l *redirectLayer) Dial(a raft.ServerAddress, d time.Duration) (net.Conn, error) {
	l.mu.Lock()
	to := l.to
	l.mu.Unlock()
	return to.Dial(a, d)
}

// A vote request succeeds even if the voter's restart has closed every pooled connection.
func TestVoteRequestReachesRestartedVoter(t *testing.T) {
	const peer = raft.ServerID("b")
	open := func(layer raft.StreamLayer) *raft.NetworkTransport {
		return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: layer, MaxPool: KeptConnections, Timeout: time.Minute, Logger: hclog.NewNullLogger()})
	}
	l := &redirectLayer{memLayer: newMemLayer()}
	k := contacts{now: time.Now, peers: map[raft.ServerID]contact{}}
	candidate := newTrackingTransport(open(l), &k, nil, 0, nil)
	defer candidate.Close()
	startVoter := func() (end func()) {
		to := newMemLayer()
		l.mu.Lock()
		l.to = to
		l.mu.Unlock()
		voter := open(to)
		var answering, together sync.WaitGroup
		together.Add(KeptConnections)
		stop := make(chan struct{})
		answering.Go(func() {
			for {
				select {
				case rpc := <-voter.Consumer():
					answering.Go(func() {
						switch r := rpc.Command.(type) {
						case *raft.RequestVoteRequest:
							rpc.Respond(&raft.RequestVoteResponse{Term: r.Term, Granted: true}, nil)
						case *raft.RequestPreVoteRequest:
							// Wait for all requests, so that each uses its own connection.
							together.Done()
							together.Wait()
							rpc.Respond(&raft.RequestPreVoteResponse{Term: r.Term, Granted: true}, nil)
						case *raft.TimeoutNowRequest:
							rpc.Respond(&raft.TimeoutNowResponse{}, nil)
						}
					})
				case <-stop:
					return
				}
			}
		})
		return func() {
			voter.Close()
			voter.CloseStreams()
			close(stop)
			answering.Wait()
		}
	}
	fill := func() {
		t.Helper()
		var asking sync.WaitGroup
		for range KeptConnections {
			asking.Go(func() {
				var resp raft.RequestPreVoteResponse
				if err := candidate.RequestPreVote(peer, "b", &raft.RequestPreVoteRequest{Term: 2}, &resp); err != nil || !resp.Granted {
					t.Errorf("%v, %+v", err, resp)
				}
			})
		}
		asking.Wait()
	}
	end := startVoter()
	fill()
	for name, ask := range map[string]func() error{
		"vote": func() error {
			var resp raft.RequestVoteResponse
			err := candidate.RequestVote(peer, "b", &raft.RequestVoteRequest{Term: 3}, &resp)
			if err == nil && !resp.Granted {
				err = errors.New("not granted")
			}
			return err
		},
		"TimeoutNow": func() error {
			return candidate.TimeoutNow(peer, "b", &raft.TimeoutNowRequest{}, new(raft.TimeoutNowResponse))
		},
	} {
		end()
		end = startVoter()
		if err := ask(); err != nil {
			t.Errorf("%s: %v", name, err)
			break // fill would block
		}
		fill()
	}
	end()
	end = startVoter()
	if candidate.Transport.RequestVote(peer, "b", &raft.RequestVoteRequest{Term: 4}, new(raft.RequestVoteResponse)) == nil {
		t.Error("raft's transport replaces closed connections: delete retryOnClosedConn")
	}
	end()
	l.to.Close()
	if err := candidate.RequestVote(peer, "b", &raft.RequestVoteRequest{Term: 4}, new(raft.RequestVoteResponse)); err == nil {
		t.Error("a stopped node responded")
	}
}

// The announced commit index ignores heartbeats, which carry none, and messages from non-members.
func TestTransportTracksLeaderCommitIndex(t *testing.T) {
	in := make(chan raft.RPC)
	k := contacts{now: time.Now}
	n := newTrackingTransport(bareTransport{in: in}, &k, nil, 0, nil)
	defer n.Close()
	n.admit = func(id string) error {
		if id != "a" {
			return errors.New("not a member")
		}
		return nil
	}
	for _, c := range []struct {
		by              string
		committed, want uint64
	}{{"a", 0, 0}, {"x", 9, 0}, {"a", 7, 7}, {"a", 0, 7}, {"a", 5, 7}, {"x", 90, 7}, {"a", 8, 8}} {
		response := make(chan raft.RPCResponse, 1)
		in <- raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte(c.by)}, LeaderCommitIndex: c.committed}, RespChan: response}
		if c.by == "a" {
			rpc := <-n.Consumer()
			rpc.Respond(nil, nil)
		}
		<-response
		if got := k.committed.Load(); got != c.want {
			t.Errorf("%+v: %d is known", c, got)
		}
	}
}
