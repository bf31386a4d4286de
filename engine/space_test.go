package engine

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/limits/space"
)

// A disk reports a configurable size and free space, regardless of its contents.
type disk struct {
	vfs.FS
	total  uint64
	free   atomic.Uint64
	checks atomic.Int64 // calls by the engine, excluding Pebble's
}

func (d *disk) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	free := d.free.Load()
	switch dir {
	case "data":
		d.checks.Add(1)
	case "data/state": // a refused compaction would keep the disk full for seconds
		free = d.total
	}
	return vfs.DiskUsage{AvailBytes: free, TotalBytes: d.total, UsedBytes: d.total - free}, nil
}

// Sends are refused before the disk is full, so that compactions can still free space. They are
// accepted again once there is a margin.
func TestAPartOfTheDiskIsKeptFree(t *testing.T) {
	t.Parallel()
	d := &disk{FS: vfs.NewMem(), total: 1 << 30}
	d.free.Store(1 << 29)
	e := openEngine(t, testOptions(t, d))
	a, ctx := newAccount(t, e), context.Background()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	sends := func(free uint64, taken bool) {
		t.Helper()
		d.free.Store(free)
		e.space.Check(e.state())
		r, err := e.Send(ctx, a, sendTo(target, "x"))
		if !taken && !errors.Is(err, ErrOverloaded) || taken && err != nil {
			t.Errorf("with %d bytes free: %v", free, err)
		}
		if err == nil {
			await(t, e, a, r.ID) // deliveries continue
		}
	}
	part := d.total / space.ReservePart
	sends(part+1<<20, true)
	sends(part-1, false)
	sends(part+1<<20, false) // the margin prevents flapping
	sends(part+part/4+1<<20, true)
	sends(0, false)
	sends(1<<29, true)
}

// Sends between two checks count against the free space.
func TestABurstDoesNotFillTheDisk(t *testing.T) {
	t.Parallel()
	d := &disk{FS: vfs.NewMem(), total: 1 << 30}
	part := d.total / space.ReservePart
	d.free.Store(part + 6<<20)
	e := openEngine(t, testOptions(t, d))
	a, ctx := newAccount(t, e), context.Background()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	before := d.checks.Load()
	e.space.Check(e.state())
	var taken int
	for ; taken < 100; taken++ {
		if _, err := e.Send(ctx, a, sendTo(target, noise(taken, 100_000))); errors.Is(err, ErrOverloaded) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	// Each periodic check renews the allowance, since the free space is constant.
	checks := int(d.checks.Load() - before)
	if limit := checks * (6 << 20 / space.WriteFactor / 100_000); taken == 0 || taken > limit+checks {
		t.Errorf("%d sends of 100 KB were accepted with 6 MiB to spare, want up to %d", taken, limit+checks)
	}
}

// A send that exceeds the log's limit gets ErrTooLarge and does not affect the rest of its batch.
func TestOversizedSendIsRefusedAlone(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	o := testOptions(t, vfs.NewMem())
	o.LogSegmentBytes, o.MaxDataBytes = 0, 64<<20
	e := openEngine(t, o)
	a, ctx := newAccount(t, e), context.Background()
	if _, err := e.Send(ctx, a, sendTo(target, noise(1, 3<<20))); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a send of 3 MiB: %v", err)
	}
	large := sendTo(target, noise(1, 3<<20))
	large.IdempotencyKey = "large"
	results := make([]SendResult, 3)
	e.SendBatch(ctx, a, []*Send{sendTo(target, "a"), large, sendTo(target, "b")}, results)
	if results[0].Err != nil || !errors.Is(results[1].Err, ErrTooLarge) || results[2].Err != nil {
		t.Errorf("a batch of three with a large one in the middle: %v, %v, %v", results[0].Err, results[1].Err, results[2].Err)
	}
	if _, err := e.Send(ctx, a, large); !errors.Is(err, ErrTooLarge) { // its key was released
		t.Errorf("resending the large send with its idempotency key: %v", err)
	}
}

// A backup on a full disk ends with its context, and does not block the next backup.
func TestABackupEndsOnAFullDisk(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && strings.HasSuffix(op.Path, ".sst") && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	e := openEngine(t, testOptions(t, errorfs.Wrap(vfs.NewMem(), inject)))
	newAccount(t, e)
	full.Store(true)
	for range 2 {
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		b, err := e.Backup(ctx)
		cancel()
		if err == nil {
			err = b.Close()
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("backup: %v", err)
		}
	}
	full.Store(false)
}

// Repeated flush requests on a full disk block neither commands nor Close.
func TestFlushRequestsOnFullDiskDoNotBlock(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	inject := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && strings.HasSuffix(op.Path, ".sst") && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return syscall.ENOSPC
		}
		return nil
	})
	e := openEngine(t, testOptions(t, errorfs.Wrap(vfs.NewMem(), inject)))
	full.Store(true)
	defer full.Store(false)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 10 { // more flushes than Pebble has memtables
			newAccount(t, e)
			if err := e.state().FlushSoon(); err != nil {
				t.Errorf("flush: %v", err)
			}
		}
	}()
	select {
	case <-done:
	case <-time.After(patience):
		t.Error("FlushSoon blocks on a full disk")
		full.Store(false)
		<-done
	}
}

// The log, the memtables and the tables shrink to fit a small disk or limit.
func TestSizesFollowASmallDisk(t *testing.T) {
	t.Parallel()
	sizes := func(total uint64, limit, segment, logBytes, reserve, memTable int64) {
		t.Helper()
		o := Options{FS: &disk{FS: vfs.NewMem(), total: total}, MaxDataBytes: limit}
		if got := o.fitSizes("data"); got != reserve || o.LogSegmentBytes != segment || o.LogBytes != logBytes || o.State.MemTableBytes != memTable ||
			o.State.BaseLevelBytes != 2*memTable || o.State.InMemoryLogBytes > logBytes/2 {
			t.Errorf("disk of %d, limit %d: reserve %d, segments %d, log %d, %+v", total, limit, got, o.LogSegmentBytes, o.LogBytes, o.State)
		}
	}
	sizes(1<<40, 0, 64<<20, 512<<20, 1<<30, 32<<20)
	sizes(256<<20, 0, 8<<20, 64<<20, 256<<20/10, 256<<20/120)
	sizes(1<<40, 256<<20, 8<<20, 64<<20, 1<<30, 8<<20)
	sizes(7<<20, 0, 1<<20, 7<<20/4, 7<<20/10, 256<<10)
}

// A statedBudget is a memory budget that only has its size.
type statedBudget struct {
	MemoryBudget
	bytes int64
}

func (b statedBudget) TotalBytes() int64 { return b.bytes }

func TestInMemoryDeliveriesFollowTheMemoryUpToTheLogsCaps(t *testing.T) {
	t.Parallel()
	check := func(budget MemoryBudget, maxDataBytes, wantBytes int64, wantDeliveries int) {
		t.Helper()
		o := Options{FS: &disk{FS: vfs.NewMem(), total: 1 << 40}, Memory: budget, MaxDataBytes: maxDataBytes}
		o.fitSizes("data")
		if s := o.State; s.InMemoryBytes != wantBytes || s.InMemoryDeliveries != wantDeliveries || s.InMemoryLogBytes > 128<<20 {
			t.Errorf("budget %v, limit %d: %+v", budget, maxDataBytes, s)
		}
	}
	const stateDefault = 0
	check(nil, 0, 32<<20, stateDefault)
	check(statedBudget{bytes: 512 << 20}, 0, 16<<20, stateDefault)
	check(statedBudget{bytes: 1 << 30}, 0, 32<<20, stateDefault)
	check(statedBudget{bytes: 2 << 30}, 0, 64<<20, 1<<17)
	check(statedBudget{bytes: 64 << 30}, 0, 128<<20, 1<<18)
	check(statedBudget{bytes: 64 << 30}, 256<<20, 16<<20, stateDefault)
}

// Enough disk space stays free to finish, cancel or purge the backlog.
func TestReserveGrowsWithTheBacklog(t *testing.T) {
	t.Parallel()
	d := &disk{FS: vfs.NewMem(), total: 64 << 20}
	d.free.Store(d.total)
	e := openEngine(t, testOptions(t, d))
	a := newAccount(t, e)
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	const backlog = 2 << 20
	for n := range 32 {
		s := sendTo(target, noise(n, backlog/32))
		s.NotBefore = time.Now().Add(time.Hour)
		if _, err := e.Send(t.Context(), a, s); err != nil {
			t.Fatal(err)
		}
	}
	newAccount(t, e) // applied after the last send
	if err := e.state().Flush(); err != nil {
		t.Fatal(err)
	}
	d.free.Store(d.total/space.ReservePart + backlog/2)
	e.space.Check(e.state())
	if err := e.Ready(); !errors.Is(err, ErrOverloaded) {
		t.Errorf("with space for half the backlog: %v", err)
	}
	d.free.Store(d.total/space.ReservePart + backlog*8)
	e.space.Check(e.state())
	if err := e.Ready(); err != nil {
		t.Errorf("with space for the backlog: %v", err)
	}
}

func TestMessageBacklogDrainsWithinTheDiskReserve(t *testing.T) {
	t.Parallel()
	d := &disk{FS: vfs.NewMem(), total: 1 << 30}
	d.free.Store(1 << 29)
	s := newShop(t, func(o *Options) { o.FS = d })
	target := receiver(t, func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 20_000)) })
	s.addEndpoint(fanout.Endpoint{Target: target})
	s.check(s.e.Quiesce(t.Context()))
	var sent []fanout.ID
	for range 200 {
		sent = append(sent, s.create("{}"))
	}
	d.free.Store(d.total/space.ReservePart + 1000*uint64(len(sent)))
	if s.e.space.Check(s.e.state()); !s.e.space.IsShort() {
		t.Error("no space is reserved for the history of pending deliveries")
	}
	d.free.Store(d.total / space.ReservePart)
	s.e.Resume()
	s.drain()
	for _, msg := range sent {
		if at := s.attempts(msg)[0]; at.Status != fanout.Success || len(at.Response) > space.ResponseBytes {
			t.Fatalf("status %d with %d bytes of response on a full disk", at.Status, len(at.Response))
		}
	}
}
