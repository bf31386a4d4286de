package destinations

import (
	"cmp"
	"encoding/binary"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// traffic describes the simulated lanes. By default there is one, which gets 150 deliveries a
// second. Its limit of 16 and its latency of 200 ms allow 80.
type traffic struct {
	options   scheduler.Options
	limits    scheduler.LaneLimits
	urlLimits scheduler.LaneLimits
	lanes     int
	urls      int
	perSecond int
	latency   time.Duration
	group     uint64
	cpuWait   time.Duration
	verdict   func(attempt, inFlight int) scheduler.Verdict // nil: all succeed
}

// A world runs traffic through a scheduler on a stepped clock, and scans it as the engine does.
type world struct {
	traffic
	core     *core.Core
	sched    *scheduler.Scheduler
	service  *Service
	log      strings.Builder
	flights  []flight // in the order of their ends
	elapsed  time.Duration
	owed     int // hundredths of a delivery
	added    uint64
	attempts int
	noticed  bool // a scan has found the first lane behind
}

type flight struct {
	scheduler.Dispatch
	end     scheduler.Time
	verdict scheduler.Verdict
}

var firstLane = scheduler.LaneKey{Account: 7, Destination: 1}

func newWorld(t testing.TB, tr traffic) *world {
	w := &world{traffic: tr, core: coretest.New(t)}
	w.options.LaneConcurrency = cmp.Or(tr.options.LaneConcurrency, 16)
	w.lanes, w.urls = cmp.Or(tr.lanes, 1), cmp.Or(tr.urls, 1)
	w.perSecond, w.latency = cmp.Or(tr.perSecond, 150), cmp.Or(tr.latency, 200*time.Millisecond)
	w.core.Logger = slog.New(slog.NewTextHandler(&w.log, nil))
	w.sched = scheduler.New(w.options)
	w.sched.SetLimits(firstLane, tr.limits, w.now())
	w.sched.SetURLLimits(firstLane.Account, 1, tr.urlLimits, w.now())
	w.service = New(w.core, coretest.Inspect(w.core, w.sched), noStats(w.core), 10)
	w.service.cpuWait = func() time.Duration { return w.cpuWait }
	return w
}

func (w *world) now() scheduler.Time { return schedbridge.Time(w.core.Now()) }

// add gives each lane n deliveries.
func (w *world) add(n int) {
	for range n {
		for l := range uint64(w.lanes) {
			w.added++
			it := scheduler.Item{Due: w.now(), Attempt: 1, URL: 1 + w.added%uint64(w.urls)}
			binary.BigEndian.PutUint64(it.ID[:], w.added)
			w.sched.Add(scheduler.LaneKey{Account: firstLane.Account, Destination: 1 + l}, it, w.added, w.now())
		}
	}
}

func (w *world) run(d time.Duration) {
	const step = 10 * time.Millisecond
	for range d / step {
		coretest.Advance(w.core, step)
		w.owed += w.perSecond
		w.add(w.owed / 100)
		w.owed %= 100
		w.sched.Wake(w.now())
		w.start()
		for len(w.flights) > 0 && w.flights[0].end <= w.now() {
			f := w.flights[0]
			w.flights = w.flights[1:]
			w.sched.Done(f.Lane, f.Item.ID, scheduler.Ended{Verdict: f.verdict, Took: w.latency}, w.now())
			w.sched.Recorded(f.Lane, f.Item.ID)
			w.start()
		}
		if w.elapsed += step; w.elapsed%MetricsInterval == 0 {
			w.service.UpdateMetrics()
			w.noticed = w.noticed || w.service.lastScan.Load().behind[firstLane] != nil
		}
	}
}

func (w *world) start() {
	for d, ok := w.sched.Next(w.now()); ok; d, ok = w.sched.Next(w.now()) {
		if claim := (scheduler.Claim{Group: w.group}); !w.sched.Admit(d.Item.ID, claim) {
			w.sched.Defer(d.Item.ID, claim, w.now())
			continue
		}
		f := flight{d, w.now() + scheduler.Time(w.latency.Milliseconds()), scheduler.Healthy}
		if w.attempts++; w.verdict != nil {
			f.verdict = w.verdict(w.attempts, len(w.flights))
		}
		w.flights = append(w.flights, f)
	}
}

// destination returns the first lane as users see it.
func (w *world) destination() Destination {
	v, _ := w.sched.Lane(firstLane, w.now())
	return w.service.destination(schedbridge.StateLane(firstLane), &v)
}

func (w *world) wantMetric(t *testing.T, line string) {
	t.Helper()
	var page strings.Builder
	if w.service.WriteMetrics(&page); !strings.Contains(page.String(), line+"\n") {
		t.Errorf("the metrics lack %s:\n%s", line, &page)
	}
}

// everyNth returns a receiver that gives every nth attempt the verdict.
func everyNth(n int, v scheduler.Verdict) func(int, int) scheduler.Verdict {
	return func(attempt, _ int) scheduler.Verdict {
		if attempt%n == 0 {
			return v
		}
		return scheduler.Healthy
	}
}

func TestSuggestedParallelismDrainsBacklog(t *testing.T) {
	for name, tr := range map[string]traffic{
		"default limit":    {},
		"own parallelism":  {limits: scheduler.LaneLimits{Parallelism: 10}},
		"two URLs":         {urls: 2},
		"many URLs":        {urls: 100},
		"application":      {group: 1},
		"sufficient rate":  {limits: scheduler.LaneLimits{Rate: 400}},
		"slow band":        {latency: 4 * time.Second, perSecond: 10},
		"1 % of 503":       {verdict: everyNth(100, scheduler.Overloaded)},
		"CPU is not short": {cpuWait: time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, tr)
			w.run(50 * time.Second)
			b := w.destination().Behind
			if b == nil {
				t.Fatalf("no notice: %+v", w.destination())
			}
			near := func(got, want float64) bool { return got > 0.9*want && got < 1.1*want }
			need := float64(w.perSecond) * w.latency.Seconds()
			if b.Limit != cmp.Or(tr.limits.Parallelism, 16) || b.Configured != (tr.limits.Parallelism != 0) || b.NeedsSlots ||
				!near(b.Arrivals, float64(w.perSecond)) || !near(b.Latency.Seconds(), w.latency.Seconds()) || float64(b.Parallelism) > 2*need {
				t.Errorf("%+v", b)
			}
			w.wantMetric(t, `harepost_destinations_behind{limit="`+b.LimitSource()+`"} 1`)

			w.sched.SetLimits(firstLane, scheduler.LaneLimits{Parallelism: b.Parallelism, Rate: tr.limits.Rate}, w.now())
			if b := w.destination().Behind; b != nil {
				t.Errorf("the notice outlives its limit: %+v", b)
			}
			w.noticed = false
			w.run(80 * time.Second)
			if d := w.destination(); w.noticed || d.OldestDueAge(w.core.Now()) > caughtUpLag {
				t.Errorf("with parallelism %d: noticed %t, %+v", b.Parallelism, w.noticed, d)
			}
			if n := strings.Count(w.log.String(), "falls behind"); n != 1 {
				t.Errorf("%d warnings, want 1:\n%s", n, &w.log)
			}
		})
	}
}

func TestBacklogWithAnotherCauseIsNotBehind(t *testing.T) {
	for name, tr := range map[string]traffic{
		"rate":                {limits: scheduler.LaneLimits{Rate: 76}},
		"insufficient rate":   {limits: scheduler.LaneLimits{Rate: 100}},
		"pause":               {limits: scheduler.LaneLimits{Paused: true}},
		"rate of the URL":     {urlLimits: scheduler.LaneLimits{Rate: 100}},
		"limit of the URL":    {urlLimits: scheduler.LaneLimits{Parallelism: 15}},
		"slots of the server": {options: scheduler.Options{Slots: 16}},
		"application's share": {options: scheduler.Options{Slots: 32}, group: 1},
		"slow band":           {options: scheduler.Options{Slots: 64}, latency: 4 * time.Second, perSecond: 10},
		"CPU":                 {cpuWait: 50 * time.Millisecond},
		"breaker":             {verdict: everyNth(1, scheduler.Faulty)},
		"rejections":          {verdict: everyNth(2, scheduler.Rejected)},
		"occasional 429":      {verdict: everyNth(200, scheduler.Throttled)},
		"receiver's limit": {verdict: func(_, inFlight int) scheduler.Verdict {
			if inFlight >= 15 {
				return scheduler.Overloaded
			}
			return scheduler.Healthy
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, tr)
			w.run(80 * time.Second)
			if d := w.destination(); w.noticed || d.OldestDueAge(w.core.Now()) < minLag {
				t.Errorf("noticed %t, want a backlog without a notice: %+v\n%s", w.noticed, d, &w.log)
			}
		})
	}
}

func TestBurstIsBehindOnlyIfItDrainsSlowly(t *testing.T) {
	for seconds, want := range map[int]bool{90: false, 600: true} {
		w := newWorld(t, traffic{options: scheduler.Options{LaneConcurrency: 4}, perSecond: 1})
		w.add(20 * seconds)
		if w.run(100 * time.Second); w.noticed != want {
			t.Errorf("a burst that takes %d s: noticed %t", seconds, w.noticed)
		}
	}
}

func TestDestinationThatIsBehindIsAConditionUntilItsLimitIsRaised(t *testing.T) {
	for kind, parallelism := range map[*condition.Kind]int{condition.DestinationBehind: 0, condition.DestinationLimited: 10} {
		w := newWorld(t, traffic{limits: scheduler.LaneLimits{Parallelism: parallelism}})
		board := condition.NewBoard(condition.Options{Now: w.core.Now, Term: func() uint64 { return 1 }, AccountName: func(uint64) string { return "" }})
		board.Register("destinations", condition.Accounts, func(s *condition.Survey) error {
			NewReporter(w.service, Sources{}).reportBehind(s, map[state.Lane]bool{})
			return nil
		})
		list := func() []condition.Condition {
			return board.List(condition.Scope{Account: firstLane.Account}).Conditions
		}
		w.run(50 * time.Second)
		b := w.destination().Behind
		if got := list(); len(got) != 1 || got[0].Kind != kind || got[0].Count < 1000 || !strings.HasSuffix(got[0].Command, " --parallelism "+strconv.Itoa(b.Parallelism)) {
			t.Errorf("%+v, want %s", got, kind.Name)
		}
		w.sched.SetLimits(firstLane, scheduler.LaneLimits{Parallelism: b.Parallelism}, w.now())
		if got := list(); len(got) != 0 {
			t.Errorf("%+v outlives its limit", got)
		}
	}
}

func TestNoticeEndsWhenDestinationCatchesUp(t *testing.T) {
	w := newWorld(t, traffic{})
	w.run(40 * time.Second)
	w.perSecond = 1
	if w.run(30 * time.Second); w.destination().Behind == nil {
		t.Error("the notice has ended before the backlog")
	}
	if w.run(9 * time.Second); w.destination().Behind != nil {
		t.Error("the notice outlives the backlog")
	}
	w.run(time.Second)
	w.wantMetric(t, `harepost_destinations_behind{limit="default"} 0`)
	if n := len(w.service.watches); n != 0 {
		t.Errorf("%d lanes are still watched", n)
	}
}

func TestNoticeNamesMaxInFlightIfThatBindsNext(t *testing.T) {
	for name, tr := range map[string]traffic{
		"slots":       {options: scheduler.Options{Slots: 30}},
		"application": {options: scheduler.Options{Slots: 60}, group: 1},
	} {
		w := newWorld(t, tr)
		w.run(40 * time.Second)
		if b := w.destination().Behind; b == nil || !b.NeedsSlots || !strings.Contains(w.log.String(), "also raise --max-in-flight") {
			t.Errorf("%s: %+v\n%s", name, b, &w.log)
		}
	}
}

func TestLogOfManyDestinationsIsBounded(t *testing.T) {
	w := newWorld(t, traffic{options: scheduler.Options{LaneConcurrency: 1}, lanes: 200, latency: time.Second, perSecond: 2})
	w.run(100 * time.Second)
	w.wantMetric(t, `harepost_destinations_behind{limit="default"} 200`)
	if n := strings.Count(w.log.String(), "destinations_behind=200"); n != 11 {
		t.Errorf("%d warnings, want ten and one more after a minute:\n%s", n, &w.log)
	}
}

func TestCommandQuotesNameForShell(t *testing.T) {
	for name, want := range map[lane.Name]string{
		{Kind: lane.Host, Text: "https://a.example:443"}: `https://a.example:443`,
		{Kind: lane.Host, Text: "https://[::1]:443"}:     `'https://[::1]:443'`,
		{Kind: lane.Flow, Text: "it's $HOME"}:            `'flow:it'\''s $HOME'`,
	} {
		b := Behind{Parallelism: 40, name: name}
		if got := b.Command(false); got != "harepost destinations set "+want+" --parallelism 40" {
			t.Error(got)
		}
	}
}
