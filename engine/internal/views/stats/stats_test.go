package stats

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/panics"
)

func newCollector(t testing.TB) *Collector { return New(coretest.New(t), vfs.NewMem(), "stats", 0) }

func reopen(c *Collector) *Collector {
	c = New(c.core, c.fs, c.dir, c.budgetBytes)
	c.Load()
	return c
}

// delivered returns the entries that accept and deliver one delivery.
func delivered(index uint64, a account.ID, at time.Time, latency time.Duration) []state.Entry {
	return []state.Entry{
		{Index: index, InMemory: &state.InMemory{Account: a, ID: delivery.FirstID(at)}},
		{Index: index, Attempted: state.Attempted{Account: a, Status: delivery.Delivered, At: at.UnixMilli(), Latency: latency, Succeeded: true}},
	}
}

func wantDelivered(t *testing.T, c *Collector, a account.ID, want int64) {
	t.Helper()
	if got := c.Report(a).Totals; got.Accepted != want || got.Delivered != want {
		t.Fatalf("account %d: %+v, want %d accepted and delivered", a, got, want)
	}
}

func encoded(t testing.TB, c *Collector) []byte {
	var b bytes.Buffer
	if err := c.encode(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestCountClassifiesEntries(t *testing.T) {
	c := newCollector(t)
	y := &state.InMemory{Account: 7, ID: delivery.FirstID(coretest.Start)}
	entries := []state.Entry{{Index: 1}, {Index: 1, Deliveries: []*state.InMemory{y, y, y}}}
	for _, status := range delivery.Statuses[1:] {
		a := state.Attempted{Account: 7, Status: status, At: coretest.Start.UnixMilli(), Succeeded: status == delivery.Delivered}
		a.Unsent = status == delivery.Canceled
		entries = append(entries, state.Entry{Index: 2, Attempted: a}, state.Entry{Index: 2, Attempted: a, Ignored: true})
	}
	c.Count(entries)
	if got, want := c.Report(7).Totals, (Counts{Accepted: 3, Delivered: 1, Failed: 2, Attempts: 4, FailedAttempts: 3}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	wantDelivered(t, c, 8, 0)
	if n := testing.AllocsPerRun(100, func() { c.Count(entries) }); n != 0 {
		t.Errorf("Count allocates %g times", n)
	}
}

func TestHoursExpireAndAcceptLateEntries(t *testing.T) {
	c := newCollector(t)
	for range 60 {
		coretest.Advance(c.core, time.Hour)
		c.Count(delivered(1, 7, c.core.Now(), time.Second))
		c.Count(delivered(1, 7, c.core.Now().Add(-time.Millisecond), time.Second))
	}
	wantDelivered(t, c, 7, 2*Buckets-1)
	if h := c.Report(7).Hours; h[0].Delivered != 2 || h[23].Delivered != 1 || !h[23].Start.Equal(c.core.Now()) {
		t.Errorf("first hour %+v, last %+v", h[0], h[23])
	}
	coretest.Advance(c.core, 24*time.Hour)
	wantDelivered(t, c, 7, 0)
	coretest.Advance(c.core, 6*24*time.Hour)
	if c.Save(); len(c.series) != 0 {
		t.Errorf("%d idle series are still in memory", len(c.series))
	}
}

func TestQuantilesAreWithinAQuarter(t *testing.T) {
	for d := 200 * time.Microsecond; d < 6*time.Second; d += d / 7 {
		var h histogram[uint32]
		h[classOf(d)], h[classOf(10*d)] = 98, 2
		for q, want := range map[float64]time.Duration{0.5: d, 0.99: 10 * d} {
			if got := h.quantile(q); (got - want).Abs() > want/4 {
				t.Errorf("quantile %g is %s, want about %s", q, got, want)
			}
		}
	}
}

func TestReplayedEntriesCountOnce(t *testing.T) {
	c := newCollector(t)
	c.Count(delivered(1, 7, coretest.Start.Add(-time.Hour), time.Second))
	c.Count(delivered(2, 8, coretest.Start, time.Millisecond))
	c.Save()
	coretest.Advance(c.core, time.Minute)
	want := c.Report(Server)
	if c = reopen(c); c.Report(Server) != want {
		t.Errorf("loaded %+v, want %+v", c.Report(Server), want)
	}
	c.Count(append(delivered(2, 8, coretest.Start, 0), delivered(3, 7, coretest.Start, 0)...))
	wantDelivered(t, c, 7, 2)
	wantDelivered(t, c, 8, 1)
	wantDelivered(t, c, Server, 3)

	c = reopen(c) // with a log that starts again at 1
	c.MarkCaughtUp()
	c.Count(delivered(1, 8, coretest.Start, 0))
	wantDelivered(t, c, 8, 2)
}

func TestPendingKeepsTheHighestSample(t *testing.T) {
	c := newCollector(t)
	a := coretest.NewAccount(t, c.core)
	coretest.Accept(t, c.core, a, "")
	c.samplePending()
	coretest.Advance(c.core, time.Minute)
	if got := c.Period(a, time.Hour).Buckets[58].Pending; got != 1 {
		t.Errorf("the last minute had %d pending, want 1", got)
	}
	coretest.Advance(c.core, time.Hour)
	coretest.Accept(t, c.core, a, "")
	for _, a := range []account.ID{a, Server} {
		if r := c.Report(a); r.Pending != 2 || r.Hours[22].Pending != 1 || r.Hours[23].Pending != 2 {
			t.Errorf("account %d: %d pending, hours %+v", a, r.Pending, r.Hours[22:])
		}
	}
}

func TestDamagedFileIsIgnored(t *testing.T) {
	c := newCollector(t)
	c.Count(delivered(1, 7, coretest.Start, time.Second))
	c.Save()
	good := encoded(t, c)
	for i := range good {
		flipped := bytes.Clone(good)
		flipped[i] ^= 2
		for _, content := range [][]byte{flipped, bytes.Clone(good[:i])} {
			f, err := c.fs.Create("stats/"+fileName, vfs.WriteCategoryUnspecified)
			if err != nil {
				t.Fatal(err)
			}
			_, err = f.Write(content)
			if err := errors.Join(err, f.Close()); err != nil {
				t.Fatal(err)
			}
			wantDelivered(t, reopen(c), Server, 0)
		}
	}
}

func TestFailedSaveKeepsTheOldFileAndIsRetried(t *testing.T) {
	c := newCollector(t)
	c.Count(delivered(1, 7, coretest.Start, 0))
	c.Save()
	c.Count(delivered(2, 7, coretest.Start, 0))
	healthy := c.fs
	c.fs = errorfs.Wrap(healthy, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite {
			return errorfs.ErrInjected
		}
		return nil
	}))
	if c.Save() == nil {
		t.Error("the failure is not returned")
	}
	wantDelivered(t, reopen(c), 7, 1)
	c.fs = healthy
	c.Save()
	wantDelivered(t, reopen(c), 7, 2)
}

func FuzzDecode(f *testing.F) {
	c := newCollector(f)
	c.Count(append(delivered(1, 7, coretest.Start.Add(-time.Hour), time.Second), delivered(2, 7, coretest.Start, 1)...))
	file := encoded(f, c)
	f.Add(file[:len(file)-4])
	f.Fuzz(func(t *testing.T, b []byte) {
		if c.decode(b) != nil {
			return
		}
		c.Count(delivered(3, 7, coretest.Start.Add(time.Hour), time.Second))
		want, again := c.Report(7).Totals, encoded(t, c)
		if err := c.decode(again[:len(again)-4]); err != nil || c.series[7] != nil && c.Report(7).Totals != want {
			t.Errorf("after saving again: %+v, want %+v: %v", c.Report(7).Totals, want, err)
		}
	})
}

// BenchmarkSave saves 2,000 accounts that each have a full week, and a full log of minutes.
func BenchmarkSave(b *testing.B) {
	const accounts = 2000
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	c := newCollector(b)
	before := heap()
	for range weekHours {
		coretest.Advance(c.core, time.Hour)
		for a := range account.ID(accounts) {
			for class := range 4 {
				c.Count(delivered(1, a+1, c.core.Now(), 20*time.Millisecond<<class))
			}
		}
	}
	used, size := heap()-before, 0
	for b.Loop() {
		size = len(encoded(b, c))
	}
	b.ReportMetric(used/accounts, "heap-B/account")
	b.ReportMetric(float64(size)/accounts, "file-B/account")
}

func TestPanicLeavesNoLockHeld(t *testing.T) {
	for name, read := range map[string]func(*Collector){
		"lanes":    func(c *Collector) { c.eachResults(Server, func(account.ID, *laneResults) { panic("on purpose") }) },
		"rankings": func(c *Collector) { c.sum(1, func(*customerCounts) *ranking { panic("on purpose") }) },
		"file":     func(c *Collector) { c.series[1] = nil; _ = c.encode(io.Discard) },
	} {
		c := newCollector(t)
		c.resultsOf(1)
		c.seriesOf(1).customers = new(customerCounts)
		if err := panics.Catch(func() error { read(c); return nil }); !panics.Is(err) {
			t.Errorf("%s: no panic", name)
		}
		if !c.mu.TryLock() {
			t.Errorf("%s: the lock is still held, so the applier would wait for ever", name)
		}
	}
}
