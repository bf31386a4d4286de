package scheduler

import (
	"runtime"
	"testing"

	"github.com/harepost/harepost/test/heap"
)

// deliver takes one delivery through the scheduler.
func deliver(b testing.TB, s *Scheduler, k LaneKey, n int, now Time) {
	s.Add(k, due(n, now), uint64(n), now)
	d, ok := s.Next(now)
	if !ok {
		b.Fatal("nothing to start")
	}
	s.Done(d.Lane, d.Item.ID, Ended{Verdict: Healthy}, now)
	s.Recorded(d.Lane, d.Item.ID)
}

// BenchmarkHotLane measures Add, Next, Done and Recorded on one lane with 64 queued items and a
// watermark 1,000 entries behind.
func BenchmarkHotLane(b *testing.B) {
	s := New(Options{})
	for n := range 64 {
		s.Add(home, due(n, clock), uint64(n), clock)
	}
	b.ReportAllocs()
	n := 64
	for b.Loop() {
		deliver(b, s, home, n, clock+Time(n/40))
		n++
		if n%1000 == 0 {
			s.StoredBelow(uint64(n))
		}
	}
}

// BenchmarkManyLanes is like BenchmarkHotLane with 100,000 lanes in 1,000 accounts. Each lane has
// one item due now and one due tomorrow.
func BenchmarkManyLanes(b *testing.B) {
	const lanes = 100_000
	s := New(Options{})
	lane := func(n int) LaneKey {
		return LaneKey{Account: uint64(n % 1000), Destination: uint64(n % lanes / 1000)}
	}
	for n := range lanes {
		s.Add(lane(n), due(n, clock), 0, clock)
		s.Add(lane(n), due(n+lanes, clock+24*3600*1000), 0, clock)
	}
	b.ReportAllocs()
	n := 2 * lanes
	for b.Loop() {
		deliver(b, s, lane(n*7919), n, clock+Time(n/40))
		n++
		if n%1000 == 0 {
			s.StoredBelow(uint64(n))
		}
	}
}

// BenchmarkIdleLanes sends each delivery to another of an account's 20,000 lanes, which are idle in between.
func BenchmarkIdleLanes(b *testing.B) {
	const lanes = 20_000
	s := New(Options{})
	b.ReportAllocs()
	for n := 1; b.Loop(); n++ {
		deliver(b, s, LaneKey{Account: 1, Destination: uint64(n * 7919 % lanes)}, n, clock+Time(n/40))
	}
}

// BenchmarkLanesThatComeAndGo creates and removes a lane for every delivery.
func BenchmarkLanesThatComeAndGo(b *testing.B) {
	s := New(Options{})
	b.ReportAllocs()
	n := 1
	for b.Loop() {
		deliver(b, s, LaneKey{Account: uint64(n), Destination: 1}, n, clock+Time(n/40))
		n++
	}
}

// BenchmarkBacklog reads a lane's endless disk queue in pages.
func BenchmarkBacklog(b *testing.B) {
	s := New(Options{})
	s.Restore(home, Position{Due: clock}, clock)
	items := make([]Item, 128)
	b.ReportAllocs()
	n := 0
	for b.Loop() {
		if p, ok := s.NextPage(); ok {
			for i := range items {
				items[i] = due(n, clock)
				n++
			}
			s.AddPage(p, Page{Items: items, More: true}, clock)
		}
		d, ok := s.Next(clock)
		if !ok {
			b.Fatal("nothing to start")
		}
		s.Done(d.Lane, d.Item.ID, Ended{Verdict: Healthy}, clock)
		s.Recorded(d.Lane, d.Item.ID)
	}
}

// BenchmarkTurns measures fair queueing over 1,000 lanes with 64 due items each, in 1 or 100
// accounts. Each operation replaces the item that it takes, so the lanes keep their length.
func BenchmarkTurns(b *testing.B) {
	for name, accounts := range map[string]int{"accounts=1": 1, "accounts=100": 100} {
		b.Run(name, func(b *testing.B) {
			const lanes = 1000
			s := New(Options{})
			for n := range 64 * lanes {
				s.Add(LaneKey{Account: uint64(n % accounts), Destination: uint64(n % lanes)}, due(n, clock), 0, clock)
			}
			b.ReportAllocs()
			n := 64 * lanes
			for b.Loop() {
				turn(b, s, due(n, clock))
				n++
			}
		})
	}
}

// turn starts and ends the next attempt, then adds the given item to that lane.
func turn(t testing.TB, s *Scheduler, it Item) {
	d, ok := s.Next(clock)
	if !ok {
		t.Fatal("nothing to start")
	}
	s.Done(d.Lane, d.Item.ID, Ended{Verdict: Healthy}, clock)
	s.Recorded(d.Lane, d.Item.ID)
	s.Add(d.Lane, it, 0, clock)
}

// wheelKeys is the number of keys in the benchmarked wheel.
const wheelKeys = 100_000

// keyAt visits all keys in an order that defeats the prefetcher.
func keyAt(n uint32) uint32 { return 1 + uint32(uint64(n)*7919%wheelKeys) }

// momentAt spreads moments over the hour after now.
func momentAt(now Time, n uint32) Time { return now + Time(n*2654435761%3_600_000) }

// filledWheel returns a wheel with wheelKeys keys due within an hour, which fills all levels.
func filledWheel() *wheel {
	w := newWheel(clock)
	for n := range uint32(wheelKeys) {
		w.set(1+n, momentAt(clock, n))
	}
	return w
}

// BenchmarkWheel measures each operation on a wheel with 100,000 keys.
func BenchmarkWheel(b *testing.B) {
	b.Run("insert", func(b *testing.B) { // a new key
		w := filledWheel()
		b.ReportAllocs()
		for n := uint32(0); b.Loop(); n++ {
			w.set(wheelKeys+1+n%wheelKeys, momentAt(clock, n))
			if n%wheelKeys == wheelKeys-1 {
				b.StopTimer()
				for key := range uint32(wheelKeys) {
					w.cancel(wheelKeys + 1 + key)
				}
				b.StartTimer()
			}
		}
	})
	b.Run("cancel", func(b *testing.B) {
		w := filledWheel()
		b.ReportAllocs()
		for n := uint32(1); b.Loop(); n++ {
			w.cancel(1 + n*7919%wheelKeys)
			if n%wheelKeys == 0 {
				b.StopTimer()
				w = filledWheel()
				b.StartTimer()
			}
		}
	})
	// Each key is due within the current 2.56 s, so it expires without cascading.
	b.Run("expire", func(b *testing.B) {
		w, now := newWheel(clock), clock
		b.ReportAllocs()
		for n := uint32(1); b.Loop(); n++ {
			now = waitOut(b, w, 1+n%wheelKeys, now, tickMs)
		}
	})
	// Each key is due in ten minutes and cascades through two levels.
	b.Run("cascade", func(b *testing.B) {
		w, now := newWheel(clock), clock
		b.ReportAllocs()
		for n := uint32(1); b.Loop(); n++ {
			now = waitOut(b, w, 1+n%wheelKeys, now, 600_000)
		}
	})
	// This is the scheduler's pattern: many calls to set, with an occasional advance.
	b.Run("mixed", func(b *testing.B) {
		w, now := filledWheel(), clock
		b.ReportAllocs()
		for n := uint32(1); b.Loop(); n++ {
			w.set(keyAt(n), momentAt(now, n))
			if n%100 == 0 {
				now += 10
				w.advance(now)
				for _, ok := w.takeExpired(); ok; _, ok = w.takeExpired() {
				}
			}
		}
	})
}

// waitOut sets a key, advances until it expires, and returns that time.
func waitOut(t testing.TB, w *wheel, key uint32, now, wait Time) Time {
	w.set(key, now+wait)
	now += wait + tickMs
	w.advance(now)
	if got, ok := w.takeExpired(); !ok || got != key {
		t.Fatalf("%d expired, not %d", got, key)
	}
	return now
}

// Reusing a key does not allocate.
func TestWheelDoesNotAllocate(t *testing.T) {
	w, now, n := filledWheel(), clock, uint32(1)
	if got := testing.AllocsPerRun(1000, func() {
		for range 100 {
			n++
			w.set(keyAt(n), momentAt(now, n))
			w.cancel(keyAt(n + wheelKeys/2))
		}
		now += 1000
		w.advance(now)
		for _, ok := w.takeExpired(); ok; _, ok = w.takeExpired() {
		}
	}); got != 0 {
		t.Errorf("%v allocations for 100 keys", got)
	}
}

func TestTurnDoesNotAllocate(t *testing.T) {
	const lanes = 1000
	s := New(Options{})
	for n := range 4 * lanes {
		s.Add(LaneKey{Account: uint64(n % 100), Destination: uint64(n % lanes)}, due(n, clock), 0, clock)
	}
	n := 4 * lanes
	run := func() {
		for range lanes {
			turn(t, s, due(n, clock))
			n++
		}
	}
	for range 20 {
		run()
	}
	// Go maps occasionally allocate when they rehash.
	if got := testing.AllocsPerRun(20, run); got > 2 {
		t.Errorf("%v allocations for 1,000 turns", got)
	}
}

func TestDeliveryAllocatesNothingOnceMemoryHasGrown(t *testing.T) {
	s := New(Options{})
	n := 1
	run := func() {
		for range 1000 {
			deliver(t, s, home, n, clock+Time(n/40))
			n++
		}
		s.StoredBelow(uint64(n))
	}
	for range 20 {
		run()
	}
	// Go maps occasionally allocate when they rehash.
	if got := testing.AllocsPerRun(20, run); got > 2 {
		t.Errorf("%v allocations per 1,000 deliveries", got)
	}
}

// heapBytes returns the size of the live heap.
func heapBytes() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// TestBytesPerLane measures the memory per lane with a queue on disk, and per item in memory.
func TestBytesPerLane(t *testing.T) {
	const lanes = 100_000
	before := heapBytes()
	s := New(Options{})
	for n := range lanes {
		s.Restore(LaneKey{Account: uint64(n / 10), Destination: uint64(n)}, Position{Due: clock + Time(n), ID: num(n)}, clock)
	}
	perLane := (heapBytes() - before) / lanes
	before = heapBytes()
	for n := range 4 * lanes {
		s.Add(LaneKey{Account: uint64(n / 10 % (lanes / 10)), Destination: uint64(n % lanes)}, due(n, clock), uint64(1+n), clock)
	}
	perItem := (heapBytes() - before) / (4 * lanes)
	t.Logf("%d bytes per lane, %d per item in memory", perLane, perItem)
	if perLane > 1450 || perItem > 150 { // a lane and a URL
		t.Errorf("%d bytes per lane, want at most 1450; %d per item, want at most 150", perLane, perItem)
	}
	runtime.KeepAlive(s)
}

func TestIdleLanesGiveTheGarbageCollectorNothingToScan(t *testing.T) {
	const lanes = 20_000
	s := New(Options{})
	use := heap.Growth(func() {
		for n := range lanes {
			deliver(t, s, LaneKey{Account: 1, Destination: uint64(n)}, 1+n, clock)
		}
	}).Per(lanes)
	t.Logf("per lane: %+v", use)
	if idle := s.Stats().IdleLanes; idle != lanes || use.ScannedBytes > 16 || use.Objects > 0 {
		t.Errorf("each of %d idle lanes keeps %+v, want at most 16 scanned bytes and no object", idle, use)
	}
}
