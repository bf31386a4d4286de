package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/raftstore"
	"github.com/harepost/harepost/test/must"
)

// A fakeRaftLog is a fake Raft log with a fixed status.
type fakeRaftLog struct{ status raftstore.Status }

func (l *fakeRaftLog) Term() uint64                             { return 7 }
func (l *fakeRaftLog) Certain() bool                            { return true }
func (l *fakeRaftLog) Leader() (raft.ServerID, <-chan struct{}) { return l.status.Leader, nil }
func (l *fakeRaftLog) Status() raftstore.Status                 { return l.status }
func (l *fakeRaftLog) Snapshot() (uint64, error)                { return 0, nil }

func (l *fakeRaftLog) LeaderContext(ctx context.Context, _ raft.ServerID) (context.Context, func()) {
	return context.WithCancel(ctx)
}

func newFakeCluster(role raft.RaftState, leader raft.ServerID) *clusterAdapter {
	now := time.Now()
	return &clusterAdapter{
		id: "n1", brokenLinks: func() [][2]string { return nil },
		log: &fakeRaftLog{raftstore.Status{
			Role: role, Term: 7, Leader: leader, LastIndex: 100, Committed: 98, Applied: 95, Contact: now.Add(-time.Minute),
			Peers: []raftstore.PeerStatus{
				{ID: "n1", Address: "a1:1", Voter: true, LastLog: 100, Answered: now},
				{ID: "n2", Address: "a2:1", Voter: true, LastLog: 97, Behind: 5000, Answered: now.Add(-time.Hour)},
				{ID: "n3", Address: "a3:1"},
			},
		}},
		memberInfo: func(id string) raftstore.Member { return raftstore.Member{API: "http://" + id, Version: "v1"} },
		clusterID:  func() string { return "c1" },
	}
}

func TestClusterStatusHasPeerDetailsOnLeaderOnly(t *testing.T) {
	s := newFakeCluster(raft.Leader, "n1").Status()
	if s.Role != api.RoleLeader || s.Contact != 0 || s.Lag() != 3 || s.ClusterID != "c1" || len(s.Members) != 3 {
		t.Errorf("%+v", s)
	}
	n2, n3 := s.Members[1], s.Members[2]
	if !n2.Known || n2.Reachable || n2.Contact < time.Hour || n2.LagEntries != 3 || n2.LagBytes != 5000 || n2.API != "http://n2" || n2.Version != "v1" {
		t.Errorf("%+v", n2)
	}
	if n3.Voter || !n3.Known || n3.Reachable || n3.Contact >= 0 || n3.LagEntries != 100 {
		t.Errorf("%+v", n3)
	}
	s = newFakeCluster(raft.Follower, "n2").Status()
	if s.Role != api.RoleFollower || s.Leader != "n2" || s.Contact < time.Minute || s.Members[1].Known || !s.Members[0].Known || !s.Members[0].Reachable {
		t.Errorf("%+v", s)
	}
	d := newFakeCluster(raft.Follower, "n2")
	d.id = "n3"
	if role := d.Standing().Role; role != api.RoleLearner {
		t.Errorf("n3 has no vote, but its role is %s", role)
	}
}

// A request that was never sent is distinguished from one whose outcome is unknown.
func TestForwardingDistinguishesUnsentFromUnknown(t *testing.T) {
	d := newFakeCluster(raft.Follower, "n2")
	f := func(id string, err, want error) {
		t.Helper()
		address := ""
		d.forward = func(_ context.Context, a string, _ *fasthttp.Request, _ *fasthttp.Response) error {
			address = a
			return err
		}
		got := d.Ask(t.Context(), id, nil, nil)
		if want == nil && got != nil || !errors.Is(got, want) {
			t.Errorf("%s, %v: %v, want %v", id, err, got, want)
		}
		if id == "n2" && address != "a2:1" {
			t.Errorf("the request went to %q", address)
		}
	}
	f("n2", nil, nil)
	f("n2", fmt.Errorf("x: %w", raftstore.ErrNotSent), api.ErrNotSent)
	f("n2", fmt.Errorf("x: %w", raftstore.ErrUnknown), api.ErrUnanswered)
	f("n2", errors.New("something new"), api.ErrUnanswered)
	f("n9", nil, api.ErrNotSent)
}

// Supervisors do not restart a node that exits with status 11, so that status is reserved for
// errors that a restart cannot fix. A full disk is not such an error.
func TestOnlyPermanentErrorsExitAsExpelled(t *testing.T) {
	f := func(err error, status int, words ...string) {
		t.Helper()
		if got := exit.StatusOf(err); got != status {
			t.Errorf("%v: status %d, want %d", err, got, status)
		}
		for _, word := range words {
			if !strings.Contains(fmt.Sprint(err), word) {
				t.Errorf("%v does not contain %q", err, word)
			}
		}
	}
	for _, final := range []error{raftstore.ErrIdentity, raftstore.ErrRefused, raftstore.ErrDamaged, raftstore.ErrFuture} {
		f(explainNode("d", fmt.Errorf("x: %w", final)), exit.Expelled)
	}
	f(explainNode("d", fmt.Errorf("x: %w", syscall.ENOSPC)), exit.Failed, "free some space")
	f(explainNode("d", fmt.Errorf("x: %w", syscall.EROFS)), exit.Failed, "harepost check")

	var srv Server
	srv.cfg.DataDir, srv.cfg.NodeID = t.TempDir(), "n1"
	inTheWay := filepath.Join(srv.cfg.DataDir, datadir.Cluster, "node.json.tmp")
	if err := os.MkdirAll(filepath.Join(inTheWay, "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	_, err := openCluster(t.Context(), &srv)
	f(err, exit.Failed, "node.json", "harepost check")
}

func TestClusterMetrics(t *testing.T) {
	s := newFakeCluster(raft.Leader, "n1").Status()
	var b strings.Builder
	writeClusterMetrics(&b, &s)
	for _, want := range []string{
		"harepost_cluster_leads 1\n", "harepost_cluster_has_leader 1\n", "harepost_cluster_term 7\n", "harepost_cluster_lag_entries 3\n",
		`harepost_cluster_peer_lag_entries{node="n2"} 3` + "\n", `harepost_cluster_peer_lag_bytes{node="n2"} 5000` + "\n",
		`harepost_cluster_peer_reachable{node="n2"} 0` + "\n",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in\n%s", want, b.String())
		}
	}
	if strings.Contains(b.String(), `node="n1"`) {
		t.Errorf("the leader reports replication lag for itself:\n%s", b.String())
	}
}

func TestSlowRequestOfAnotherNodeDoesNotFailTheShutdown(t *testing.T) {
	c := mustParseServe(t, "--data-dir", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0", "--dev",
		"--node-id", "n1", "--cluster-addr", "127.0.0.1:0", "--bootstrap-expect", "1", "--election-timeout", "100ms")
	var logs harness.Output
	cfg, err := c.Load(&logs)
	must.NoError(t, err)
	srv, err := Open(t.Context(), cfg)
	must.NoError(t, err)
	arrived := make(chan struct{})
	srv.cluster.serve(func(*fasthttp.RequestCtx) {
		close(arrived)
		<-t.Context().Done()
	})
	conn, err := srv.cluster.layer.DialHTTP(t.Context(), srv.cluster.layer.Addr().String())
	must.NoError(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "GET /v1/stats HTTP/1.1\r\nHost: n1\r\n\r\n")
	must.NoError(t, err)
	<-arrived

	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	if err := errors.Join(srv.Run(stopped), srv.Close()); err != nil {
		t.Errorf("the shutdown failed: %v", err)
	}
	if !strings.Contains(logs.String(), "a request of another node did not finish") {
		t.Errorf("no warning in the log:\n%s", logs.String())
	}
}
