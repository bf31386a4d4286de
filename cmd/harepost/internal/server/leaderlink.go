package server

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/raftstore"
)

const (
	// maxConnectFailure is how long a follower's connects to the leader may fail before it is not ready.
	maxConnectFailure = 5 * time.Second

	// maxHelloGap is a little more than the time between two hellos to a node.
	maxHelloGap = 2500 * time.Millisecond

	// connectTimeout equals the timeout with which a forwarded request connects.
	connectTimeout = 3 * time.Second
)

// A leaderLink notices that a follower hears its leader, but cannot connect to it to forward requests.
//
// The membership's hellos share their connections with forwarded requests, so a response to a hello
// shows that the link works. Without one, the leader may only be slow. The leaderLink then makes
// connections of its own, and only their failures count.
type leaderLink struct {
	status func() raftstore.Status
	dial   func(ctx context.Context, address string) (net.Conn, error) // includes the TLS handshake
	log    *slog.Logger

	respondedAt sync.Map      // by address, the time.Time of the last response to a hello
	brokenTerm  atomic.Uint64 // the term whose leader cannot be reached, or 0

	// Owned by run.
	failingTerm  uint64 // in which the last connect has failed, or 0
	failingSince time.Time
}

// A peerCall sends a request to the node at an address.
type peerCall = func(ctx context.Context, address string, req *fasthttp.Request, resp *fasthttp.Response) error

// observe wraps the function that sends the hellos.
func (l *leaderLink) observe(call peerCall) peerCall {
	return func(ctx context.Context, address string, req *fasthttp.Request, resp *fasthttp.Response) error {
		err := call(ctx, address, req, resp)
		if err == nil {
			l.respondedAt.Store(address, time.Now())
		}
		return err
	}
}

// isBroken reports whether the connects to the leader of a term keep failing.
func (l *leaderLink) isBroken(term uint64) bool { return term != 0 && l.brokenTerm.Load() == term }

// run checks the link until ctx ends.
func (l *leaderLink) run(ctx context.Context) {
	tick := time.Tick(monitorInterval)
	for ctx.Err() == nil {
		select {
		case <-tick:
			l.check(ctx)
		case <-ctx.Done():
		}
	}
}

func (l *leaderLink) check(ctx context.Context) {
	st, began := l.status(), time.Now()
	if st.Role != raft.Follower || st.LeaderAt == "" {
		l.failingTerm = 0
		l.brokenTerm.Store(0)
		return
	}
	err := l.connect(ctx, string(st.LeaderAt))
	switch {
	case ctx.Err() != nil:
	case err == nil:
		l.failingTerm = 0
		if l.brokenTerm.Swap(0) != 0 {
			l.log.Info("this node can connect to the leader again", "leader", st.Leader)
		}
	case l.failingTerm != st.Term:
		l.failingTerm, l.failingSince = st.Term, began
	case l.status().Contact.Sub(l.failingSince) >= maxConnectFailure: // a leader that has died is not heard
		if l.brokenTerm.Swap(st.Term) != st.Term {
			l.log.Error("this node hears the leader but cannot connect to it, so it is not ready: check the firewall, DNS and the certificates",
				"leader", st.Leader, "error", err)
		}
	}
}

// connect connects to address, unless a recent hello shows that this is unnecessary.
func (l *leaderLink) connect(ctx context.Context, address string) error {
	if at, ok := l.respondedAt.Load(address); ok && time.Since(at.(time.Time)) < maxHelloGap {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := l.dial(ctx, address)
	if err == nil {
		_ = conn.Close() // it has carried nothing
	}
	return err
}
