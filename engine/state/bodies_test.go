package state

import (
	"errors"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/test/harnesstest"
)

// deliverBodies accepts n deliveries with partly random bodies and finishes them slightly out of order.
func deliverBodies(t *testing.T, s *State, n, bodyBytes, randomBytes int) {
	t.Helper()
	random, body := rand.NewChaCha8([32]byte{}), make([]byte, bodyBytes)
	apply := func(c []byte) {
		if err := s.Apply([]Entry{{Index: s.Applied() + 1, Command: c}}); err != nil {
			t.Fatal(err)
		}
	}
	a := account.Account{ID: 1, CreatedAt: epoch, Secrets: []account.Secret{{Text: "whsec_x", CreatedAt: epoch}}}
	apply(command.AppendCreateAccount(nil, &a, &account.Key{Account: 1, ID: 1}))
	rec := delivery.Record{
		Account: 1, Method: "POST", BodyBytes: len(body),
		Target: delivery.Target{URL: "https://a.example/hook", Scheme: "https", Host: "a.example", Port: 443, URI: "/hook"},
		Policy: delivery.Policy{MaxAttempts: 5, Timeout: 10 * time.Second},
	}
	at := delivery.Attempt{Number: 1, Outcome: delivery.OutcomeDelivered, HTTPStatus: 200, StartedAt: epoch, CreatedAt: epoch}
	for i := range n {
		rec.ID = delivery.MakeID(delivery.Sequence(epoch)+uint64(i^7), 7)
		_, _ = random.Read(body[:randomBytes])
		rec.BodyCRC = delivery.BodyCRC(body)
		rec.NotBefore = rec.ID.UnixMilli()
		apply(command.AppendAccept(nil, &command.Accept{Record: delivery.AppendRecord(nil, &rec), Body: body}))
		c := command.Attempt{Account: 1, ID: rec.ID, Number: 1, Status: delivery.Delivered, UpdatedAt: epoch.UnixMilli()}
		apply(command.AppendAttempt(nil, &c, &at))
	}
}

// A largeDisk reports plenty of free space.
type largeDisk struct{ vfs.FS }

func (largeDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 1 << 40, TotalBytes: 1 << 40}, nil
}

func TestFinishedBodiesMoveDown(t *testing.T) {
	harnesstest.Long(t)
	s := openState(t, largeDisk{vfs.NewMem()}, Options{MemTableBytes: 2 << 20, BaseLevelBytes: 4 << 20})
	deliverBodies(t, s, 4000, 32<<10, 32<<10) // twice the 500 tables that level 0 may keep
	s.waitQuiet(t)
	var below, compacted int64
	for _, level := range s.Metrics().Levels[1:] {
		below += level.TablesSize
		compacted += int64(level.TableBytesCompacted)
	}
	t.Logf("%d MiB left level 0, %d MiB were rewritten", below>>20, compacted>>20)
	if below < 16<<20 || compacted > below/3 {
		t.Error("want at least 16 MiB to leave level 0, and at most a third as much to be rewritten")
	}
}

func TestFinishedRowsOutOfOrderAreNotRewritten(t *testing.T) {
	harnesstest.Long(t)
	s := openState(t, largeDisk{vfs.NewMem()}, Options{MemTableBytes: 2 << 20, BaseLevelBytes: 4 << 20})
	deliverBodies(t, s, 24_000, inlineBodyBytes, 300)
	s.waitQuiet(t)
	var flushed, compacted uint64
	for _, level := range s.Metrics().Levels {
		flushed += level.TableBytesFlushed
		compacted += level.TableBytesCompacted
	}
	if flushed < 4<<20 || compacted > flushed/4 {
		t.Errorf("compactions rewrote %d of %d flushed bytes", compacted, flushed)
	}
}

func TestLargeBatchReusesItsBuffer(t *testing.T) {
	s := openState(t, vfs.NewMem(), Options{})
	value := make([]byte, 3<<20)
	var before, after runtime.MemStats
	for range 50 { // a sync.Pool may drop the buffer now and then
		runtime.ReadMemStats(&before)
		b := s.applier.beginBatch()
		if err := errors.Join(b.Set([]byte{keys.SpaceBody}, value, nil), b.Close()); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		if after.TotalAlloc-before.TotalAlloc < uint64(len(value)) {
			return
		}
	}
	t.Error("every batch of 3 MiB allocated a new buffer")
}

// The rows of consecutive deliveries are written to tables only once. They are in key order, and
// share no table with the keys that every batch writes.
func TestFinishedRowsAreWrittenOnce(t *testing.T) {
	s := openState(t, vfs.NewMem(), Options{MemTableBytes: 1 << 20, CacheBytes: 16 << 20})
	fillEnded(t, s, 40_000, 1<<30)
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	s.waitQuiet(t)
	m := s.Metrics()
	var flushed, compacted, flushes uint64
	for i := range m.Levels {
		flushed += m.Levels[i].TableBytesFlushed
		compacted += m.Levels[i].TableBytesCompacted
	}
	flushes = uint64(m.Flush.Count)
	t.Logf("%d bytes in %d flushes, %d compacted", flushed, flushes, compacted)
	if flushes < 10 || compacted > flushed/4 {
		t.Errorf("of %d bytes that %d flushes wrote, compactions wrote %d again", flushed, flushes, compacted)
	}
}
