package raftstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/raftstore/internal/membership"
	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/raftstore/internal/snapshot"
	"github.com/harepost/harepost/test/randtest"
	"github.com/harepost/harepost/transport"
	"github.com/harepost/harepost/wal"
)

var silent = slog.New(slog.DiscardHandler)

func openIdentity(t *testing.T, fs vfs.FS, id string) *Identity {
	t.Helper()
	i, err := OpenIdentity(fs, "data", id)
	rafttest.NoError(t, err)
	return i
}

// A dataDir is an engine's directory and the deliveries acknowledged in it.
type dataDir struct {
	t       *testing.T
	fs      *vfs.MemFS
	trans   *transport.Transport
	keys    *seal.Keyring // nil: nothing is encrypted
	target  engine.Target
	account engine.AccountID
	acked   []engine.DeliveryID
}

func newDataDir(t *testing.T) *dataDir {
	t.Helper()
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength%2 == 1 {
			w.WriteHeader(http.StatusServiceUnavailable) // some stay pending
		}
	}))
	t.Cleanup(receiver.Close)
	u, err := url.Parse(receiver.URL)
	rafttest.NoError(t, err)
	port, err := strconv.Atoi(u.Port())
	rafttest.NoError(t, err)
	tr, err := transport.New(transport.Options{EgressAllow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, Logger: silent})
	rafttest.NoError(t, err)
	t.Cleanup(tr.Close)
	return &dataDir{t: t, fs: vfs.NewCrashableMem(), trans: tr,
		target: engine.Target{URL: receiver.URL + "/", Scheme: "http", Host: u.Hostname(), Port: uint16(port), URI: "/"}}
}

func (h *dataDir) options(r engine.Replica) engine.Options {
	return engine.Options{FS: h.fs, Transport: h.trans, DevLoopback: true, Logger: silent, Replica: r, Keyring: h.keys, LogSegmentBytes: 256 << 10,
		State: state.Options{CacheBytes: 1 << 20, MemTableBytes: 256 << 10}}
}

func (h *dataDir) open(r engine.Replica) *engine.Engine {
	h.t.Helper()
	e, err := engine.Open("data", h.options(r))
	rafttest.NoError(h.t, err)
	return e
}

// send sends deliveries and records their ids.
func (h *dataDir) send(e *engine.Engine, sends int) {
	h.t.Helper()
	ctx := context.Background()
	if h.account == 0 {
		a, err := e.Accounts().Create(ctx, "a")
		rafttest.NoError(h.t, err)
		h.account = a.Account.ID
	}
	for i := range sends {
		r, err := e.Send(ctx, h.account, &engine.Send{Target: h.target, Method: "POST", Body: fmt.Appendf(nil, "%0*d", 1+i%5, i),
			Policy: engine.Policy{MaxAttempts: 20, BaseDelay: time.Hour, MaxDelay: time.Hour, Timeout: 5 * time.Second}})
		rafttest.NoError(h.t, err)
		h.acked = append(h.acked, r.ID)
	}
}

// requireAcked fails the test if an acknowledged delivery is missing.
func (h *dataDir) requireAcked(e *engine.Engine) {
	h.t.Helper()
	for _, id := range h.acked {
		if _, err := e.Delivery(context.Background(), h.account, id, engine.ReadOptions{Payload: true}); err != nil {
			h.t.Fatalf("%v was acknowledged: %v", id, err)
		}
	}
}

// converting returns a replica that runs ConvertSingle at its start, as a Node does.
func converting(i *Identity) *offline {
	f := &offline{logger: silent}
	f.begin = func(m engine.Machine) error {
		return ConvertSingle(context.Background(), i, m, f.store, f.snapshots, "a1")
	}
	return f
}

func TestASingleNodeBecomesAClusterAndBack(t *testing.T) {
	h := newDataDir(t)
	clusterTerm := uint64(1) // the highest term that the directory has seen
	for round := range 3 {
		e := h.open(nil)
		h.requireAcked(e)
		h.send(e, 60)
		last := h.lastAfter(e)

		i := openIdentity(t, h.fs, "n1")
		rafttest.NoError(t, i.BeginConversion())
		rafttest.NoError(t, i.BeginConversion())
		replica := converting(i)
		e = h.open(replica)
		h.requireAcked(e)
		newest, _, ok := replica.snapshots.Newest()
		if first, err := replica.store.FirstIndex(); !ok || newest.Index != last || first != 0 || err != nil {
			t.Errorf("round %d: the log ended at %d, the snapshot is at %d, and the log begins at %d", round, last, newest.Index, first)
		}
		if c := newest.Configuration.Servers; len(c) != 1 || c[0] != (raft.Server{ID: "n1", Address: "a1"}) {
			t.Errorf("the configuration is %v", c)
		}
		if term, err := logstore.CurrentTerm(replica.store); err != nil || term < newest.Term || newest.Term < clusterTerm {
			t.Errorf("raft's term is %d and the snapshot's %d, after a cluster with term %d", term, newest.Term, clusterTerm)
		}
		clusterTerm += 5 // as after elections
		rafttest.NoError(t, logstore.RaiseTerm(replica.store, clusterTerm))
		rafttest.NoError(t, e.Close())
		if i.Converting() || i.ClusterID() == "" {
			t.Error("the directory was not converted")
		}

		rafttest.NoError(t, Detach(h.fs, "data", "wal", "state", false))
		if in, err := InCluster(h.fs, "data"); in || err != nil {
			t.Errorf("the directory is still in a cluster: %v", err)
		}
		if in, err := InCluster(h.fs.CrashClone(vfs.CrashCloneCfg{}), "data"); in || err != nil {
			t.Errorf("after a power cut the directory is in a cluster again: %v", err)
		}
	}
	e := h.open(nil)
	h.requireAcked(e)
	rafttest.NoError(t, e.Close())
}

// lastAfter closes the engine and returns the last index of its log.
func (h *dataDir) lastAfter(e *engine.Engine) uint64 {
	h.t.Helper()
	rafttest.NoError(h.t, e.Close())
	disk, err := inspectLog(h.fs, "data", "wal")
	rafttest.NoError(h.t, errors.Join(err, h.fs.RemoveAll("data/cluster")))
	return disk.last
}

// After a power cut at any point of a conversion, the next start completes it.
func TestConversionAndPowerCuts(t *testing.T) {
	seed := randtest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 9))
	h := newDataDir(t)
	e := h.open(nil)
	h.send(e, 60)
	rafttest.NoError(t, e.Close())
	before := h.fs

	const cuts = 25
	var mu sync.Mutex
	var left []*vfs.MemFS
	counting, at, ops := true, map[int]bool{}, 0
	watch := errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			if ops++; !counting && at[ops] {
				// Pebble assumes that directory entries become durable in order, so keep all or
				// none.
				percent := rng.IntN(101)
				if strings.HasPrefix(op.Path, "data/state") {
					percent = 100 * rng.IntN(2)
				}
				left = append(left, h.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng}))
			}
		}
		return nil
	})
	convert := func() {
		fs := errorfs.Wrap(h.fs, watch)
		i, err := OpenIdentity(fs, "data", "n1")
		rafttest.NoError(t, err)
		rafttest.NoError(t, i.BeginConversion())
		o := h.options(converting(i))
		o.FS = fs
		e, err := engine.Open("data", o)
		rafttest.NoError(t, err)
		rafttest.NoError(t, e.Close())
	}
	h.fs = before.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rng})
	convert()
	for range cuts {
		at[1+rng.IntN(ops)] = true
	}
	counting, ops = false, 0
	h.fs = before.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rng})
	convert()
	if len(left) == 0 {
		t.Fatal("there was no cut")
	}
	for k, fs := range left {
		h.fs = fs
		i, err := OpenIdentity(fs, "data", "n1")
		rafttest.NoError(t, err)
		if i.ClusterID() == "" {
			rafttest.NoError(t, i.BeginConversion())
		}
		e, err := engine.Open("data", h.options(converting(i)))
		if err != nil {
			t.Fatalf("cut %d: %v", k, err)
		}
		h.requireAcked(e)
		rafttest.NoError(t, e.Close())
		disk, err := inspectLog(fs, "data", "wal")
		rafttest.NoError(t, err)
		if i.Converting() || len(disk.configuration.Servers) != 1 {
			t.Errorf("cut %d: it was not converted: %+v", k, disk)
		}
	}
}

func TestDetachRefusesUnsafeDirectories(t *testing.T) {
	h := newDataDir(t)
	rafttest.ErrorContains(t, Detach(h.fs, "data", "wal", "state", false), ErrIdentity, "not the directory of a node of a cluster")
	e := h.open(nil)
	h.send(e, 5)
	rafttest.NoError(t, e.Close())
	i := openIdentity(t, h.fs, "n1")
	rafttest.NoError(t, i.BeginConversion())
	e = h.open(converting(i))
	rafttest.NoError(t, e.Close())
	// Add other members to the configuration.
	disk, err := inspectLog(h.fs, "data", "wal")
	rafttest.NoError(t, err)
	s, err := logstore.OpenStore("data/wal", logstore.StoreOptions{WAL: wal.Options{FS: h.fs, SegmentBytes: 256 << 10}, Logger: silent})
	rafttest.NoError(t, err)
	s.Start()
	rafttest.NoError(t, s.StoreLog(&raft.Log{Index: disk.last + 1, Term: 2, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(rafttest.ThreeServers())}))
	rafttest.NoError(t, s.Close())
	rafttest.ErrorContains(t, Detach(h.fs, "data", "wal", "state", false), ErrIdentity, "n2", "n3", "--force")
	rafttest.NoError(t, membership.UpdateRecord(i, func(s *membership.Record) error { s.Recover = &membership.Recovery{}; return nil }))
	rafttest.ErrorContains(t, Detach(h.fs, "data", "wal", "state", true), ErrIdentity, "recover")
	rafttest.NoError(t, membership.UpdateRecord(i, func(s *membership.Record) error { s.Recover = nil; return nil }))
	rafttest.NoError(t, Detach(h.fs, "data", "wal", "state", true))
	e = h.open(nil)
	h.requireAcked(e)
	rafttest.NoError(t, e.Close())
}

// A received state may need entries that have not arrived yet. A single node would never get them.
func TestDetachRefusesStateThatIsAheadOfLog(t *testing.T) {
	h := newDataDir(t)
	e := h.open(nil)
	h.send(e, 5)
	rafttest.NoError(t, e.Close())
	openIdentity(t, h.fs, "n1")
	applied, _, err := snapshot.PeekState(h.fs, "data/state")
	rafttest.NoError(t, err)
	s := openStoreOf(t, h.fs)
	rafttest.NoError(t, errors.Join(s.DeleteRange(applied, math.MaxUint64), s.Close()))
	rafttest.ErrorContains(t, Detach(h.fs, "data", "wal", "state", true), ErrIdentity, fmt.Sprintf("the log ends at %d and the state at %d", applied-1, applied))
}
