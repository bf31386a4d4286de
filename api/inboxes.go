package api

import (
	"context"
	"fmt"
	"net"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/receive"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/panics"
)

// ServeInboxes is like Serve for a listener that faces the internet. It serves only the URLs of inboxes,
// and GET /readyz for a load balancer.
func (s *Server) ServeInboxes(ln net.Listener) error {
	err := s.conns.Serve(ln, func(c *conns.Conn) {
		c.OnlyInboxes = true
		s.serveConn(c)
	})
	if err != nil {
		return fmt.Errorf("api: serve inboxes on %s: %w", ln.Addr(), err)
	}
	return nil
}

// find routes an undecoded path that has arrived on a connection, which may be nil.
func (s *Server) find(conn *conns.Conn, path []byte) (*web.Dialect, web.Match) {
	d, m := s.router.Find(path)
	if conn != nil && conn.OnlyInboxes && d.Root != receive.Root && string(path) != "/readyz" {
		return s.router.DialectOf([]byte(receive.Root)), web.Match{}
	}
	return d, m
}

// journalPath is where a node reads another's journal of inboxes. It exists only on the cluster port,
// and not for forwarded requests.
const journalPath = "/inbox-journal"

// askJournals implements receive.Peers. A node that does not respond is a condition of its own.
func (s *Server) askJournals(request []byte) [][]byte {
	members := s.o.Cluster.Status().Members
	responses := make([][]byte, len(members))
	ctx, cancel := context.WithTimeout(s.env.Context, conditionsTimeout)
	defer cancel()
	var asking panics.Group
	for i, m := range members {
		if m.ID == s.o.NodeID || m.Known && !m.Reachable {
			continue
		}
		asking.Go(func() {
			if status, body, err := s.askPeer(ctx, m.ID, fasthttp.MethodPost, journalPath, request); err == nil && status == fasthttp.StatusOK {
				responses[i] = body
			}
		})
	}
	asking.Wait()
	return responses
}

// serveJournal responds to askJournals.
func (s *Server) serveJournal(ctx *fasthttp.RequestCtx) {
	body, err := s.inboxes.ServePeer(ctx.PostBody())
	ctx.SetBody(body)
	if err != nil {
		ctx.SetStatusCode(fasthttp.StatusBadRequest)
	}
}
