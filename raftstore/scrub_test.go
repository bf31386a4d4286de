package raftstore

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/test/marker"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// expungeMarker stores a message on the leader, expunges it, and returns its payload.
func expungeMarker(t *testing.T, leader *member) string {
	ctx, e, secret := t.Context(), leader.eng, marker.New()
	a, err := e.Accounts().Create(ctx, "a")
	must(t, err)
	app, _, err := e.Catalog().CreateApp(ctx, a.Account.ID, fanout.App{Name: "Shop", UID: "shop"}, false)
	must(t, err)
	m, _, err := e.Messages().Create(ctx, a.Account.ID, "shop", &fanout.Message{EventType: "a", Payload: []byte(secret)}, 0, nil)
	must(t, err)
	must(t, e.History().ExpungePayload(ctx, a.Account.ID, app.ID, m.ID))
	time.Sleep(time.Second)
	return secret
}

func (m *member) filesWith(t *testing.T, secret string) []string {
	names, err := marker.Files(m.fs, "data", secret)
	must(t, err)
	return names
}

func TestScrubErasesPayloadOnEveryNodeOfIdleCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ms := openMembers(t, nil)
		secret := expungeMarker(t, leaderOf(ms))
		must(t, leaderOf(ms).node.raft.LeadershipTransfer().Error()) // the last entries have no commands
		time.Sleep(3 * time.Second)
		index, err := leaderOf(ms).eng.PrepareScrub(t.Context())
		must(t, err)
		for _, m := range ms {
			if len(m.filesWith(t, secret)) == 0 {
				t.Fatalf("%s: the search does not find the payload", m.id)
			}
			b, err := m.eng.Backup(t.Context())
			must(t, err)
			var archive bytes.Buffer
			if must(t, errors.Join(b.Write(t.Context(), &archive), b.Close())); marker.In(archive.Bytes(), secret) {
				t.Errorf("%s: the backup has the payload", m.id)
			}
			if must(t, m.eng.Scrub(t.Context(), index)); len(m.filesWith(t, secret)) > 0 {
				t.Errorf("%s: the payload is still in %v", m.id, m.filesWith(t, secret))
			}
			b, err = m.eng.Backup(t.Context())
			must(t, err)
			must(t, b.Close())
		}
		expungeMarker(t, leaderOf(ms))
		for _, m := range ms {
			if s := m.node.Status(); s.Applied != leaderOf(ms).node.Status().Applied || s.Snapshot.Received {
				t.Errorf("%s does not follow by the log: %+v", m.id, s)
			}
		}
	})
}

func TestScrubbedFollowerAcceptsRepeatedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ms := openMembers(t, nil)
		leader, follower := leaderOf(ms), ms[0]
		if follower == leader {
			follower = ms[1]
		}
		expungeMarker(t, leader)
		index, err := leader.eng.PrepareScrub(t.Context())
		must(t, err)
		must(t, follower.eng.Scrub(t.Context(), index))
		expungeMarker(t, leader)

		var logs []*raft.Log
		for i := index - 1; i <= leader.node.raft.LastIndex(); i++ {
			logs = append(logs, new(raft.Log))
			must(t, leader.node.store.GetLog(i, logs[len(logs)-1]))
		}
		for prev := range logs {
			var resp raft.AppendEntriesResponse
			must(t, leader.trans.AppendEntries(raft.ServerID(follower.id), raft.ServerAddress(follower.id), &raft.AppendEntriesRequest{
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.id), Addr: []byte(leader.id)},
				Term:      leader.node.raft.CurrentTerm(), PrevLogEntry: logs[prev].Index, PrevLogTerm: logs[prev].Term, Entries: logs[prev+1:],
			}, &resp))
			if !resp.Success {
				t.Errorf("the follower refused the entries after %d, with a snapshot at %d", logs[prev].Index, index)
			}
		}
	})
}

// A follower skips raft's comparison only for entries that its snapshot covers. It then commits
// nothing beyond the request, because the rest of its log may be a deposed leader's.
func TestSkipCompactedTrustsOnlyEntriesOfSnapshot(t *testing.T) {
	fs := diskWithLog(t, 11, 15)
	n, _ := prepareNode(t, fs)
	must(t, n.snapshots.Publish(10, 1, rafttest.ThreeServers(), 1, 10))
	_, err := openLogAt(t, n, fs, 10)
	must(t, err)
	type request struct{ prev, first, last, commit uint64 } // first and last are 0 without entries
	check := func(sent, want request) {
		t.Helper()
		req := &raft.AppendEntriesRequest{PrevLogEntry: sent.prev, PrevLogTerm: 1, LeaderCommitIndex: sent.commit}
		for i := sent.first; i <= sent.last; i++ {
			req.Entries = append(req.Entries, &raft.Log{Index: i})
		}
		req = n.skipCompacted(req)
		got := request{prev: req.PrevLogEntry, commit: req.LeaderCommitIndex}
		if len(req.Entries) > 0 {
			got.first, got.last = req.Entries[0].Index, req.Entries[len(req.Entries)-1].Index
		}
		if got != want {
			t.Errorf("the request %+v became %+v, want %+v", sent, got, want)
		}
	}
	check(request{5, 6, 8, 20}, request{0, 0, 0, 10})
	check(request{8, 9, 12, 20}, request{0, 11, 12, 12})
	check(request{10, 11, 12, 11}, request{0, 11, 12, 11})
	check(request{11, 12, 13, 20}, request{11, 12, 13, 20})

	// An empty log lacks the entries between the snapshot and a later request.
	n.store.Start()
	must(t, n.store.Replace(10, 1))
	check(request{11, 12, 13, 20}, request{11, 12, 13, 20})
}

// The engine waits for a running scrub before it closes the log, which unblocks a failed store.
func TestSnapshotReturnsWhenTheLogHasFailed(t *testing.T) {
	inScene(t, func(t *testing.T, s *scene) {
		for range 2 * minTrailing { // so that the snapshot deletes entries
			s.mustSend(s.a)
		}
		time.Sleep(time.Second)
		s.b.mayFail, s.b.node.opts.LogBytes = true, 1
		failStore := sync.OnceFunc(func() {
			go func() { _ = s.b.node.store.StoreLog(&raft.Log{Index: 1}) }() // with a wrong index
			<-logstore.Failed(s.b.node.store)
		})
		hookDisk(s.b, func(op errorfs.Op) {
			if strings.Contains(op.Path, snapshotDir) {
				failStore()
			}
		})
		returned := make(chan error, 1)
		go func() {
			_, err := s.b.node.Snapshot()
			returned <- err
		}()
		select {
		case err := <-returned:
			if err == nil || s.b.node.store.Err() == nil {
				t.Errorf("the snapshot: %v; the store: %v", err, s.b.node.store.Err())
			}
		case <-time.After(time.Minute):
			t.Error("the snapshot still waits for the failed store")
		}
	})
}
