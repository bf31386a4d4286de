package raftstore

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/transport"
)

type member struct {
	id    string
	fs    vfs.FS
	trans *raft.InmemTransport
	node  *Node
	eng   *engine.Engine

	replica  func(*Node) engine.Replica // nil: the node itself
	election time.Duration              // election timeout; default 300 ms
	patience time.Duration              // Config.DiskPatience

	between func(*raft.InmemTransport) raft.Transport // optional; wraps the transport
	egress  fakeEgress

	mayFail bool // the test makes its log fail
}

// A fakeEgress allows every destination, and makes attempts without a network.
type fakeEgress struct {
	respond func(*transport.Request) (status int) // required if a send becomes due
}

func (fakeEgress) CheckKnown(string, uint16) (bool, error)             { return true, nil }
func (fakeEgress) CheckHost(context.Context, string, uint16) error     { return nil }
func (fakeEgress) LookupTXT(context.Context, string) ([]string, error) { return nil, nil }

func (fakeEgress) CheckRequest(context.Context, *transport.Request, time.Duration) *transport.BlockedError {
	return nil
}

func (e fakeEgress) Do(r *transport.Request, res *transport.Result) {
	*res = transport.Result{Started: time.Now(), Outcome: transport.Delivered, Status: e.respond(r)}
	if res.Status != http.StatusOK {
		res.Outcome, res.Code = transport.Failed, transport.CodeHTTPStatus
	}
}

// fakeTarget is a destination for a fakeEgress.
var fakeTarget = engine.Target{URL: "http://127.0.0.1:8000/", Scheme: "http", Host: "127.0.0.1", Port: 8000, URI: "/"}

// openMember starts a node. Call it in a synctest bubble.
func openMember(t *testing.T, m *member, boot []raft.Server, logBytes int64) {
	t.Helper()
	level := slog.LevelWarn
	if testing.Verbose() {
		level = slog.LevelInfo
	}
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})).With("node", m.id)
	var trans raft.Transport = m.trans
	if m.between != nil {
		trans = m.between(m.trans)
	}
	m.node = NewNode(Config{
		ID: raft.ServerID(m.id), Transport: trans, Bootstrap: boot, Logger: logger,
		ElectionTimeout: cmp.Or(m.election, 300*time.Millisecond), DiskPatience: m.patience,
	})
	var replica engine.Replica = m.node
	if m.replica != nil {
		replica = m.replica(m.node)
	}
	var err error
	m.eng, err = engine.Open("data", engine.Options{FS: m.fs, Transport: m.egress, DevLoopback: true, Logger: logger, Replica: replica, LogBytes: logBytes,
		LogSegmentBytes: 256 << 10, State: state.Options{CacheBytes: 1 << 20, MemTableBytes: 256 << 10},
		Failed: func(err error) {
			if !m.mayFail {
				t.Errorf("%s failed: %v", m.id, err)
			}
		}})
	if err != nil {
		t.Fatal(err)
	}
}

// leaderOf steps the bubble's clock until one of ms is the leader.
func leaderOf(ms []*member) *member {
	for {
		for _, m := range ms {
			if m.eng != nil && m.node.Certain() && m.eng.Ready() == nil {
				return m
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// The log's limit caps EntryBytes, because an oversized entry would fail the node.
func TestEntriesFitIntoTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, tr := raft.NewInmemTransport("n1")
		m := &member{id: "n1", fs: vfs.NewMem(), trans: tr}
		openMember(t, m, []raft.Server{{ID: "n1", Address: "n1"}}, 4<<20)
		defer func() {
			if err := m.eng.Close(); err != nil {
				t.Error(err)
			}
		}()
		leaderOf([]*member{m})
		a, err := m.eng.Accounts().Create(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		sends := make([]*engine.Send, 512) // one batch of twice the maximum entry size
		for i := range sends {
			sends[i] = &engine.Send{
				Target: fakeTarget,
				Method: "POST", Body: make([]byte, 1<<10), NotBefore: time.Now().Add(time.Hour),
			}
		}
		results := make([]engine.SendResult, len(sends))
		m.eng.SendBatch(t.Context(), a.Account.ID, sends, results)
		for i, r := range results {
			if r.Err != nil {
				t.Fatalf("send %d: %v", i, r.Err)
			}
		}
	})
}
