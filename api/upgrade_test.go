package api

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/raftstore"
)

// mixedCluster stands for the other nodes of a cluster, of which n2 runs the last release.
type mixedCluster struct{}

func (mixedCluster) Opened(func() (index, term uint64))             {}
func (mixedCluster) Configured(uint64, raft.Configuration)          {}
func (mixedCluster) Admit(string) error                             { return nil }
func (mixedCluster) Observe(id string, a raftstore.Acknowledgement) {}
func (mixedCluster) Greet(context.Context) error                    { return nil }
func (mixedCluster) OldestProtocol() (protocol int, node string)    { return engine.BaseProtocol, "n2" }

// startLeaderOf starts the leader of a cluster, and returns it with a new account.
func startLeaderOf(t testing.TB, members raftstore.Members) (s *testServer, created map[string]any) {
	address, trans := raft.NewInmemTransport("n1")
	node := raftstore.NewNode(raftstore.Config{
		ID: "n1", Transport: trans, Bootstrap: []raft.Server{{ID: "n1", Address: address}},
		ElectionTimeout: 100 * time.Millisecond, Members: members,
	})
	s = startServer(t, Options{Dev: true}, func(o *engine.Options) { o.Replica = node })
	eventually(t, "the node leads", func() bool {
		a := s.do(http.MethodPost, "/v1/accounts", adminToken, `{"name":"a"}`)
		if a.status == http.StatusCreated {
			created = a.want(http.StatusCreated)
		}
		return created != nil
	})
	return s, created
}

// duringUpgrade requests what a node of the last release cannot read, and what it can.
func (r *tour) duringUpgrade() {
	s, created := startLeaderOf(r.t, mixedCluster{})
	key := created["api_key"].(string)
	r.ask(s, 409, "PATCH", "/v1/default-policy", "", key, `{"retry_on":[409]}`).refused(409, "policy", "n2", "upgrade")
	r.ask(s, 409, "GET", exportRoute, "", key, "").refused(409, "export", "n2")
	support, _ := s.keyWith(key, `{"scope":"support"}`) // an older node would not mask the URLs that its filter compares
	r.ask(s, 409, "POST", "/v1/dead-letters/replay", "", support, `{"filter":{"target_contains":"/a"}}`).refused(409, "n2")
	r.ask(s, 409, "POST", "/v1/deliveries/change", "", support, `{"filter":{"target_contains":"/a"},"change":{"delay_ms":0}}`).refused(409, "n2")
	r.ask(s, 202, "POST", "/v1/send", "", key, later("http://localhost:19999/", ""))
	r.ask(s, 200, "PATCH", "/v1/default-policy", "", key, `{"timeout_ms":2000,"retry_on":[409]}`)
}
