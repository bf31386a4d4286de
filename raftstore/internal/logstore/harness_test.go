package logstore

import (
	"fmt"
	"hash/fnv"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/wal"
)

const storeDir = "data/wal"

var quiet = slog.New(slog.DiscardHandler)

// content returns deterministic data for entry i of a term.
func content(term, i uint64, n int) []byte {
	h := fnv.New64a()
	fmt.Fprintf(h, "%d/%d", term, i)
	rng := rand.New(rand.NewPCG(h.Sum64(), 1))
	b := fmt.Appendf(nil, "%d/%d:", term, i)
	for len(b) < n {
		b = append(b, byte(rng.Uint32()))
	}
	return b
}

func entryOf(term, i uint64, n int) *raft.Log {
	l := &raft.Log{Index: i, Term: term, Type: raft.LogType(i % 6), Data: content(term, i, n)}
	if i%3 == 0 {
		l.Extensions = content(term+1, i, 7)
	}
	return l
}

func entriesOf(term, from, to uint64, n int) []*raft.Log {
	var logs []*raft.Log
	for i := from; i <= to; i++ {
		logs = append(logs, entryOf(term, i, n))
	}
	return logs
}

// failures counts the calls of Failed. The first call closes happened.
type failures struct {
	mu       sync.Mutex
	count    int
	happened chan struct{}
}

func newFailures() *failures { return &failures{happened: make(chan struct{})} }

func (f *failures) failed(error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count++
	if f.count == 1 {
		close(f.happened)
	}
}

func (f *failures) calls() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count
}

func smallOptions(fs vfs.FS) StoreOptions {
	return StoreOptions{WAL: wal.Options{FS: fs, SegmentBytes: wal.MinSegmentBytes, Identity: [16]byte{1}}, Logger: quiet}
}

func mustOpenStore(t testing.TB, o StoreOptions) *Store {
	t.Helper()
	return mustOpenStoreAt(t, storeDir, o)
}

func mustOpenStoreAt(t testing.TB, dir string, o StoreOptions) *Store {
	t.Helper()
	var s *Store
	if o.Failed == nil {
		o.Failed = func(err error) {
			t.Errorf("the store failed: %v", err)
			go s.Close() // or the test would hang
		}
	}
	s, err := OpenStore(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	return s
}

func mustCloseStore(t testing.TB, s *Store) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

func bounds(t testing.TB, s raft.LogStore) (first, last uint64) {
	t.Helper()
	first, err := s.FirstIndex()
	rafttest.NoError(t, err)
	last, err = s.LastIndex()
	rafttest.NoError(t, err)
	return first, last
}
