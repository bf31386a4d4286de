package stats

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/must"
)

// A traffic makes up entries for the receivers of one account.
type traffic struct {
	*Collector
	account account.ID
	index   uint64
}

func newTraffic(t testing.TB) *traffic {
	c := newCollector(t)
	return &traffic{Collector: c, account: coretest.NewAccount(t, c.core)}
}

// send counts, and returns, the acceptance of a send to a destination.
func (f *traffic) send(destination uint64) []state.Entry {
	y := &state.InMemory{Account: f.account, ID: delivery.FirstID(f.core.Now()), Accept: command.Accept{Destination: destination}}
	return f.count(state.Entry{InMemory: y})
}

// attempt counts, and returns, a successful attempt at an endpoint of an application.
func (f *traffic) attempt(app, endpoint fanout.ID) []state.Entry {
	return f.count(state.Entry{Attempted: state.Attempted{
		Account: f.account, App: app, Endpoint: endpoint, Status: delivery.Delivered, Succeeded: true, At: f.core.Now().UnixMilli(), Latency: time.Second,
	}})
}

func (f *traffic) count(e state.Entry) []state.Entry {
	f.index++
	e.Index = f.index
	entries := []state.Entry{e}
	f.Count(entries)
	return entries
}

// create stores the records by which an endpoint and its application exist.
func (f *traffic) create(t testing.TB, app, endpoint fanout.ID) {
	r := command.Records{Account: f.account}
	r.Put(record.App.Key(app), []byte{1})
	r.Put(record.EndpointApp.Key(endpoint), app[:])
	coretest.Commit(t, f.core, command.AppendRecords(nil, &r))
}

// delete deletes a record, and returns the entry, which it does not count.
func (f *traffic) delete(t testing.TB, key []byte) state.Entry {
	r := command.Records{Account: f.account}
	r.Delete(key)
	coretest.Commit(t, f.core, command.AppendRecords(nil, &r))
	return state.Entry{Records: &r}
}

func (f *traffic) week(destination uint64) Period {
	return f.ReceiverPeriod(OfDestination(f.account, destination), week)
}

func (f *traffic) restart(t testing.TB) {
	must.NoError(t, f.Save())
	f.Collector = reopen(f.Collector)
}

func (f *traffic) file(t testing.TB, name string) (content []byte) {
	must.NoError(t, f.readFile(f.fs.PathJoin(f.dir, name), func(b []byte) error { content = b; return nil }))
	return content
}

func TestReceiverHasThePeriodsOfItsAccountAcrossRestarts(t *testing.T) {
	f, app, endpoint := newTraffic(t), fanout.ID{1}, fanout.ID{2}
	f.create(t, app, endpoint)
	for i := range 9 * dayMinutes / 17 {
		coretest.Advance(f.core, 17*time.Minute)
		f.attempt(app, endpoint)
		if must.NoError(t, f.Save()); i%100 == 0 {
			f.restart(t)
		}
	}
	for _, length := range []time.Duration{time.Hour, 24 * time.Hour, week} {
		want := f.Period(f.account, length)
		for _, key := range []ReceiverKey{OfApp(f.account, app), OfEndpoint(f.account, endpoint)} {
			if got := f.ReceiverPeriod(key, length); got.Totals != want.Totals || !slices.Equal(got.Buckets, want.Buckets) || got.Totals.P99 == 0 {
				t.Errorf("%s: %+v, want %+v", length, got, want)
			}
		}
	}
	if n := len(f.receivers.byKey[OfApp(f.account, app)].earlier); n > 1200 {
		t.Errorf("a week takes %d bytes", n)
	}
	coretest.Advance(f.core, week)
	must.NoError(t, f.encodeReceivers(io.Discard))
	must.Equal(t, "receivers after an idle week", len(f.receivers.byKey), 0)
}

func TestReceiverCountsReplayedEntriesOnce(t *testing.T) {
	f := newTraffic(t)
	log := slices.Concat(f.send(1), f.send(2))
	must.NoError(t, f.Save())
	log = slices.Concat(log, f.send(1), f.send(3))
	f.Collector = reopen(f.Collector) // a crash
	f.Count(log)
	for destination, want := range map[uint64]int64{1: 2, 2: 1, 3: 1} {
		must.Equal(t, "accepted", f.week(destination).Totals.Accepted, want)
	}
}

func TestDeletedReceiversLeaveMemoryAndTheFile(t *testing.T) {
	app, endpoint := fanout.ID([]byte("the application's id")), fanout.ID([]byte("and the endpoint's 1"))
	deleteBoth := func(f *traffic) []state.Entry {
		return []state.Entry{f.delete(t, record.App.Key(app)), f.delete(t, record.EndpointApp.Key(endpoint))}
	}
	for name, remove := range map[string]func(*traffic){
		"deletion": func(f *traffic) {
			for _, e := range deleteBoth(f) {
				f.count(e)
			}
			must.Equal(t, "receivers before a save", len(f.receivers.byKey), 0)
		},
		"attempt after the deletion": func(f *traffic) {
			for _, e := range deleteBoth(f) {
				f.count(e)
			}
			f.attempt(app, endpoint)
		},
		"message that has raced with the deletion": func(f *traffic) {
			for _, e := range deleteBoth(f) {
				f.count(e)
			}
			f.countReceivers(&state.Entry{Index: f.index}, &event{Attempted: state.Attempted{Account: f.account, At: f.core.Now().UnixMilli()}, app: app})
		},
		"crash after the deletion": func(f *traffic) {
			deleteBoth(f)
			f.Collector = reopen(f.Collector)
		},
		"deletion of the account": func(f *traffic) {
			coretest.Commit(t, f.core, command.AppendDeleteAccount(nil, f.account, f.core.Now().UnixMilli()))
			f.count(state.Entry{Changed: f.account})
		},
	} {
		f := newTraffic(t)
		f.create(t, app, endpoint)
		f.attempt(app, endpoint)
		for _, want := range []bool{true, false} {
			must.NoError(t, f.Save())
			file := f.file(t, receiversFileName)
			got := []bool{bytes.Contains(file, app[:]), bytes.Contains(file, endpoint[:]), f.HasReceiver(OfApp(f.account, app)), f.HasReceiver(OfEndpoint(f.account, endpoint))}
			if slices.Contains(got, !want) {
				t.Errorf("%s: in the file and in memory: %v, want all %t", name, got, want)
			}
			if want {
				remove(f)
			}
		}
	}
}

func TestReplayedDeletionKeepsAnImportWithTheSameID(t *testing.T) {
	f, app, endpoint := newTraffic(t), fanout.ID{1}, fanout.ID{2}
	log := f.count(f.delete(t, record.EndpointApp.Key(endpoint)))
	f.create(t, app, endpoint)
	f.attempt(app, endpoint)
	f.restart(t)
	f.Count(log)
	must.Equal(t, "delivered", f.ReceiverPeriod(OfEndpoint(f.account, endpoint), week).Totals.Delivered, 1)
}

func TestFullTableDropsTheLeastRecentlyUsedAndSaysSo(t *testing.T) {
	f := newTraffic(t)
	f.receivers.maxBytes = 3*(receiverBytes+mapSlotBytes) + 200
	var lastOfDropped time.Time
	for _, destination := range []uint64{1, 2, 3, 1, 4} {
		coretest.Advance(f.core, 24*time.Hour)
		if f.send(destination); destination == 2 {
			lastOfDropped = f.core.Now()
		}
	}
	for range 2 {
		if p := f.week(1); p.Totals.Accepted != 2 || !p.CountedSince.Equal(coretest.Start) {
			t.Errorf("a receiver that was used again has %d since %s", p.Totals.Accepted, p.CountedSince)
		}
		if p := f.week(2); p.Totals.Accepted != 0 || !p.CountedSince.After(lastOfDropped) || len(p.Buckets) != 3*4+1 {
			t.Errorf("the dropped receiver has %d in %d buckets since %s", p.Totals.Accepted, len(p.Buckets), p.CountedSince)
		}
		f.restart(t)
	}
	f.send(2)
	if p := f.week(2); p.Totals.Accepted != 1 || !p.CountedSince.After(lastOfDropped) {
		t.Errorf("the dropped receiver returns with %d since %s", p.Totals.Accepted, p.CountedSince)
	}
}

func TestReceiverHasNoBucketsForTimeThatWasNotCounted(t *testing.T) {
	for name, lose := range map[string]func(*traffic){
		"snapshot": func(f *traffic) { f.MarkGap() },
		// That release writes the same file without the mark, and leaves a file of receivers as it is.
		"release 0.10.0": func(f *traffic) {
			old, isMarked := bytes.CutSuffix(f.file(t, fileName), codec.Append(nil, &savedSeries{account: receiversMark}, seriesFields))
			must.Equal(t, "the version, and whether the mark is the last series", []any{old[0], isMarked}, []any{byte(fileVersion), true})
			must.NoError(t, f.writeFile(fileName, func(w io.Writer) error { _, err := w.Write(appendChecksum(old)); return err }))
			f.Collector = reopen(f.Collector)
		},
	} {
		f := newTraffic(t)
		f.send(1)
		must.NoError(t, f.Save())
		coretest.Advance(f.core, 48*time.Hour)
		lose(f)
		began := f.core.Now()
		coretest.Advance(f.core, 6*time.Hour)
		f.restart(t)
		if p := f.week(1); !p.CountedSince.Equal(began) || len(p.Buckets) != 2 || p.Totals != (Counts{}) {
			t.Errorf("%s: %+v, want two empty buckets since %s", name, p, began)
		}
		must.Equal(t, "the account's week", f.Period(f.account, week).Totals.Accepted, 1)
	}
}

func TestCountingReceiversDoesNotAllocate(t *testing.T) {
	must.Equal(t, "receiverBytes", int(unsafe.Sizeof(receiver{})), receiverBytes)
	f := newTraffic(t)
	f.receivers.maxBytes = 100 * (receiverBytes + mapSlotBytes)
	entries := f.send(1)
	newReceivers := func() {
		for range 200 {
			entries[0].InMemory.Accept.Destination++
			f.Count(entries)
		}
	}
	for range 100 { // after many drops, the map and the tree grow a last time; the map's hash decides when
		newReceivers()
	}
	if n := testing.AllocsPerRun(20, newReceivers); n != 0 {
		t.Errorf("200 new receivers in a full table allocate %g times", n)
	}
}

func FuzzDecodeReceivers(fuzz *testing.F) {
	f := newTraffic(fuzz)
	for range 3 {
		coretest.Advance(f.core, time.Hour)
		f.send(1)
	}
	must.NoError(fuzz, f.Save())
	fuzz.Add(f.file(fuzz, receiversFileName))
	fuzz.Fuzz(func(t *testing.T, file []byte) {
		if f.decodeReceivers(file) == nil {
			f.send(1)
			f.week(1)
			must.NoError(t, f.encodeReceivers(io.Discard))
		}
	})
}

// A funcWriter calls a function for each write.
type funcWriter func()

func (w funcWriter) Write(b []byte) (int, error) {
	w()
	return len(b), nil
}

func TestSavingReceiversLetsTheApplierCount(t *testing.T) {
	f := newTraffic(t)
	f.receivers.maxBytes = 5000 * (receiverBytes + mapSlotBytes)
	for destination := range uint64(5000) {
		f.send(destination)
	}
	writes := 0
	must.NoError(t, f.encodeReceivers(funcWriter(func() {
		if !f.mu.TryLock() {
			t.Fatal("the lock is held during a write")
		}
		f.mu.Unlock()
		writes++
		f.send(uint64(5000 + writes))
	})))
	must.Equal(t, "there were several writes", writes > 2, true)
}

// fillWeek gives each of n receivers a week with an event in each step. An event has a number of
// deliveries, whose latencies are spread between 10 ms and 2.5 s. It saves every few hours.
func fillWeek(t testing.TB, f *traffic, n, deliveries int, step time.Duration) {
	random := rand.New(rand.NewPCG(1, 2))
	for passed := step; passed <= week+12*time.Hour; passed += step {
		coretest.Advance(f.core, step)
		ev := event{accepted: 1, Attempted: state.Attempted{Status: delivery.Delivered, Succeeded: true, At: f.core.Now().UnixMilli()}}
		for destination := range uint64(n) {
			r := f.receiverOf(OfDestination(f.account, destination), nil)
			for range deliveries {
				ev.Latency = (10*time.Millisecond + time.Duration(random.Int64N(1e7))) << random.IntN(8)
				f.countAt(r, 1, &ev)
			}
		}
		if step < time.Hour || passed%(2*time.Hour) == 0 {
			must.NoError(t, f.encodeReceivers(io.Discard))
		}
	}
}

func heapBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// The test uses a tenth of the memory and of the receivers. BenchmarkReceiverWeek has the full size.
func TestReceiversWithADeliveryAnHourFit(t *testing.T) {
	f := newTraffic(t)
	f.receivers.maxBytes = maxReceiversBytes / 10
	fillWeek(t, f, 2000, 1, time.Hour)
	must.Equal(t, "no receiver was dropped", f.receivers.since, coretest.Start.UnixMilli())
}

func TestReceiversStayWithinTheirMemory(t *testing.T) {
	f := newTraffic(t)
	before := heapBytes()
	for destination := range uint64(400_000) {
		f.send(destination)
	}
	if used := heapBytes() - before; used > 32<<20 || used < 24<<20 {
		t.Errorf("%d receivers use %d bytes", len(f.receivers.byKey), used)
	}
	runtime.KeepAlive(f)
}

// BenchmarkReceiverWeek reads one week among 20,000 with a delivery an hour, and saves them all.
func BenchmarkReceiverWeek(b *testing.B) {
	f := newTraffic(b)
	before := heapBytes()
	fillWeek(b, f, 20_000, 1, time.Hour)
	used := heapBytes() - before
	must.Equal(b, "no receiver was dropped", f.receivers.since, coretest.Start.UnixMilli())
	b.Run("read", func(b *testing.B) {
		for b.Loop() {
			f.week(7)
		}
		b.ReportMetric(float64(used)/(1<<20), "heap-MiB")
	})
	b.Run("save", func(b *testing.B) {
		for b.Loop() {
			must.NoError(b, f.encodeReceivers(io.Discard))
		}
	})
}

// BenchmarkBusyReceivers reports how many receivers with a delivery each second fit in memory.
func BenchmarkBusyReceivers(b *testing.B) {
	const n = 50
	for b.Loop() {
		f := newTraffic(b)
		fillWeek(b, f, n, 60, time.Minute)
		b.ReportMetric(float64(maxReceiversBytes/(f.receivers.usedBytes/n+mapSlotBytes)), "receivers")
	}
}

// BenchmarkCountReceivers counts messages at 600 a second, each for a random application with one
// endpoint. With 100,000 applications the table is full, and most messages drop two receivers.
func BenchmarkCountReceivers(b *testing.B) {
	for _, apps := range []int{1, 10_000, 100_000} {
		b.Run(strconv.Itoa(apps), func(b *testing.B) {
			f, random := newTraffic(b), rand.New(rand.NewPCG(1, 2))
			y := &state.InMemory{Account: f.account}
			entry, at := state.Entry{Index: 1, InMemory: y}, coretest.Start.UnixMicro()
			ev := event{accepted: 1, Attempted: state.Attempted{Account: f.account}, app: fanout.ID{19: 1}}
			for b.Loop() {
				at += 1_000_000 / 600
				ev.At, y.Accept.Destination = at/1000, random.Uint64N(uint64(apps))
				binary.BigEndian.PutUint64(ev.app[:], y.Accept.Destination)
				f.countReceivers(&entry, &ev)
			}
		})
	}
}

func TestReceiversTakeTheirMemoryFromASmallBudgetOnly(t *testing.T) {
	for _, c := range []struct {
		budgetBytes, maxBytes int64
		borrows               bool
	}{{128 << 20, 4 << 20, true}, {1 << 30, 32 << 20, true}, {2 << 30, 32 << 20, false}, {0, 32 << 20, false}} {
		synctest.Test(t, func(t *testing.T) {
			f := newTraffic(t)
			f.Collector = New(f.core, f.fs, f.dir, c.budgetBytes)
			for destination := range uint64(100_000) {
				f.send(1 + destination)
			}
			if used := int64(f.receivers.totalBytes()); used > c.maxBytes || used < c.maxBytes*9/10 {
				t.Errorf("budget %d: the receivers use %d bytes, want nearly %d", c.budgetBytes, used, c.maxBytes)
			}
			f.outgrowBlockCache(t)
			before := f.fillBlockCache(t)
			must.NoError(t, f.borrowMemory())
			once := f.fillBlockCache(t)
			must.NoError(t, f.borrowMemory())
			twice := f.fillBlockCache(t)
			if once < before*3/4 != c.borrows || twice < once*3/4 {
				t.Errorf("budget %d: the cache has %d bytes, then %d, then %d", c.budgetBytes, before, once, twice)
			}
		})
	}
}

// outgrowBlockCache stores more records than the block cache holds.
func (f *traffic) outgrowBlockCache(t *testing.T) {
	for i := range 1500 {
		r := command.Records{Account: f.account}
		r.Put(record.App.Key(fanout.ID{byte(i), byte(i >> 8)}), make([]byte, 1000))
		coretest.Commit(t, f.core, command.AppendRecords(nil, &r))
	}
	must.NoError(t, f.core.Read((*state.State).Flush))
}

// fillBlockCache reads those records, and returns the size of the block cache. It first waits for
// the compactions, which remove blocks from the cache.
func (f *traffic) fillBlockCache(t *testing.T) (size int64) {
	synctest.Wait()
	must.NoError(t, f.core.Read(func(st *state.State) error {
		lower, upper := record.App.Range()
		err := st.Records().Scan(f.account, lower, upper, false, func(_, _ []byte) (bool, error) { return true, nil })
		size = st.Metrics().BlockCache.Size
		return err
	}))
	return size
}
