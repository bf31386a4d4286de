package scheduler

import (
	"math"
	"testing"
	"time"
)

// jobs returns a lane with long timeouts and a backlog.
func (w *sim) jobs(k LaneKey, r receiver, backlog int) *simLane {
	l := w.lane(k, r)
	l.hasJobs = true
	for range backlog {
		w.send(l, Fresh, 0)
	}
	return l
}

// secondsToAnHour succeeds after a time whose logarithm is uniform.
func secondsToAnHour(w *sim, _ *simLane) (Verdict, time.Duration, time.Duration) {
	return Healthy, time.Duration(math.Pow(3600, w.rnd.Float64()) * float64(time.Second)), 0
}

// Jobs soon use their lane's whole concurrency and keep it, whatever they take.
func TestSlowSuccessesAreNotThrottled(t *testing.T) {
	const limit = 40
	const job = 10 * time.Minute
	for name, r := range map[string]receiver{
		"20 s":               steady(20 * time.Second),
		"two hours":          steady(2 * time.Hour),
		"seconds to an hour": secondsToAnHour,
		"fast at first":      outage(0, seconds(0.1), steady(10*time.Millisecond), secondsToAnHour),
		"a tenth gets a 500": sometimes(0.1, refuses(Erred, 0), steady(job)),
		"a tenth gets a 503": sometimes(0.1, refuses(Overloaded, 0), steady(job)),
		"a tenth gets a 429": sometimes(0.1, refuses(Throttled, 0), steady(job)),
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(3) {
				w := newSim(t, seed, Options{LaneConcurrency: limit})
				l := w.jobs(home, r, 2*limit)
				w.attempts, w.onEnd = 1, func(*simLane, *simDelivery, Ended) { w.send(l, Fresh, 0) }
				w.run(20)
				const samples = 180
				used := 0
				for range samples {
					used += l.flights
					w.run(10)
				}
				if v, _ := w.s.Lane(home, w.clock()); used < samples*limit*95/100 || l.evicted > 0 {
					t.Errorf("seed %d: %d of %d slots are used on average, %d jobs evicted: %+v", seed, used/samples, limit, l.evicted, v)
				}
			}
		})
	}
}

// A receiver that refuses jobs beyond its workers keeps them busy, and is offered little more.
func TestJobsFollowReceiversWorkers(t *testing.T) {
	w := newSim(t, 1, Options{LaneConcurrency: 160})
	const job = 2 * time.Minute
	l := w.jobs(home, outage(0, seconds(4200), workers(8, varied(job)), varied(job)), 1000)
	w.run(600)
	done, refused := l.healthy, l.refused
	w.run(3600)
	done, refused = l.healthy-done, l.refused-refused
	t.Logf("%d jobs done in an hour, of about 240 possible; %d refused", done, refused)
	if done < 200 || refused > done/3 {
		t.Error("want at least 200, and a third as many refusals at most")
	}
	if w.run(480); l.flights < 150 {
		t.Errorf("%d jobs run some minutes after the receiver has got more workers", l.flights)
	}
}

func TestSlowJobsStartInOrder(t *testing.T) {
	w := newSim(t, 1, Options{LaneConcurrency: 4})
	w.jobs(home, steady(5*time.Minute), 20)
	var last ID
	w.onStart = func(l *simLane, d *simDelivery) {
		if d.id.compare(last) < 0 || l.flights > 4 {
			t.Errorf("job %x starts after %x, with %d in flight", d.id, last, l.flights)
		}
		last = d.id
	}
	if w.run(1600); len(w.live) > 0 {
		t.Errorf("%d jobs are left", len(w.live))
	}
}

// A probe that is still running ends an outage, unless the outage consists of such attempts.
func TestRunningJobClosesBreaker(t *testing.T) {
	timesOut := func(*sim, *simLane) (Verdict, time.Duration, time.Duration) { return Overloaded, time.Minute, 0 }
	for name, down := range map[string]receiver{"503": refuses(Overloaded, 0), "no connection": unreachable, "timeouts": timesOut} {
		w := newSim(t, 1, Options{LaneConcurrency: 40})
		l := w.jobs(home, outage(0, seconds(300), down, steady(time.Hour)), 100)
		if w.run(299); !l.isOpen {
			t.Errorf("%s: the breaker is closed during the outage", name)
		}
		if w.run(70); name != "timeouts" && (l.isOpen || l.flights != 40) {
			t.Errorf("%s: %d jobs run 70 s after the outage, breaker open: %t", name, l.flights, l.isOpen)
		}
	}
}

// A slow job holds an ordinary slot for at most 30 s, or 60 s if its stream begins late. Fast URLs of many accounts
// turn slow together, and would fill every slot for two hours.
func TestLongAttemptsDoNotTakeTheSlotsOfShortOnes(t *testing.T) {
	const turn, end = 10, 200
	w := newSim(t, 1, Options{Slots: 200, LaneConcurrency: 20, InitialConcurrency: 20})
	var slow []*simLane
	for account := range uint64(40) {
		l := w.jobs(LaneKey{account, 1}, outage(seconds(turn), seconds(end), steady(2*time.Hour), steady(time.Millisecond)), 1)
		w.in(seconds(turn), func() {
			for range 50 {
				w.send(l, Fresh, 0)
			}
		})
		slow = append(slow, l)
	}
	w.run(turn + 100)
	evicted := func() (n int) {
		for _, l := range slow {
			n += l.evicted
		}
		return n
	}
	if st := w.s.Stats(); st.Long < 190 || evicted() == 0 {
		t.Fatalf("the long slots are not exhausted: %d evicted, %+v", evicted(), st)
	}
	short := map[string]*simLane{
		"fast, with a long timeout":  w.jobs(LaneKey{100, 1}, steady(time.Millisecond), 0),
		"of an account with jobs":    w.jobs(LaneKey{0, 2}, steady(time.Millisecond), 0),
		"slow, with a short timeout": w.lane(LaneKey{101, 1}, steady(5*time.Second)),
	}
	w.run(300)
	before := evicted()
	for _, l := range short {
		w.arrivals(l, 0.2, true, seconds(1000))
	}
	w.run(100)
	for name, l := range short {
		if l.starts < 19 || quantileOf(l.waits, 1) > 100*time.Millisecond {
			t.Errorf("%s: %d starts, and a wait of %v", name, l.starts, quantileOf(l.waits, 1))
		}
	}
	if st := w.s.Stats(); st.InFlight-st.Long > 3 || evicted() > before {
		t.Errorf("%d ordinary slots are held, and evictions went from %d to %d", st.InFlight-st.Long, before, evicted())
	}
	if err := invariants(w.s); err != nil {
		t.Error(err)
	}
}

func TestLongTimeoutsDoNotSlowFastURL(t *testing.T) {
	done := func(hasJobs bool) int {
		w := newSim(t, 1, Options{Slots: 64, LongSlots: 1})
		l := w.jobs(home, steady(20*time.Millisecond), 2000)
		l.hasJobs = hasJobs
		w.run(0.5)
		return l.healthy
	}
	if with, without := done(true), done(false); with != without || with < 1000 {
		t.Errorf("%d successes with long timeouts, %d without", with, without)
	}
}

// A backlog of jobs waits for long slots instead of being evicted, also if each has its own URL or
// flow. It leaves the host's fast URL alone, and long slots to another account.
func TestBacklogOfJobsIsNotEvicted(t *testing.T) {
	for name, place := range map[string]func(n uint64) (destination, url uint64){
		"one URL on each host": func(n uint64) (uint64, uint64) { return n % 20, 1000 + n%20 },
		"a URL for each job":   func(n uint64) (uint64, uint64) { return n % 4, 1000 + n },
		"a flow for each job":  func(n uint64) (uint64, uint64) { return n, 1000 },
	} {
		w := newSim(t, 1, Options{Slots: 200, LaneConcurrency: 20})
		route := func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
			if l.current.item.URL == 1 {
				return Healthy, time.Millisecond, 0
			}
			return Healthy, time.Hour, 0
		}
		host := w.jobs(LaneKey{1, 0}, route, 0)
		fast := func() {
			host.url = 1
			w.send(host, Fresh, 0)
		}
		fast()
		w.every(func() int64 { return seconds(10) }, fast)
		for n := range uint64(600) {
			destination, url := place(n)
			l := w.lanes[LaneKey{1, destination}]
			if l == nil {
				l = w.jobs(LaneKey{1, destination}, route, 0)
			}
			l.url = url
			w.send(l, Fresh, 0)
		}
		w.run(300)
		other := w.jobs(LaneKey{2, 0}, steady(time.Hour), 15)
		w.run(101)
		evicted := 0
		for _, l := range w.sorted {
			evicted += l.evicted
		}
		if st := w.s.Stats(); evicted > 0 || st.Long < 150 || host.healthy != 41 || other.flights != 15 {
			t.Errorf("%s: %d evicted, %d fast successes, %d jobs of the other account, %+v", name, evicted, host.healthy, other.flights, st)
		}
	}
}

// A payload that its receiver does not read leaves the memory to short attempts.
func TestLongAttemptsHoldAQuarterOfThePayloadBytes(t *testing.T) {
	s := New(Options{PayloadBytes: 1000})
	for n := range 5 {
		s.Add(LaneKey{uint64(n), 1}, due(n, clock), 0, clock)
		d, _ := s.Next(clock)
		s.ExpectLong(d.Item.ID, clock)
		if !s.Admit(d.Item.ID, Claim{Payload: d.Item.ID, Bytes: 100}) {
			t.Fatalf("claim %d is refused", n)
		}
	}
	s.Wake(clock + longAfter)
	if evicted := s.Evicted(); len(evicted) != 2 || s.Stats().Long != 3 {
		t.Errorf("%d attempts are evicted and %d kept, want 2 and 3", len(evicted), s.Stats().Long)
	}
}

func TestLatenciesOfHoursAreShown(t *testing.T) {
	var h latencies
	if h.add(2 * time.Hour); h.quantile(0.5) < 2*time.Hour || h.quantile(0.5) > 3*time.Hour {
		t.Errorf("two hours are counted as %v", h.quantile(0.5))
	}
}
