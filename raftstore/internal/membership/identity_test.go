package membership

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/raftstore/internal/logstore"
	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/test/randtest"
)

func openIdentity(t testing.TB, fs vfs.FS, id string) *Identity {
	t.Helper()
	i, err := OpenIdentity(fs, "data", id)
	rafttest.NoError(t, err)
	return i
}

func TestEachStartIsANewIncarnation(t *testing.T) {
	fs := vfs.NewMem()
	first := openIdentity(t, fs, "n1").get()
	second := openIdentity(t, fs, "n1").get()
	if first.Directory == "" || first.Directory != second.Directory {
		t.Errorf("directories are %q and %q", first.Directory, second.Directory)
	}
	if len(second.Incarnations) != 2 || second.Incarnations[0] != first.incarnation() || second.incarnation().Number != 2 || second.incarnation().ID == first.incarnation().ID {
		t.Errorf("incarnations are %v and then %v", first.Incarnations, second.Incarnations)
	}
	for range 2 * maxIncarnations {
		openIdentity(t, fs, "n1")
	}
	last := openIdentity(t, fs, "n1").get()
	if len(last.Incarnations) != maxIncarnations || last.incarnation().Number != 2*maxIncarnations+3 {
		t.Errorf("%d incarnations are kept, the last is %d", len(last.Incarnations), last.incarnation().Number)
	}
}

func TestOpenIdentityRefusesUnusableDirectories(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(t *testing.T, i *Identity)
		id      string
		kind    error
		words   []string
	}{
		"another node": {func(*testing.T, *Identity) {}, "n2", ErrIdentity, []string{`"n1"`, "--node-id n1"}},
		"removed":      {func(t *testing.T, i *Identity) { rafttest.NoError(t, i.markUnusable("it was removed")) }, "n1", ErrIdentity, []string{"it was removed"}},
		"interrupted recovery": {func(t *testing.T, i *Identity) {
			rafttest.NoError(t, i.change(func(s *Record) error { s.Recover = &Recovery{}; return nil }))
		}, "n1", ErrIdentity, []string{"recover", "again"}},
		"of a later version": {func(t *testing.T, i *Identity) {
			rafttest.NoError(t, writeChecked(i.fs, i.path, identityVersion+1, i.record))
		}, "n1", ErrFuture, []string{"version 2", "later version"}},
		"invalid node id": {func(*testing.T, *Identity) {}, "N_1", nil, nil},
		"without a directory": {func(t *testing.T, i *Identity) {
			rafttest.NoError(t, writeChecked(i.fs, i.path, identityVersion, Record{NodeID: "n1"}))
		}, "n1", ErrDamaged, nil},
		"cut off": {func(t *testing.T, i *Identity) {
			rafttest.NoError(t, replaceFile(i.fs, i.path, []byte(`{"version":1,`)))
		}, "n1", ErrDamaged, []string{"cluster remove", "--join"}},
		"an empty file": {func(t *testing.T, i *Identity) { rafttest.NoError(t, replaceFile(i.fs, i.path, nil)) }, "n1", ErrDamaged, []string{"cluster remove"}},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			c.prepare(t, openIdentity(t, fs, "n1"))
			before := rafttest.ReadFile(t, fs, "data/cluster/node.json")
			_, err := OpenIdentity(fs, "data", c.id)
			if c.kind == nil && err == nil {
				t.Fatal("the unusable directory was opened")
			} else if c.kind != nil {
				rafttest.ErrorContains(t, err, c.kind, c.words...)
			}
			if !bytes.Equal(before, rafttest.ReadFile(t, fs, "data/cluster/node.json")) {
				t.Error("the file was changed")
			}
		})
	}
}

// Every flipped bit is either detected or harmless.
func TestIdentityDamageIsDetected(t *testing.T) {
	fs := vfs.NewMem()
	i := openIdentity(t, fs, "n1")
	good := rafttest.ReadFile(t, fs, i.path)
	found := 0
	for k := range good {
		for _, flip := range []byte{1, 0x20, 0x80} {
			bad := bytes.Clone(good)
			bad[k] ^= flip
			rafttest.NoError(t, replaceFile(fs, i.path, bad))
			got, err := ReadIdentity(fs, "data")
			if err == nil && !reflect.DeepEqual(got.record, i.record) {
				t.Fatalf("byte %d xor %#x was not detected: %+v", k, flip, got.record)
			}
			if err != nil {
				found++
			}
		}
	}
	if found < len(good) {
		t.Errorf("only %d of %d flips were detected", found, 3*len(good))
	}
}

// An acknowledged change survives a power cut.
func TestIdentityAndPowerCuts(t *testing.T) {
	seed := randtest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	fs := vfs.NewCrashableMem()
	rafttest.NoError(t, fs.MkdirAll("data", 0o755))
	root, err := fs.OpenDir(".")
	rafttest.NoError(t, err)
	rafttest.NoError(t, errors.Join(root.Sync(), root.Close()))
	for range 50 {
		i, err := OpenIdentity(fs, "data", "n1")
		rafttest.NoError(t, err)
		incarnation := i.Incarnation()
		rafttest.NoError(t, i.change(func(s *Record) error { s.Since++; return nil }))
		since := i.get().Since
		after := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		got, err := ReadIdentity(after, "data")
		if err != nil || got.record.incarnation() != incarnation || got.record.Since != since {
			t.Fatalf("after a cut: %v, incarnation %v, since %d; acknowledged were %v and %d", err, got.record.Incarnations, got.record.Since, incarnation, since)
		}
		fs = after
	}
}

func TestFoundersAllWriteTheSameFirstEntry(t *testing.T) {
	p := &Proposal{ClusterID: randomID(), Number: 1, Founders: []Founder{{ID: "n1", Directory: "d1", Address: "a1"}, {ID: "n2", Directory: "d2", Address: "a2"}}}
	var written []raft.Log
	for _, id := range []string{"n1", "n2"} {
		i := openIdentity(t, vfs.NewMem(), id)
		store := raft.NewInmemStore()
		rafttest.NoError(t, i.Found(store, store, raft.NewInmemSnapshotStore()))
		if last, _ := store.LastIndex(); last != 0 {
			t.Fatal("a node without a cluster has founded one")
		}
		rafttest.NoError(t, i.change(func(s *Record) error { s.Promise = p; return nil }))
		rafttest.NoError(t, i.adopt(p))
		rafttest.NoError(t, i.Found(store, store, raft.NewInmemSnapshotStore()))
		rafttest.NoError(t, i.Found(store, store, raft.NewInmemSnapshotStore())) // as after a restart
		var l raft.Log
		rafttest.NoError(t, store.GetLog(1, &l))
		written = append(written, l)
		if term, err := store.GetUint64(logstore.KeyCurrentTerm); term != 1 || err != nil {
			t.Errorf("the term is %d, %v", term, err)
		}
		if i.ClusterID() != p.ClusterID || i.get().Founders != nil {
			t.Errorf("the identity is %+v", i.get())
		}
	}
	if !reflect.DeepEqual(written[0], written[1]) {
		t.Errorf("the first entries differ: %+v, %+v", written[0], written[1])
	}
	c := raft.DecodeConfiguration(written[0].Data)
	if len(c.Servers) != 2 || c.Servers[1] != (raft.Server{ID: "n2", Address: "a2"}) {
		t.Errorf("the configuration is %+v", c)
	}
}

// Unlike raft.BootstrapCluster, Found resumes after a crash between writing the term and the entry.
func TestFoundAfterACrash(t *testing.T) {
	i := openIdentity(t, vfs.NewMem(), "n1")
	p := &Proposal{ClusterID: randomID(), Founders: []Founder{{ID: "n1", Address: "a1"}}}
	rafttest.NoError(t, i.propose(p))
	rafttest.NoError(t, i.adopt(p))
	store := raft.NewInmemStore()
	rafttest.NoError(t, store.SetUint64(logstore.KeyCurrentTerm, 1))
	rafttest.NoError(t, i.Found(store, store, raft.NewInmemSnapshotStore()))
	if last, _ := store.LastIndex(); last != 1 {
		t.Errorf("the log ends at %d", last)
	}
	rafttest.ErrorContains(t, i.Found(raft.NewInmemStore(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()), ErrIdentity, "cluster remove n1", "--join")
}

func FuzzHello(f *testing.F) {
	b, err := json.Marshal(Hello{Protocol: 1, NodeID: "n1", Directory: "d", Address: "a", Incarnations: []Incarnation{{1, "x"}}})
	rafttest.NoError(f, err)
	f.Add(b)
	f.Add([]byte(`{"lives":[]}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, b []byte) {
		var h Hello
		if decode(b, &h, &h, "") == nil {
			h.hadIncarnation(h.incarnation())
		}
	})
}
