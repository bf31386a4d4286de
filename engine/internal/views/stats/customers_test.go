package stats

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state"
)

func endpointID(n int) (id fanout.ID) {
	binary.BigEndian.PutUint64(id[:], uint64(n))
	return id
}

// attempt counts an attempt at the endpoint with the number n, which is not 0.
func attempt(c *Collector, a account.ID, n int, succeeded bool) {
	made := state.Attempted{Account: a, Status: delivery.Retrying, At: c.core.Now().UnixMilli(), Succeeded: succeeded, Endpoint: endpointID(n)}
	c.Count([]state.Entry{{Index: 1, Attempted: made}})
}

func TestFailedEndpointsSurviveARestartAndExpire(t *testing.T) {
	c := newCollector(t)
	attempt(c, 7, 1, false)
	coretest.Advance(c.core, time.Hour)
	attempt(c, 7, 1, false)
	attempt(c, 7, 1, true)
	attempt(c, 8, 2, false)
	c.Save()
	c = reopen(c)
	attempt(c, 8, 2, false) // replayed
	want := []Ranked{{Subject: Subject{7, endpointID(1)}, Count: 2}, {Subject: Subject{8, endpointID(2)}, Count: 1, FailuresInRow: 1}}
	for a, want := range map[account.ID][]Ranked{Server: want, 7: want[:1], 8: want[1:], 9: nil} {
		if got := c.FailedEndpoints(a); !slices.Equal(got.List, want) || !got.Exact {
			t.Errorf("account %d: %+v, want %+v", a, got, want)
		}
	}
	c.MarkCaughtUp()
	coretest.Advance(c.core, 25*time.Hour)
	attempt(c, 8, 3, true) // keeps the series
	if c.Save(); len(c.FailedEndpoints(Server).List) != 0 {
		t.Errorf("after a day: %+v", c.FailedEndpoints(Server))
	}
}

func TestFullRankingKeepsFrequentSubjectsAndAllSuspects(t *testing.T) {
	const endpoints, frequent = 5 * maxCounters, 1 << 30
	c := newCollector(t)
	for n := range endpoints {
		if attempt(c, 7, n+1, false); n >= endpoints/2 && n%64 == 0 { // it begins when the ranking is full
			attempt(c, 7, frequent, false)
		}
	}
	r := &c.series[7].customers.failures
	if len(r.counters) > maxCounters || len(r.index) != len(r.counters) {
		t.Errorf("%d counters, %d in the index", len(r.counters), len(r.index))
	}
	next := 2 * endpoints
	if n := testing.AllocsPerRun(2*maxCounters, func() { next++; r.add(Subject{8, endpointID(next)}, r.hour, nil) }); n != 0 {
		t.Errorf("a new subject allocates %g times", n)
	}
	top := c.FailedEndpoints(Server)
	if first := top.List[0]; top.Exact || first.ID != endpointID(frequent) || first.Count != endpoints/2/64 || len(top.List) != endpoints+1 {
		t.Errorf("exact: %t; %d endpoints, the first is %+v", top.Exact, len(top.List), first)
	}
}

func TestClearedMarkEndsWithTheNextFailure(t *testing.T) {
	c := newCollector(t)
	only := func() *Ranked { return &c.FailedEndpoints(7).List[0] }
	attempt(c, 7, 1, false)
	examined := only()
	if c.SetCleared(examined, true); !only().Cleared {
		t.Error("the suspect is not cleared")
	}
	attempt(c, 7, 1, false)
	if c.SetCleared(examined, true); only().Cleared {
		t.Error("the suspect is cleared although it has failed since it was examined")
	}
}

func TestFileOfVersionOneLoads(t *testing.T) {
	c := newCollector(t)
	hour := bucket{slot: hourOf(coretest.Start.UnixMilli()), accepted: 3, delivered: 3}
	file := binary.AppendVarint([]byte{1}, coretest.Start.UnixMilli())
	for _, a := range []uint64{7, 8} {
		file = wire.AppendBytes(hour.append(append(binary.BigEndian.AppendUint64(file, a), 1)), nil)
	}
	if err := c.decode(file); err != nil {
		t.Fatal(err)
	}
	wantDelivered(t, c, 7, 3)
	wantDelivered(t, c, 8, 3)
}

// BenchmarkFailedEndpoints ranks 100,000 endpoints that have all failed in every hour.
func BenchmarkFailedEndpoints(b *testing.B) {
	c := newCollector(b)
	for range Buckets {
		coretest.Advance(c.core, time.Hour)
		for n := range 100_000 {
			attempt(c, 7, n+1, false)
		}
	}
	for b.Loop() {
		c.FailedEndpoints(Server)
	}
	b.ReportMetric(float64(len(encoded(b, c))), "file-B")
}
