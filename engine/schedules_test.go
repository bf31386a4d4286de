package engine

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/operations/schedules"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/marker"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// A runEgress responds to every attempt without a connection.
type runEgress struct {
	Egress
	failing atomic.Bool
}

func (n *runEgress) Do(_ *transport.Request, res *transport.Result) {
	*res = transport.Result{Started: time.Now(), Connected: true, Status: http.StatusOK, Outcome: transport.Delivered}
	if n.failing.Load() {
		res.Status, res.Outcome, res.Code = http.StatusInternalServerError, transport.Failed, transport.CodeHTTPStatus
	}
}

// A planner is an engine with an account and a clock that the test sets. It must run in a bubble.
type planner struct {
	t      *testing.T
	e      *Engine
	a      AccountID
	opts   Options
	clock  wallClock
	egress runEgress
}

const stampLayout = "2006-01-02 15:04Z07:00"

func stamp(text string) time.Time {
	at, err := time.Parse(stampLayout, text)
	if err != nil {
		panic(err)
	}
	return at
}

// withPlanner runs test with an engine that starts at a time, and takes steps of its clock for time
// that has passed.
func withPlanner(t *testing.T, start string, change func(*Options), test func(*testing.T, *planner)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &planner{t: t, opts: testOptions(t, vfs.NewCrashableMem())}
		p.clock.set(time.Until(stamp(start)))
		p.egress.Egress, p.opts.Transport, p.opts.Now = p.opts.Transport, &p.egress, p.clock.now
		p.opts.RetainFinished = 10 * oneYear
		if trustSteps(&p.opts); change != nil {
			change(&p.opts)
		}
		p.e = openEngine(t, p.opts)
		if m, ok := p.opts.Replica.(*member); ok {
			m.lead(t)
		}
		p.a = newAccount(t, p.e)
		test(t, p)
	})
}

// settleRuns lets the engine notice its clock, and repeat what it has postponed.
func settleRuns() { synctest.Sleep(1100 * time.Millisecond) }

func (p *planner) stepTo(at string) {
	p.clock.set(time.Until(stamp(at)))
	settleRuns()
}

func (p *planner) reopen() {
	p.t.Helper()
	must.NoError(p.t, p.e.Close())
	p.e = openEngine(p.t, p.opts)
	settleRuns()
}

func (p *planner) store(id string, s *Send, delay time.Duration, change func(*ScheduleSettings)) {
	p.t.Helper()
	send, err := p.e.ScheduledSend(p.t.Context(), p.a, s, delay)
	must.NoError(p.t, err)
	_, _, err = p.e.Schedules().Update(p.t.Context(), p.a, id, true, func(s *ScheduleSettings) error { s.Send = send; change(s); return nil })
	must.NoError(p.t, err)
}

func (p *planner) send() *Send { return sendTo(targetOf(p.t, "http://127.0.0.1:9/job"), "x") }

func (p *planner) put(id, cron string) {
	p.t.Helper()
	p.store(id, p.send(), 0, func(s *ScheduleSettings) { s.Cron = cron })
}

// putGroup stores a URL group, and a schedule with its name that sends to it at nine.
func (p *planner) putGroup(name string, endpoints int, body string) {
	p.t.Helper()
	s := p.send()
	_, _, err := p.e.URLGroups().Update(p.t.Context(), p.a, name, true, func(g *record.URLGroup, _ time.Time) error {
		g.Name, g.Endpoints = name, slices.Grow(g.Endpoints, endpoints)[:endpoints]
		for i := range g.Endpoints {
			g.Endpoints[i].Name, g.Endpoints[i].Target = fmt.Sprint(i), s.Target
		}
		return nil
	})
	must.NoError(p.t, err)
	s.Target, s.Body, s.QStash.Enabled, s.QStash.Group = Target{}, []byte(body), true, name
	p.store(name, s, 0, func(s *ScheduleSettings) { s.Cron = "0 9 * * *" })
}

func (p *planner) get(id string) Schedule {
	p.t.Helper()
	s, err := p.e.Schedules().Get(p.t.Context(), p.a, id, ScheduleReadOptions{Body: true, AllRuns: true})
	must.NoError(p.t, err)
	return s
}

func (p *planner) pause(id string, paused bool) {
	p.t.Helper()
	succeeds(p.t)(p.e.Schedules().SetPaused(p.t.Context(), p.a, id, paused))
}

// runs returns the deliveries of a schedule, oldest first.
func (p *planner) runs(id string) []Delivery {
	p.t.Helper()
	page, err := p.e.Deliveries().List(p.a, Filter{ScheduleID: id}, DeliveryID{}, 100)
	must.NoError(p.t, err)
	slices.Reverse(page.Deliveries)
	return page.Deliveries
}

// expect checks the planned times of a schedule's deliveries, in its zone, and its counts.
func (p *planner) expect(id, times string, skipped, missed int) {
	p.t.Helper()
	s := p.get(id)
	var got []string
	for _, d := range p.runs(id) {
		got = append(got, d.PlannedAt.In(s.Location).Format("02 15:04"))
	}
	if strings.Join(got, ", ") != times || s.Made != len(got) || s.Skipped != skipped || s.Missed != missed {
		p.t.Errorf("%s has run at %q, and counts %d made, %d skipped and %d missed; want %q, %d skipped and %d missed",
			id, strings.Join(got, ", "), s.Made, s.Skipped, s.Missed, times, skipped, missed)
	}
}

func (p *planner) metric(name string) (value float64) {
	p.t.Helper()
	var page strings.Builder
	p.e.WriteMetrics(&page)
	_, rest, _ := strings.Cut(page.String(), "\n"+name+" ")
	_, err := fmt.Sscan(rest, &value)
	must.NoError(p.t, err)
	return value
}

func TestScheduleRunsOnceWhenTheClocksChange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		zone, start string            // the test covers three hours
		want        map[string]string // by expression
	}{
		{"America/New_York", "2027-03-14 01:00-05:00", map[string]string{"30 2 * * *": "14 03:00", "30 * * * *": "14 01:30, 14 03:30, 14 04:30"}},
		{"America/New_York", "2027-11-07 00:45-04:00", map[string]string{"30 1 * * *": "07 01:30", "30 * * * *": "07 01:30, 07 01:30, 07 02:30"}},
		{"America/Santiago", "2027-09-04 23:00-04:00", map[string]string{"@daily": "05 01:00"}},
		{"America/Santiago", "2027-04-03 22:45-03:00", map[string]string{"30 23 * * *": "03 23:30", "@daily": "04 00:00"}},
		{"Australia/Lord_Howe", "2027-10-03 01:00+10:30", map[string]string{"15 2 * * *": "03 02:30", "0 4 * * *": "03 04:00"}},
		{"Australia/Lord_Howe", "2027-04-04 01:00+11:00", map[string]string{"45 1 * * *": "04 01:45", "45 * * * *": "04 01:45, 04 01:45, 04 02:45"}},
	} {
		withPlanner(t, c.start, nil, func(t *testing.T, p *planner) {
			for cron := range c.want {
				p.put(cron, "CRON_TZ="+c.zone+" "+cron)
			}
			for quarter := range time.Duration(12) {
				p.stepTo(stamp(c.start).Add((quarter + 1) * 15 * time.Minute).Format(stampLayout))
			}
			for cron, want := range c.want {
				p.expect(cron, want, 0, 0)
			}
		})
	}
}

func TestScheduleRunsAtItsTimeAndNotBefore(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 08:59Z", nil, func(t *testing.T, p *planner) {
		p.put("prompt", "0 9 * * *")
		p.store("delayed", p.send(), time.Hour, func(s *ScheduleSettings) { s.Cron = "0 9 * * *" })
		due := stamp("2027-01-01 09:00Z")
		synctest.Sleep(due.Sub(p.clock.now()) - time.Millisecond)
		p.expect("prompt", "", 0, 0)
		synctest.Sleep(time.Millisecond)
		p.expect("prompt", "01 09:00", 0, 0)
		settleRuns()
		must.Equal(t, "status of the last run", p.get("prompt").Recent[0].Status, StatusDelivered)
		must.Equal(t, "first attempt after a delay", p.runs("delayed")[0].NextAttemptAt, due.Add(time.Hour))
		must.Equal(t, "next times", p.get("prompt").Upcoming[:2], []time.Time{due.Add(oneDay), due.Add(2 * oneDay)})
		must.Equal(t, "active schedules", p.metric("harepost_schedules_active"), 2)
	})
}

// A planned time without a run is counted.
func TestAfterDowntimeTheLatestRunIsMadeAndTheOthersAreCounted(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 09:00Z", nil, func(t *testing.T, p *planner) {
		p.put("minutely", "* * * * *")
		p.put("daily", "30 9 * * *")
		must.NoError(t, p.e.Close())
		p.stepTo("2028-01-01 09:00Z")
		p.reopen()
		p.expect("minutely", "01 09:00", 0, 365*24*60-1)
		p.expect("daily", "31 09:30", 0, 364)
		must.Equal(t, "missed runs", p.get("daily").Recent[1], schedules.Run{
			PlannedAt: stamp("2027-01-01 09:30Z"), Outcome: record.RunMissed, Count: 364, Reason: "a later time came before the run could be made, as after downtime",
		})
		must.Equal(t, "when they were counted", p.get("daily").MissedAt.Year(), 2028)
		must.Equal(t, "their metric", p.metric(`harepost_schedule_runs_total{outcome="missed"}`), 365*24*60-1+364)
		p.reopen()
		p.expect("daily", "31 09:30", 0, 364)
	})
}

func TestTimesOfAPauseAreNotMadeUp(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 09:00Z", nil, func(t *testing.T, p *planner) {
		p.put("s", "@hourly")
		p.pause("s", true)
		p.stepTo("2027-01-01 12:30Z")
		p.reopen()
		succeeds(t)(p.e.Schedules().RunNow(t.Context(), p.a, "s"))
		p.pause("s", false)
		settleRuns()
		p.expect("s", "01 12:30", 0, 0)
		p.stepTo("2027-01-01 13:00Z")
		p.expect("s", "01 12:30, 01 13:00", 0, 0)
		if recent := p.get("s").Recent; recent[0].Manual || !recent[1].Manual {
			t.Errorf("the recent runs are %+v", recent)
		}
	})
}

func TestRunIsSkippedWhileTheLastIsPending(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 09:00Z", nil, func(t *testing.T, p *planner) {
		s := p.send()
		s.Policy.BaseDelay, s.Policy.MaxDelay = time.Hour, time.Hour
		p.store("skips", s, 0, func(s *ScheduleSettings) { s.Cron, s.SkipIfPending = "* * * * *", true })
		p.store("overlaps", s, 0, func(s *ScheduleSettings) { s.Cron = "1-3 * * * *" })
		p.egress.failing.Store(true)
		for minute := 1; minute <= 15; minute++ { // more than the list of runs holds
			p.stepTo(fmt.Sprintf("2027-01-01 09:%02dZ", minute))
		}
		p.expect("skips", "01 09:01", 14, 0)
		p.expect("overlaps", "01 09:01, 01 09:02, 01 09:03", 0, 0)
		recent := p.get("skips").Recent
		if len(recent) != 2 || recent[0].Count != 14 || recent[1].Status != StatusRetrying {
			t.Fatalf("the recent runs are %+v", recent)
		}
		succeeds(t)(p.e.Cancel(t.Context(), p.a, recent[1].Delivery))
		p.stepTo("2027-01-01 09:16Z")
		p.expect("skips", "01 09:01, 01 09:16", 14, 0)
	})
}

func TestRunIsSkippedWhileAnyIsPendingBesideManualOnes(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 09:00Z", nil, func(t *testing.T, p *planner) {
		s := p.send()
		s.Policy.BaseDelay, s.Policy.MaxDelay = time.Hour, time.Hour
		p.store("job", s, 0, func(s *ScheduleSettings) { s.Cron, s.SkipIfPending = "* * * * *", true })
		minute := 0
		planned := func(fails bool, want string) DeliveryID {
			t.Helper()
			p.egress.failing.Store(fails)
			minute++
			p.stepTo(fmt.Sprintf("2027-01-01 09:%02dZ", minute))
			last := p.get("job").Recent[0]
			must.Equal(t, fmt.Sprint("the run of minute ", minute), last.Outcome, want)
			return last.Delivery
		}
		manual := func(fails bool) DeliveryID {
			p.egress.failing.Store(fails)
			id, err := p.e.Schedules().RunNow(t.Context(), p.a, "job")
			must.NoError(t, err)
			synctest.Sleep(100 * time.Millisecond)
			return id
		}
		for _, start := range []func() DeliveryID{
			func() DeliveryID { return planned(true, record.RunMade) },
			func() DeliveryID { return manual(true) },
		} {
			pending := start()
			planned(false, record.RunSkipped)
			for _, runs := range []int{1, 12} { // more than the list of runs holds
				for range runs {
					manual(false)
				}
				planned(false, record.RunSkipped)
			}
			p.reopen()
			planned(false, record.RunSkipped)
			succeeds(t)(p.e.Cancel(t.Context(), p.a, pending))
			planned(false, record.RunMade)
			must.Equal(t, "listed runs", len(p.get("job").Recent), 10)
		}
	})
}

// A planned time creates exactly one delivery.
func TestRunHappensOnceThroughAPowerCutAtAnyWrite(t *testing.T) {
	t.Parallel()
	var (
		mem   = vfs.NewCrashableMem()
		mu    sync.Mutex
		armed bool
		cuts  []vfs.FS
	)
	cut := func() {
		mu.Lock()
		defer mu.Unlock()
		if armed {
			cuts = append(cuts, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * (len(cuts) % 3), RNG: rand.New(rand.NewPCG(1, 2))}))
		}
	}
	arm := func(on bool) {
		mu.Lock()
		defer mu.Unlock()
		armed = on
	}
	watch := func(o *Options) {
		o.FS = errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && strings.Contains(op.Path, walDir) {
				cut()
			}
			return nil
		}))
	}
	withPlanner(t, "2027-01-01 08:59Z", watch, func(t *testing.T, p *planner) {
		ids := []string{"a", "b", "c"}
		for _, id := range ids {
			p.put(id, "0 9 * * *")
		}
		p.putGroup("group", 4, "x")
		arm(true)
		p.stepTo("2027-01-01 09:00Z")
		cut()
		if arm(false); len(cuts) < 3 {
			t.Fatalf("only %d cuts", len(cuts))
		}
		for _, p.opts.FS = range cuts {
			p.reopen()
			for _, id := range ids {
				p.expect(id, "01 09:00", 0, 0)
			}
			must.Equal(t, "deliveries to the group", len(p.runs("group")), 4)
			dumpState(t, p.e)
		}
	})
}

// setHold stops or resumes the commits of a member.
func (m *member) setHold(hold bool) {
	m.shared.mu.Lock()
	defer m.shared.mu.Unlock()
	m.hold = hold
	m.shared.more.Broadcast()
}

func TestRunHappensOnceIfItsLeaderNeverLearnsTheResult(t *testing.T) {
	t.Parallel()
	for _, committed := range []bool{false, true} {
		var n1, n2 *member
		join := func(o *Options) {
			l := newSharedLog(1)
			n1, n2 = l.member(), l.member()
			o.Replica = n1
		}
		withPlanner(t, "2027-01-01 08:59Z", join, func(t *testing.T, p *planner) {
			o := p.opts
			o.FS, o.Replica = vfs.NewMem(), n2
			first, second := p.e, openEngine(t, o)
			p.put("s", "@hourly")
			before := n1.last()
			n1.deliverUpTo(before)
			n1.setHold(!committed)
			p.stepTo("2027-01-01 09:00Z")
			must.Equal(t, "the run is in the log", n1.last() > before, committed)
			n1.follow(t)
			n1.shared.mu.Lock()
			unknown := n1.cookies[before+1]
			clear(n1.cookies)
			n1.shared.mu.Unlock()
			n1.machine.Lost(unknown)

			n2.lead(t)
			p.e = second
			settleRuns()
			p.expect("s", "01 09:00", 0, 0)
			n2.follow(t)
			n1.setHold(false)
			n1.deliverUpTo(all)
			n1.lead(t)
			p.e = first
			settleRuns()
			p.expect("s", "01 09:00", 0, 0)
			p.stepTo("2027-01-01 10:00Z")
			p.expect("s", "01 09:00, 01 10:00", 0, 0)
		})
	}
}

func TestInterruptedRunOfAURLGroupReachesEachEndpointOnce(t *testing.T) {
	t.Parallel()
	var m *member
	withPlanner(t, "2027-01-01 08:59Z", func(o *Options) { m = newSharedLog(1).member(); o.Replica = m }, func(t *testing.T, p *planner) {
		p.putGroup("g", 4, strings.Repeat("x", maxHeldBytes/2))
		before := m.last()
		m.deliverUpTo(before)
		p.stepTo("2027-01-01 09:00Z") // the runner waits for the first part
		m.setHold(true)
		m.deliverUpTo(all)
		synctest.Wait()
		if n := len(p.runs("g")); n == 0 || n == 4 {
			t.Fatalf("%d deliveries before the change of term, want a part", n)
		}
		m.follow(t)
		m.setHold(false)
		m.lead(t)
		settleRuns()
		var endpoints []string
		for _, d := range p.runs("g") {
			endpoints = append(endpoints, d.QStash.Endpoint)
		}
		must.Equal(t, "endpoints", endpoints, []string{"0", "1", "2", "3"})

		must.NoError(t, p.e.URLGroups().Delete(t.Context(), p.a, "g"))
		p.stepTo("2027-01-02 09:00Z")
		if s := p.get("g"); s.Made != 1 || s.Missed != 1 || !strings.Contains(s.Recent[0].Reason, "URL group") {
			t.Errorf("without its group, the runs are %+v", s.Recent)
		}
	})
}

// Either the change or the run waits for the log when the other arrives.
func TestNoRunFollowsAnAcknowledgedChange(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*planner){
		"pause":    func(p *planner) { p.pause("s", true) },
		"deletion": func(p *planner) { succeeds(p.t)(p.e.Schedules().Delete(p.t.Context(), p.a, "s")) },
		"new time": func(p *planner) {
			succeeds(p.t)(p.e.Schedules().Update(p.t.Context(), p.a, "s", false, func(s *ScheduleSettings) error { s.Cron = "@yearly"; return nil }))
		},
	} {
		for runs := range 2 {
			var m *member
			withPlanner(t, "2027-01-01 08:59Z", func(o *Options) { m = newSharedLog(1).member(); o.Replica = m }, func(t *testing.T, p *planner) {
				p.put("s", "@hourly")
				m.setHold(true)
				if runs == 1 {
					p.stepTo("2027-01-01 09:00Z")
				}
				atAcknowledgment := make(chan int, 1)
				go func() {
					change(p)
					atAcknowledgment <- len(p.runs("s"))
				}()
				synctest.Wait()
				p.stepTo("2027-01-01 09:00Z")
				m.setHold(false)
				early := <-atAcknowledgment
				p.stepTo("2027-01-01 10:00Z")
				if late := len(p.runs("s")); early != runs || late != runs {
					t.Errorf("%s: %d runs at its acknowledgment and %d later, want %d", name, early, late, runs)
				}
			})
		}
	}
}

// The schedule's lock is released when the proposer continues, and the next holder reads Pebble.
func TestRunDoesNotFinishBeforeItsScheduleIsWritten(t *testing.T) {
	accept, changes := command.AppendAccept(nil, &command.Accept{}), command.Records{Account: 2}
	changes.Put([]byte("c"), []byte("v"))
	for early, cmd := range map[bool][]byte{true: accept, false: command.AppendAttached(nil, accept, []command.Records{changes})} {
		must.Equal(t, "finishes early", finishesEarly(&state.Entry{Command: cmd, InMemory: &state.InMemory{}}), early)
		must.Equal(t, "is an accept", command.IsAccept(cmd), true)
	}
}

func TestRunsOfASuspendedAccountWait(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 09:00Z", nil, func(t *testing.T, p *planner) {
		p.put("s", "@hourly")
		succeeds(t)(p.e.Accounts().Change(t.Context(), p.a, AccountChange{Suspended: new(true)}))
		p.stepTo("2027-01-01 12:30Z")
		p.expect("s", "", 0, 0)
		must.Equal(t, "waiting for", p.get("s").WaitingFor, "suspension")
		must.Equal(t, "lag", p.metric("harepost_schedule_lag_seconds"), 0)
		if _, err := p.e.Schedules().RunNow(t.Context(), p.a, "s"); !errors.Is(err, ErrSuspended) {
			t.Errorf("run now: %v", err)
		}
		succeeds(t)(p.e.Accounts().Change(t.Context(), p.a, AccountChange{Suspended: new(false)}))
		settleRuns()
		p.expect("s", "01 12:00", 0, 2)

		must.NoError(t, p.e.Accounts().Delete(t.Context(), p.a))
		must.Equal(t, "schedules after the account's deletion", p.metric("harepost_schedules_active"), 0)
	})
}

func TestRunsWaitOnAFullDisk(t *testing.T) {
	t.Parallel()
	d := &disk{FS: vfs.NewMem(), total: 1 << 30}
	d.free.Store(1 << 29)
	withPlanner(t, "2027-01-01 09:00Z", func(o *Options) { o.FS = d }, func(t *testing.T, p *planner) {
		for _, id := range []string{"kept", "respelled", "paused", "deleted"} {
			p.put(id, "0 */1 * * *")
		}
		d.free.Store(0)
		settleRuns()
		p.stepTo("2027-01-01 11:30Z")
		must.Equal(t, "waiting for", p.get("kept").WaitingFor, "storage")
		if lag := p.metric("harepost_schedule_lag_seconds"); lag < 90*60 {
			t.Errorf("the lag is %v s", lag)
		}
		p.pause("paused", true)
		must.NoError(t, p.e.Schedules().Delete(t.Context(), p.a, "deleted"))
		succeeds(t)(p.e.Schedules().Update(t.Context(), p.a, "respelled", false, func(s *ScheduleSettings) error { s.Cron = "@hourly"; return nil }))
		d.free.Store(1 << 29)
		settleRuns()
		settleRuns()
		p.expect("kept", "01 11:00", 0, 1)
		p.expect("respelled", "01 11:00", 0, 1)
		p.expect("paused", "", 0, 2)
		must.Equal(t, "lag afterwards", p.metric("harepost_schedule_lag_seconds"), 0)
	})
}

func TestRunsCountAgainstTheRateLimit(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 08:59Z", func(o *Options) { o.RatePerMinute = 1 }, func(t *testing.T, p *planner) {
		p.put("a", "0 9 * * *")
		p.put("b", "0 9 * * *")
		p.stepTo("2027-01-01 09:00Z")
		p.expect("a", "01 09:00", 0, 0)
		must.Equal(t, "waiting for", p.get("b").WaitingFor, "turn")
		p.stepTo("2027-01-01 09:02Z")
		p.expect("b", "01 09:00", 0, 0)
	})
}

func TestRunWithoutItsDomainBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 09:00Z", func(o *Options) { o.DevLoopback = false }, func(t *testing.T, p *planner) {
		verifyByHand(t, p.e, p.a, "127.0.0.1")
		p.put("s", "@hourly")
		must.NoError(t, p.e.Accounts().DeleteDomain(t.Context(), p.a, "127.0.0.1"))
		p.stepTo("2027-01-01 10:00Z")
		settleRuns()
		if d := p.runs("s")[0]; d.Status != StatusRejected || d.Attempts[0].Error != errorRemoved {
			t.Errorf("the run is %s: %+v", d.Status, d.Attempts)
		}
	})
}

func TestRunThatTheIntakeRefusesIsMissedWithItsReason(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 09:00Z", func(o *Options) { o.SettingsPerAccount = 1 }, func(t *testing.T, p *planner) {
		for _, id := range []string{"a", "b"} {
			s := p.send()
			s.Flow = Flow{Key: id, Parallelism: 1}
			p.store(id, s, 0, func(s *ScheduleSettings) { s.Cron = "@hourly" })
		}
		p.stepTo("2027-01-01 10:00Z")
		p.expect("a", "01 10:00", 0, 0)
		p.expect("b", "", 0, 1)
		if reason := p.get("b").Recent[0].Reason; !strings.Contains(reason, "at most 1 destinations and flows") {
			t.Errorf("the reason is %q", reason)
		}
	})
}

func TestSchedulesContinueAfterAWrongClockIsCorrected(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		withPlanner(t, "2027-01-01 08:58Z", func(o *Options) { o.Elapsed = nil }, func(t *testing.T, p *planner) {
			wrongBy := func(d time.Duration) {
				p.clock.ahead.Add(int64(d))
				if settleRuns(); restart {
					p.reopen()
				}
			}
			p.put("daily", "0 9 * * *")
			wrongBy(48 * time.Hour)
			p.expect("daily", "02 09:00", 0, 1)
			p.put("created meanwhile", "0 9 * * *")
			wrongBy(-48 * time.Hour)
			must.Equal(t, "next times, without the one that has run", p.get("daily").Upcoming[:2], []time.Time{stamp("2027-01-01 09:00Z"), stamp("2027-01-03 09:00Z")})
			wrongBy(-oneYear) // the engine keeps its own time
			synctest.Sleep(2 * time.Minute)
			for _, id := range []string{"daily", "created meanwhile"} {
				if s := p.get(id); !s.Recent[0].PlannedAt.Equal(stamp("2027-01-01 09:00Z")) || s.Recent[0].Outcome != record.RunMade {
					t.Errorf("%s has the runs %+v", id, s.Recent)
				}
			}
			must.Equal(t, "next time", p.get("daily").Upcoming[0], stamp("2027-01-03 09:00Z"))
		})
	}
}

func TestClockThatIsSetBackALittleRepeatsNoRun(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 08:59Z", nil, func(t *testing.T, p *planner) {
		p.put("s", "* * * * *")
		for _, at := range []string{"09:00", "09:01", "08:55", "09:00", "09:01", "09:02"} {
			p.stepTo("2027-01-01 " + at + "Z")
		}
		p.expect("s", "01 09:00, 01 09:01, 01 09:02", 0, 0)
	})
}

// A field that is added to Send must reach the deliveries of a schedule.
func TestScheduleStoresEveryParameterOfASend(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 09:00Z", nil, func(t *testing.T, p *planner) {
		forOneSend := []string{"IdempotencyKey", "FormerIdempotencyKey", "DeduplicateContent", "NotBefore", "ExpiresAt", "Params.ScheduleID", "Params.PlannedAt", "Params.NextRunAt", "Params.Traceparent"}
		eachParameter(func(path string, s *Send) {
			_, _, err := p.e.Schedules().Update(t.Context(), p.a, "s", true, func(set *ScheduleSettings) error { set.Cron, set.Send = "@yearly", templateOf(s, 0); return nil })
			must.NoError(t, err)
			stored := p.get("s").Send
			if got := sendOf(&stored); reflect.DeepEqual(got, s) == slices.Contains(forOneSend, path) {
				t.Errorf("%s comes back as %+v; see sendOf", path, got)
			}
		})
	})
}

func TestScheduledPayloadIsEncryptedAndErased(t *testing.T) {
	t.Parallel()
	for _, sealed := range []bool{false, true} {
		withPlanner(t, "2027-01-01 09:00Z", func(o *Options) {
			if sealed {
				o.Keyring = newKeyring(t, newKeyLine(t, "k1"))
			}
		}, func(t *testing.T, p *planner) {
			onDisk := func(m string) bool {
				files, err := marker.Files(p.opts.FS, "data", m)
				must.NoError(t, err)
				return len(files) > 0
			}
			secrets := []string{marker.New(), marker.New()}
			for _, secret := range secrets { // the second replaces the first
				s := p.send()
				s.Body, s.Headers = []byte(secret), []Header{{Name: "X-Token", Value: secret}}
				erased := p.e.state().Erased()
				p.store("s", s, 0, func(s *ScheduleSettings) { s.Cron = "@yearly" })
				must.Equal(t, "it is in clear text", onDisk(secret), !sealed)
				must.Equal(t, "a scrub is due", p.e.state().Erased() > erased, secret == secrets[1])
			}
			p.reopen()
			must.Equal(t, "body", string(p.get("s").Send.Body), secrets[1])
			dumpState(t, p.e)
			must.NoError(t, p.e.Schedules().Delete(t.Context(), p.a, "s"))
			index, err := p.e.PrepareScrub(t.Context())
			must.NoError(t, errors.Join(err, p.e.Scrub(t.Context(), index)))
			must.Equal(t, "it is on the disk after a scrub", slices.ContainsFunc(secrets, onDisk), false)
		})
	}
}

func TestEncryptedBackupKeepsSchedulesQueuesAndCallbacks(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 08:30Z", func(o *Options) { o.Keyring = newKeyring(t, newKeyLine(t, "k1")) }, func(t *testing.T, p *planner) {
		secret, s := marker.New(), p.send()
		s.Queue, s.Body = "q", []byte(secret)
		s.Callback = &Callback{Target: s.Target, Method: "POST", Policy: s.Policy, Headers: []Header{{Name: "X-Token", Value: secret}}}
		changeQueue(t, p.e, p.a, lane.QueueChange{Parallelism: 2, Paused: new(true)})
		p.store("s", s, 0, func(s *ScheduleSettings) { s.Cron = "@hourly" })
		p.stepTo("2027-01-01 09:00Z")

		var archive bytes.Buffer
		b, err := p.e.Backup(t.Context())
		must.NoError(t, err)
		must.NoError(t, errors.Join(b.Write(t.Context(), &archive), b.Close(), p.e.Close()))
		p.opts.FS = vfs.NewMem()
		unpack(t, p.opts.FS, "data", &archive)
		files, err := marker.Files(p.opts.FS, "data", secret)
		must.NoError(t, err)
		must.Equal(t, "files with clear text", len(files), 0)

		p.e = openEngine(t, p.opts)
		p.stepTo("2027-01-01 10:00Z")
		if q := changeQueue(t, p.e, p.a, lane.QueueChange{}); q.Lag != 2 || q.Parallelism != 2 || !q.Paused {
			t.Errorf("the restored queue is %+v", q)
		}
		changeQueue(t, p.e, p.a, lane.QueueChange{Paused: new(false)})
		settleRuns()
		runs := p.get("s").Recent
		must.Equal(t, "runs", len(runs), 2)
		for _, run := range runs {
			d, err := p.e.Delivery(t.Context(), p.a, run.Delivery, ReadOptions{})
			if err != nil || d.Status != StatusDelivered || d.Attempts[0].CallbackID.IsZero() {
				t.Errorf("the run of %v is %+v, %v", run.PlannedAt, d, err)
			}
		}
	})
}
