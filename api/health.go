package api

import (
	"errors"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

// healthz handles GET /healthz: the process is alive.
func (s *Server) healthz(c *call) error {
	writeJSON(c.http, fasthttp.StatusOK, []byte(`{"status":"ok"}`+"\n"))
	return nil
}

// readyz handles GET /readyz.
//
// A server with a full disk or at its data limit is ready: it refuses sends, but serves reads and
// the purges that free space. The response and a metric show whether it accepts sends. A follower
// is ready if it knows the leader, has caught up and could take over.
func (s *Server) readyz(c *call) error {
	if s.draining.Load() {
		return s.notReady("the server is shutting down")
	}
	err := s.engine.Ready()
	switch {
	case err == nil:
		s.writeReady(c, "")
	case refusesSends(err):
		s.writeReady(c, err.Error())
	case s.o.Cluster != nil && errors.Is(err, engine.ErrNotLeader):
		if why := s.followerNotReady(); why != "" {
			return s.notReady(why)
		}
		s.writeReady(c, "")
	default:
		return s.notReady(err.Error())
	}
	return nil
}

// writeReady writes a ready response. why is the reason that sends are refused, or "".
func (s *Server) writeReady(c *call, why string) {
	b := append([]byte(nil), `{"status":"ready","accepting_sends":`...)
	b = strconv.AppendBool(b, why == "")
	if why != "" {
		b = append(b, `,"detail":`...)
		b = appendString(b, why)
	}
	if s.o.Cluster != nil {
		st := s.o.Cluster.Standing()
		b = append(b, `,"node":`...)
		b = appendStanding(b, &st)
		b = append(b, '}')
	}
	writeJSON(c.http, fasthttp.StatusOK, append(b, '}', '\n'))
}

// followerNotReady returns the reason that a node other than the leader is not ready, or "".
func (s *Server) followerNotReady() string {
	st := s.o.Cluster.Standing()
	at := "; node " + st.Node + ", role " + st.Role + ", term " + strconv.FormatUint(st.Term, 10)
	switch {
	case st.Role == RoleStopped:
		return "the node has been stopped" + at
	case s.engine.Locked():
		return "the node lacks keys of the encrypted data: it replicates, but exits if it is elected; start it with the same key file as the other nodes" + at
	case st.Leader == "":
		return "no leader is known" + at
	case st.Leader == st.Node:
		return "the node was elected and is not ready to lead yet" + at
	case st.Lag() > s.o.ReadyLag:
		return "the node is " + strconv.FormatUint(st.Lag(), 10) + " entries behind" + at
	case st.CatchingUp:
		return "the node has not caught up with the leader " + st.Leader + " yet" + at
	}
	return ""
}

// refusesSends reports whether err means that the engine runs but temporarily refuses sends.
func refusesSends(err error) bool {
	return errors.Is(err, engine.ErrOverloaded) || errors.Is(err, engine.ErrStorageFull)
}

// acceptsSends returns the value of the metric harepost_accepting_sends.
func (s *Server) acceptsSends() float64 {
	if s.draining.Load() {
		return 0
	}
	err := s.engine.Ready()
	if err == nil || s.o.Cluster != nil && errors.Is(err, engine.ErrNotLeader) && s.followerNotReady() == "" {
		return 1
	}
	return 0
}

func (s *Server) notReady(detail string) *problem {
	return &problem{
		status:     fasthttp.StatusServiceUnavailable,
		message:    "not ready",
		detail:     detail,
		retryAfter: s.o.OverloadedRetryAfter,
	}
}
