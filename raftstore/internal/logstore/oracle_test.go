package logstore

import (
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/test/randtest"
)

// The store and raft-boltdb get the same operations and must return the same results. The one
// allowed difference is that this store may keep part of a deleted prefix, unchanged. AppendedAt,
// which only raft-boltdb keeps, is not set.
func TestStoreMatchesBolt(t *testing.T) {
	rng := randtest.Source(t)
	for range randtest.Scaled(t, 4) {
		compareWithBolt(t, rng)
	}
}

func newBolt(t testing.TB) *raftboltdb.BoltStore {
	t.Helper()
	b, err := raftboltdb.New(raftboltdb.Options{
		Path:                    filepath.Join(t.TempDir(), "bolt"),
		NoSync:                  true, // durability is not compared
		MsgpackUseNewTimeFormat: true,
	})
	rafttest.NoError(t, err)
	return b
}

// A comparison runs operations on both stores.
type comparison struct {
	t    *testing.T
	rng  *rand.Rand
	s    *Store
	bolt *raftboltdb.BoltStore
	was  map[uint64]*raft.Log // the last entry stored at each index
}

func compareWithBolt(t *testing.T, rng *rand.Rand) {
	fs := vfs.NewMem()
	o := smallOptions(fs)
	o.CacheBytes = []int64{1, 4 << 10, 0}[rng.IntN(3)]
	c := &comparison{t: t, rng: rng, s: mustOpenStore(t, o), bolt: newBolt(t), was: map[uint64]*raft.Log{}}
	keys := []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand", "other"}
	for round := range uint64(150) {
		first, last := bounds(t, c.bolt)
		switch k := rng.IntN(20); {
		case k == 0:
			mustCloseStore(t, c.s)
			c.s = mustOpenStore(t, o)
		case k == 1 && last > 0: // a snapshot was installed
			gotFirst, gotLast := bounds(t, c.s)
			rafttest.NoError(t, c.bolt.DeleteRange(first, last))
			rafttest.NoError(t, c.s.DeleteRange(gotFirst, gotLast))
		case k <= 4 && last > first: // compacted
			max := first + rng.Uint64N(last-first)
			gotFirst, _ := bounds(t, c.s)
			c.s.Hold(max + 1)
			rafttest.NoError(t, c.bolt.DeleteRange(first, max))
			rafttest.NoError(t, c.s.DeleteRange(gotFirst, max))
		case k <= 7 && last > first: // another leader's entries
			cut := last - rng.Uint64N(min(last-first, 10))
			rafttest.NoError(t, c.bolt.DeleteRange(cut, last))
			rafttest.NoError(t, c.s.DeleteRange(cut, last))
		case k <= 10:
			key, n := []byte(keys[rng.IntN(len(keys))]), rng.Uint64()
			rafttest.NoError(t, c.bolt.SetUint64(key, n))
			rafttest.NoError(t, c.s.SetUint64(key, n))
		default:
			next := last + 1
			if last == 0 {
				next = 1 + rng.Uint64N(1000)
			}
			logs := entriesOf(round+1, next, next+rng.Uint64N(20), rng.IntN(900))
			for _, l := range logs {
				c.was[l.Index] = l
			}
			rafttest.NoError(t, c.bolt.StoreLogs(logs))
			rafttest.NoError(t, c.s.StoreLogs(logs))
		}
		c.compareBounds()
		_, last = bounds(t, c.bolt)
		for range 10 {
			c.compareEntry(rng.Uint64N(last + 3))
		}
		for _, key := range keys {
			c.compareKey(key)
		}
	}
	_, last := bounds(t, c.bolt)
	for i := range last + 2 {
		c.compareEntry(i)
	}
	mustCloseStore(t, c.s)
	rafttest.NoError(t, c.bolt.Close())
}

func (c *comparison) compareBounds() {
	c.t.Helper()
	first, last := bounds(c.t, c.bolt)
	gotFirst, gotLast := bounds(c.t, c.s)
	if gotLast != last || gotFirst > first || (gotFirst == 0) != (first == 0) {
		c.t.Fatalf("the log has %d to %d, the oracle %d to %d", gotFirst, gotLast, first, last)
	}
}

func (c *comparison) compareEntry(i uint64) {
	c.t.Helper()
	var want, got raft.Log
	wantErr, err := c.bolt.GetLog(i, &want), c.s.GetLog(i, &got)
	gotFirst, _ := bounds(c.t, c.s)
	if first, _ := bounds(c.t, c.bolt); i >= gotFirst && i < first {
		want, wantErr = *c.was[i], nil
	}
	if err != wantErr || err == nil && !reflect.DeepEqual(got, want) {
		c.t.Fatalf("GetLog(%d) gave %+v, %v, the oracle %+v, %v", i, got, err, want, wantErr)
	}
}

func (c *comparison) compareKey(key string) {
	c.t.Helper()
	want, wantErr := c.bolt.Get([]byte(key))
	got, err := c.s.Get([]byte(key))
	if (err == nil) != (wantErr == nil) || err != nil && err.Error() != wantErr.Error() || !reflect.DeepEqual(got, want) {
		c.t.Fatalf("Get(%q) gave %q, %v, the oracle %q, %v", key, got, err, want, wantErr)
	}
}
