package state

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/test/harnesstest"
)

// Reclaim frees the space of dropped deliveries and keeps the pending deliveries between them.
func TestReclaimFreesSpace(t *testing.T) {
	harnesstest.Long(t)
	e := newFixture(t, Options{MemTableBytes: 8 << 20, InMemoryBytes: 1}) // all are in the disk queue
	noise := rand.NewChaCha8([32]byte{1})
	e.body = func(b []byte) { noise.Read(b) }
	var cancelled, kept []delivery.ID
	for n := range 2000 { // more than the base level, or Pebble would free it unasked
		id := e.add(delivery.Queued, false, 40<<10)
		if n%250 == 0 {
			kept = append(kept, id)
		} else {
			cancelled = append(cancelled, id)
		}
	}
	for ids := range slices.Chunk(cancelled, 64) {
		c := command.Control{Kind: job.Cancel, Account: 1, At: epoch.UnixMilli(), IDs: ids}
		e.apply(command.AppendControl(nil, &c))
	}
	e.apply(command.AppendTrim(nil, &command.Trim{Last: 1<<64 - 1, Accepted: epoch.UnixMilli() + keys.DayMillis}))
	if err := e.state.Reclaim(context.Background()); err != nil {
		t.Fatal(err)
	}
	// Pebble deletes obsolete files asynchronously.
	if !eventually(func() bool { return e.state.DiskBytes() <= 2<<20 }) {
		t.Errorf("%d bytes are held for 400 KB that are pending", e.state.DiskBytes())
	}
	for _, id := range kept {
		if !e.has(id) {
			t.Errorf("%s is gone", id)
		}
	}
}

func TestReclaimPendingDoesNotRewriteFinishedDeliveries(t *testing.T) {
	const count, bodyBytes = 128, 32 << 10
	e := newFixture(t, Options{BaseLevelBytes: 1 << 20, InMemoryBytes: 1, NoCompactions: true})
	noise := rand.NewChaCha8([32]byte{1})
	e.body = func(b []byte) { noise.Read(b) }
	ids := make([]delivery.ID, count)
	for i := range ids {
		ids[i] = e.add(delivery.Queued, false, bodyBytes)
	}
	measure := func() int64 {
		t.Helper()
		if err := e.state.Flush(); err != nil {
			t.Fatal(err)
		}
		n, err := e.state.MeasurePending()
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	if n := measure(); n < count*bodyBytes {
		t.Fatalf("%d bytes are pending, want at least %d", n, count*bodyBytes)
	}
	for part := range slices.Chunk(ids, 16) {
		e.apply(command.AppendControl(nil, &command.Control{Kind: job.Cancel, Account: 1, At: epoch.UnixMilli(), IDs: part}))
		measure()
	}
	if err := e.state.ReclaimPending(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left, written := measure(), e.state.Metrics().Total().TableBytesCompacted; left > 4*bodyBytes || written > 4*bodyBytes {
		t.Errorf("%d bytes of the backlog are left, and compactions wrote %d", left, written)
	}
}
