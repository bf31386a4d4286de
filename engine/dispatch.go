package engine

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/catalog"
	"github.com/harepost/harepost/engine/internal/schedule"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// A dispatcher runs the workers that make the attempts chosen by the scheduler. A worker finishes
// one attempt and takes the next in one critical section, so under load an attempt costs no
// wake-up.
//
// Each term has its own dispatcher. A follower has an empty dispatcher with term 0.
type dispatcher struct {
	engine    *Engine
	term      uint64
	inspector *schedule.Inspector
	rates     catalog.Rates // of endpoints; owned by the applier

	mu       sync.Mutex
	sched    *scheduler.Scheduler
	idle     []*worker // most recently used last
	workers  int
	waking   int  // workers that were woken and have not looked for work yet
	pages    int  // page reads in progress
	behind   bool // attempts are paused because maxUnrecorded is reached
	noLease  bool // attempts are paused because another node may be the leader
	quiesced bool // attempts are paused until Engine.Resume
	armed    scheduler.Time
	stopping bool

	rearm     chan struct{} // signals runTimer that armed has moved to an earlier time
	running   sync.WaitGroup
	timing    sync.WaitGroup
	stopOnce  sync.Once
	stopTimer chan struct{}
}

// maxPageReads bounds the workers that read disk queues. They come in addition to
// Options.MaxInFlight.
const maxPageReads = 4

// maxWaking bounds the workers that are woken together. One commit can add thousands of deliveries
// to lanes that have no free slot, and a worker for each would only go back to sleep.
const maxWaking = 32

// maxUnrecorded bounds the finished attempts that are not recorded yet, which a crash would repeat.
// Without it, workers could starve the applier of CPU until the log's queue is full.
const maxUnrecorded = 4096

func newDispatcher(e *Engine, term uint64) *dispatcher {
	d := &dispatcher{
		engine:   e,
		term:     term,
		rates:    make(catalog.Rates),
		stopping: term == 0,
		sched: scheduler.New(scheduler.Options{
			Slots:           e.opts.MaxInFlight,
			LaneConcurrency: e.opts.LaneConcurrency,
			TripAfter:       e.opts.BreakerFailures,
		}),
		rearm:     make(chan struct{}, 1),
		stopTimer: make(chan struct{}),
	}
	d.inspector = schedule.NewInspector(&d.mu, d.sched, e.opts.Now)
	return d
}

func (d *dispatcher) now() scheduler.Time { return schedule.Time(d.engine.opts.Now()) }

func (d *dispatcher) start() { d.timing.Go(d.runTimer) }

// stop prevents new attempts, and reports whether those in flight finish within the timeout. It may
// be called twice, because a term can end during Close.
func (d *dispatcher) stop(timeout time.Duration) (drained bool) {
	d.mu.Lock()
	d.stopping = true
	for _, w := range d.idle {
		w.wake <- false
	}
	d.idle = nil
	d.mu.Unlock()
	d.stopOnce.Do(func() { close(d.stopTimer) })
	d.timing.Wait()
	done := make(chan struct{})
	go func() {
		defer close(done)
		d.running.Wait()
	}()
	t := time.NewTimer(timeout)
	defer t.Stop()
	select {
	case <-done:
		return true
	case <-t.C:
		return false
	}
}

// halt prevents new attempts without waiting. After the log has failed, they could not be recorded
// and would be repeated. The dispatcher must still be stopped.
func (d *dispatcher) halt() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopping = true
}

// setQuiesced pauses or resumes the start of attempts.
func (d *dispatcher) setQuiesced(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.quiesced = on
	d.kick(d.sched.Stats().ReadyLanes)
}

// wait waits for the attempts that outlasted stop. Each is bounded by its own timeout.
func (d *dispatcher) wait() { d.running.Wait() }

// addYoung schedules an accepted in-memory delivery. d.mu must be held once d has started.
func (d *dispatcher) addYoung(y *state.Young, index uint64, now scheduler.Time) {
	d.sched.Add(schedule.LaneKey(y.Lane()), scheduler.Item{
		ID:      scheduler.ID(y.ID),
		Due:     scheduler.Time(y.Due),
		Attempt: 1,
		URL:     y.URL(),
	}, index, now)
}

// syncAccount suspends or resumes an account's attempts to match the state. A deleted account stays
// suspended until it is swept, so its deliveries are never attempted.
func (d *dispatcher) syncAccount(a AccountID) {
	if d.term == 0 {
		return
	}
	dir := d.engine.state().Directory()
	owner, ok := dir.Account(a)
	d.mu.Lock()
	defer d.mu.Unlock()
	if ok && owner.Suspended || !ok && dir.IsDeleted(a) {
		d.sched.Suspend(uint64(a))
		return
	}
	if !ok {
		delete(d.rates, a)
		d.sched.Forget(uint64(a), d.now())
		return
	}
	d.sched.Resume(uint64(a), d.now())
	d.kick(d.sched.Stats().ReadyLanes)
}

// syncLimits passes a lane's stored settings to the scheduler.
func (d *dispatcher) syncLimits(l state.Lane) {
	if d.term == 0 {
		return
	}
	set, ok := d.engine.state().Directory().Setting(l)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.setLimits(&set, l, !ok)
	d.kick(d.sched.Stats().ReadyLanes)
}

// probe makes a failing lane's next attempt due.
func (d *dispatcher) probe(l state.Lane) {
	if d.term == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sched.Probe(schedule.LaneKey(l), d.now())
	d.kick(1)
}

// syncRates passes the rates of endpoints that a command has changed to the scheduler.
func (d *dispatcher) syncRates(c *command.Records) {
	if d.term != 0 {
		d.rates.Follow(c, d.syncLimits)
	}
}

// setLimits sets the limits of a lane or a URL. A deleted setting may have belonged to either, so
// both are cleared. d.mu must be held.
func (d *dispatcher) setLimits(set *lane.Setting, l state.Lane, isGone bool) {
	if isGone || set.Name.IsURL() {
		d.sched.SetURLLimits(uint64(l.Account), l.Destination, laneLimits(set), d.now())
	}
	if isGone || !set.Name.IsURL() {
		limits := laneLimits(set)
		limits.Rate = d.rates.Limit(l, set.Rate)
		d.sched.SetLimits(schedule.LaneKey(l), limits, d.now())
	}
}

func laneLimits(set *lane.Setting) scheduler.LaneLimits {
	return scheduler.LaneLimits{Parallelism: set.Parallelism, Rate: set.Rate, Paused: set.Paused}
}

// recorded notifies the scheduler of the attempts that a commit has recorded. Deliveries accepted
// below the index low are now on disk.
func (d *dispatcher) recorded(c *commit, low uint64) {
	if d.term == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	now, retries := d.now(), 0
	for i, cookie := range c.cookies {
		if effect := c.entries[i].Effect; effect != nil {
			retries += d.applyEffect(effect, now)
		}
		a, ok := cookie.(*attemptResult)
		if !ok || a.by != d {
			continue
		}
		d.sched.Recorded(schedule.LaneKey(a.lane), scheduler.ID(a.id))
		if a.status == StatusRetrying && !c.entries[i].Ignored {
			d.sched.Add(schedule.LaneKey(a.lane), schedule.Item(a.retry, a.url), 0, now)
			retries++
		}
	}
	d.sched.StoredBelow(low)
	if d.behind && d.sched.Unrecorded() < maxUnrecorded {
		d.behind = false
		retries = max(retries, len(c.cookies))
	}
	d.kick(retries)
}

// next returns the attempt to start now, if any. d.mu must be held.
func (d *dispatcher) next(now time.Time) (scheduler.Dispatch, bool) {
	if d.quiesced {
		return scheduler.Dispatch{}, false
	}
	if d.sched.Unrecorded() >= maxUnrecorded {
		d.behind = true
		return scheduler.Dispatch{}, false
	}
	if d.noLease = !d.engine.log.MayDispatch(); d.noLease {
		d.rearmBy(schedule.Time(now) + leaseRetryMillis)
		return scheduler.Dispatch{}, false
	}
	return d.sched.Next(schedule.Time(now))
}

// applyEffect passes a command's canceled and requeued deliveries to the scheduler. It returns the
// number requeued. d.mu must be held.
func (d *dispatcher) applyEffect(effect *state.Effect, now scheduler.Time) int {
	for _, c := range effect.Canceled {
		d.sched.Cancel(schedule.LaneKey(c.Lane), scheduler.ID(c.ID))
	}
	for _, r := range effect.Requeued {
		it := schedule.Item(r.Position, r.URL)
		if d.sched.Busy(it.ID) {
			continue // a page read found it first, and its attempt has started
		}
		if it.Class != scheduler.Fresh { // a fresh item only waited for its ordering key
			it.Class = scheduler.Replay
		}
		d.sched.Add(schedule.LaneKey(r.Lane), it, 0, now)
	}
	return len(effect.Requeued)
}

// waiting returns waitingForCPU and the number of accounts with in-memory deliveries.
func (d *dispatcher) waiting() (deliveries, accounts int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.waitingForCPU(), d.sched.YoungAccounts()
}

// waitingForCPU returns the number of in-memory deliveries whose first attempt may be delayed by a
// lack of CPU. It excludes deliveries to slow, failing or unknown URLs, which may be waiting for
// their receivers. d.mu must be held.
func (d *dispatcher) waitingForCPU() int { return d.sched.Stats().YoungSwift }

// waitingOf returns how many in-memory deliveries of an account await their first attempt.
func (d *dispatcher) waitingOf(a AccountID) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sched.Young(uint64(a))
}

// busy reports whether a delivery has an attempt that is in flight or not yet recorded.
func (d *dispatcher) busy(id DeliveryID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sched.Busy(scheduler.ID(id))
}

// kick wakes or starts up to n workers if there is work, and rearms the timer if necessary. d.mu
// must be held.
func (d *dispatcher) kick(n int) {
	if d.stopping {
		return
	}
	st := d.sched.Stats()
	if st.ReadyLanes == 0 || d.behind || d.quiesced {
		n = 0
	}
	if st.PagesWanted > 0 {
		n = max(n, 1)
	}
	// A worker that finds work wakes the next, so workers that are already waking count toward n.
	for ; d.waking < min(n, maxWaking); d.waking++ {
		if k := len(d.idle); k > 0 {
			w := d.idle[k-1]
			d.idle = d.idle[:k-1]
			w.wake <- true
		} else if d.workers < d.engine.opts.MaxInFlight+maxPageReads {
			d.workers++
			w := &worker{wake: make(chan bool, 1), attempter: attempter{engine: d.engine}}
			d.running.Go(func() { d.work(w) })
		} else {
			break
		}
	}
	if next, ok := d.sched.NextWake(); ok {
		d.rearmBy(next)
	}
}

// rearmBy makes the timer fire no later than at. d.mu must be held.
func (d *dispatcher) rearmBy(at scheduler.Time) {
	if at < d.armed {
		d.armed = at
		select {
		case d.rearm <- struct{}{}:
		default:
		}
	}
}

// leaseRetryMillis is how long attempts pause before Log.MayDispatch is called again.
const leaseRetryMillis = 50

// maxSleep bounds how late runTimer notices that the clock was set forward or the machine was
// suspended. A timer follows neither.
const maxSleep = time.Second

// runTimer wakes the scheduler whenever its next deadline passes.
func (d *dispatcher) runTimer() {
	const never = scheduler.Time(1<<63 - 1)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-d.rearm:
		case <-d.stopTimer:
			return
		}
		d.mu.Lock()
		now := d.now()
		d.sched.Wake(now)
		d.armed = never
		next, ok := d.sched.NextWake()
		if d.noLease && (!ok || next > now+leaseRetryMillis) {
			next, ok = now+leaseRetryMillis, true
		}
		if ok {
			d.armed = next
			sleep := min(max(next-now, 0), scheduler.Time(maxSleep.Milliseconds()))
			timer.Reset(time.Duration(sleep) * time.Millisecond)
		}
		d.kick(d.sched.Stats().ReadyLanes)
		d.mu.Unlock()
	}
}

// trim stops half of the idle workers, least recently used first.
func (d *dispatcher) trim() {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := len(d.idle) / 2
	for _, w := range d.idle[:n] {
		w.wake <- false
	}
	d.idle = append(d.idle[:0], d.idle[n:]...)
}

// stats returns the scheduler's counts and the age of the oldest due attempt.
func (d *dispatcher) stats() (st scheduler.Stats, oldest time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.now()
	if due, ok := d.sched.OldestDue(now); ok {
		oldest = time.Duration(now-due) * time.Millisecond
	}
	return d.sched.Stats(), oldest
}

// restore loads the pending deliveries into the scheduler.
func (d *dispatcher) restore() error {
	e := d.engine
	dir := e.state().Directory()
	for _, a := range slices.Concat(dir.Suspended(), dir.Deleted()) {
		d.syncAccount(a)
	}
	err := d.rates.Load(e.state().Records(), func(l state.Lane) { d.setLimits(&lane.Setting{}, l, false) })
	if _, damaged := state.DamagedFile(err); damaged {
		e.opts.Logger.Error("the rates of some endpoints cannot be read and are not enforced", "error", err)
	} else if err != nil {
		return fmt.Errorf("engine: read the rates of endpoints: %w", err)
	}
	dir.EachSetting(func(set lane.Setting) {
		d.setLimits(&set, state.Lane{Account: set.Account, Destination: set.Destination}, false)
	})
	now := d.now()
	err = e.state().Lanes(func(l state.Lane, first state.Position) {
		d.sched.Restore(schedule.LaneKey(l), schedule.Position(first), now)
	})
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	d.restoreYoung(now)
	return nil
}

// restoreYoung schedules the in-memory deliveries. Meanwhile another goroutine decodes the names of
// their lanes, which takes half as long.
func (d *dispatcher) restoreYoung(now scheduler.Time) {
	e := d.engine
	young := make([]*state.Young, 0, e.state().Young())
	e.state().EachYoung(func(y *state.Young) { young = append(young, y) })
	var naming sync.WaitGroup
	naming.Go(func() {
		for _, y := range young {
			e.destinations.NotePending(y)
		}
	})
	for _, y := range young {
		e.ids.observe(y.ID)
		d.addYoung(y, y.Index(), now)
	}
	naming.Wait()
}

// unfinished returns the number of attempts that are in flight or not yet recorded.
func (d *dispatcher) unfinished() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sched.Stats().Busy
}
