package scheduler

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// A sim is a discrete-event simulation of the accounts, receivers, disk and workers around a
// scheduler. It checks invariants at every start, see started.
type sim struct {
	testing.TB
	seed uint64
	rnd  *rand.Rand
	s    *Scheduler
	opts Options

	at         int64 // true time in microseconds since the start
	skew       Time  // error of the scheduler's clock
	frozen     Time  // time at which the scheduler's clock is stopped; 0: running
	clockWrong bool  // the clock was changed, so timing cannot be checked
	events     []simEvent
	order      int // tie-breaker for simultaneous events
	wakeAt     int64

	lanes       map[LaneKey]*simLane
	sorted      []*simLane
	live        map[ID]*simDelivery
	nextID      uint64
	incarnation int // incremented at each restart, which invalidates earlier events
	reading     int // pages being read
	pages       int // pages read so far
	flights     int
	deadLetters int

	policy                // attempts is the maximum per delivery; 0: unlimited
	backoff      *Backoff // the policy of retries; nil: they follow within 32 s
	logIndex     uint64   // of the latest first attempt, see storeLate; 0: they are on disk immediately
	freeSlotTime int64    // for how long, in microseconds, there was a free slot
	suspended    map[uint64]bool
	onStart      func(*simLane, *simDelivery)
	onEnd        func(*simLane, *simDelivery, Ended)
}

type simEvent struct {
	at    int64
	order int
	do    func()
}

type simLane struct {
	key      LaneKey
	url      uint64 // of the deliveries that send adds
	hasIDs   bool   // instead each delivery has its own URL, as with /orders/4711
	route    uint8  // of those URLs, see Item.Route
	receiver receiver
	hasJobs  bool // its timeouts are above LongAfter
	limits   LaneLimits
	disk     []Item // in order of their positions; some are stale
	waiting  int    // deliveries that are not over and not busy
	flights  int
	current  *simDelivery // the delivery that the receiver is called for

	starts, healthy, refused, failed int
	evicted                          int
	shared                           int     // starts of URLs that had no state of their own
	worker                           int64   // worker time of finished attempts, in microseconds
	waits                            []int64 // dispatch delays of first attempts, in microseconds

	// State for checking starts independently of the scheduler.
	holdUntil int64 // when the latest Retry-After ends, in real time
	opened    int64 // when the breaker opened
	isOpen    bool
	erred     bool  // the last failure was Erred, so the breaker admits first attempts
	probedAt  int64 // when an attempt was made while it was open
	startedAt int64 // of the latest attempt
	rateSince int64
	rateCount float64
	rateMin   float64 // minimum of count/rate - time
	rateSlack float64 // extra starts allowed by limit changes, clock steps and restarts

	reads      map[PageRequest]int // see mayRead
	readsSince int64
}

type simDelivery struct {
	id                ID
	lane              *simLane
	item              Item
	route             uint8
	bad               bool // see picky
	busy              bool
	worked            int   // failures after lateFailure
	added             int64 // real time: the later of when it was added and due
	freeSlotTimeAtAdd int64 // freeSlotTime at that moment
	began             int64
}

// A receiver decides the result of an attempt.
type receiver func(w *sim, l *simLane) (v Verdict, took time.Duration, retryAfter time.Duration)

func newSim(t testing.TB, seed uint64, o Options) *sim {
	w := &sim{
		TB: t, seed: seed, rnd: rand.New(rand.NewPCG(seed, 1)), s: New(o), opts: o.withDefaults(), policy: policy{timeout: shortTimeout},
		lanes: map[LaneKey]*simLane{}, live: map[ID]*simDelivery{}, suspended: map[uint64]bool{}, wakeAt: 1 << 62,
	}
	w.s.Wake(w.clock())
	return w
}

func (w *sim) fail(format string, args ...any) {
	w.Helper()
	w.Fatalf("HAREPOST_SEED=%d, at %.3f s: %s", w.seed, float64(w.at)/1e6, fmt.Sprintf(format, args...))
}

// clock returns the time as the scheduler sees it.
func (w *sim) clock() Time {
	if w.frozen != 0 {
		return w.frozen
	}
	return clock + Time(w.at/1000) + w.skew
}

func seconds(s float64) int64 { return int64(s * 1e6) }

// in schedules do after wait microseconds.
func (w *sim) in(wait int64, do func()) {
	w.order++
	w.events = append(w.events, simEvent{w.at + max(wait, 0), w.order, do})
	i := len(w.events) - 1
	for ; i > 0 && w.events[i].before(w.events[(i-1)/2]); i = (i - 1) / 2 {
		w.events[i], w.events[(i-1)/2] = w.events[(i-1)/2], w.events[i]
	}
}

func (e simEvent) before(f simEvent) bool { return e.at < f.at || e.at == f.at && e.order < f.order }

func (w *sim) pop() simEvent {
	e, n := w.events[0], len(w.events)-1
	w.events[0] = w.events[n]
	w.events[n] = simEvent{}
	w.events = w.events[:n]
	for i := 0; ; {
		c := 2*i + 1
		if c+1 < n && w.events[c+1].before(w.events[c]) {
			c++
		}
		if c >= n || w.events[i].before(w.events[c]) {
			return e
		}
		w.events[i], w.events[c] = w.events[c], w.events[i]
		i = c
	}
}

// every schedules do repeatedly.
func (w *sim) every(interval func() int64, do func()) {
	w.in(interval(), func() { do(); w.every(interval, do) })
}

// run advances the simulation by s seconds.
func (w *sim) run(s float64) {
	end := w.at + seconds(s)
	w.runUntil(func() bool { return w.at >= end || len(w.events) == 0 || w.events[0].at > end })
	w.pass(end)
}

func (w *sim) runUntil(over func() bool) {
	w.pump()
	for !over() && len(w.events) > 0 {
		e := w.pop()
		w.pass(e.at)
		e.do()
		w.pump()
	}
}

func (w *sim) pass(to int64) {
	if w.flights < w.opts.Slots {
		w.freeSlotTime += max(to-w.at, 0)
	}
	w.at = max(w.at, to)
}

// pump does the pending work of the engine's timer, page readers and workers.
func (w *sim) pump() {
	for n := 0; ; n++ {
		at, ok := w.s.NextWake()
		if !ok || at > w.clock() {
			break
		}
		if n > 100_000 {
			w.fail("Wake is asked for without end")
		}
		w.s.Wake(w.clock())
	}
	for _, id := range w.s.Evicted() {
		d := w.live[id]
		took := time.Duration(w.at-d.began) * time.Microsecond
		d.began = -1 // its response no longer counts
		d.lane.evicted++
		w.ended(d, Ended{Took: took})
	}
	for w.reading < 8 {
		p, ok := w.s.NextPage()
		if !ok {
			break
		}
		w.readPage(p)
	}
	w.listen()
	for {
		d, ok := w.s.Next(w.clock())
		if !ok {
			break
		}
		w.started(d)
	}
	w.listen()
	if at, ok := w.s.NextWake(); ok { // the engine's timer sleeps for at most a second
		wait := min(int64(at-w.clock())*1000, 1e6)
		if w.at+wait < w.wakeAt || w.wakeAt <= w.at {
			w.wakeAt = w.at + max(wait, 1)
			w.in(max(wait, 1), func() { w.s.Wake(w.clock()) })
		}
	}
}

// listen consumes the scheduler's breaker events.
func (w *sim) listen() {
	for e, ok := w.s.NextEvent(); ok; e, ok = w.s.NextEvent() {
		l := w.lanes[e.Lane]
		l.isOpen = e.Kind == BreakerOpened
		if l.isOpen {
			l.opened, l.probedAt = w.at, 0
		}
	}
}

// lanesHaveIDs is the default of simLane.hasIDs; see TestScenesWithAnIDInThePath.
var lanesHaveIDs bool

func (w *sim) lane(k LaneKey, r receiver) *simLane {
	l := &simLane{key: k, receiver: r, hasIDs: lanesHaveIDs}
	w.lanes[k] = l
	w.sorted = append(w.sorted, l)
	return l
}

// firstOwnURL is above the URLs that tests name.
const firstOwnURL = 1 << 32

// send adds a delivery that is due after a while.
func (w *sim) send(l *simLane, c Class, wait Time) *simDelivery {
	w.nextID++
	d := &simDelivery{lane: l, route: l.route}
	binary.BigEndian.PutUint64(d.id[8:], w.nextID)
	w.live[d.id] = d
	l.waiting++
	url := l.url
	if l.hasIDs {
		url = firstOwnURL + w.nextID
	}
	w.add(d, Item{ID: d.id, Due: w.clock() + wait, Attempt: 1, Class: c, URL: url})
	return d
}

func (w *sim) add(d *simDelivery, it Item) {
	d.item = it
	d.added = w.at + int64(max(it.Due-w.clock(), 0))*1000
	d.freeSlotTimeAtAdd = w.freeSlotTime
	l := d.lane
	for len(l.disk) > 0 && w.stale(l.disk[0]) {
		l.disk = l.disk[1:]
	}
	i, _ := slices.BinarySearchFunc(l.disk, it, func(a, b Item) int { return a.Position().Compare(b.Position()) })
	l.disk = slices.Insert(l.disk, i, it)
	it.Route = d.route // the disk does not have it
	logIndex := uint64(0)
	if w.logIndex > 0 && it.Class == Fresh {
		w.logIndex++
		logIndex = w.logIndex
	}
	w.s.Add(l.key, it, logIndex, w.clock())
}

// storeLate keeps new deliveries in memory for some seconds, as the engine does.
func (w *sim) storeLate() {
	w.logIndex = 1
	w.every(func() int64 { return seconds(1) }, func() {
		index := w.logIndex
		w.in(seconds(3), func() { w.s.StoredBelow(index + 1) })
	})
}

// stale reports whether the disk would not have the entry any more.
func (w *sim) stale(it Item) bool {
	d := w.live[it.ID]
	return d == nil || d.item != it
}

func (w *sim) readPage(p PageRequest) {
	incarnation, l := w.incarnation, w.lanes[p.Lane]
	w.reading++
	w.pages++
	w.mayRead(l, p)
	w.in(500+w.rnd.Int64N(3000), func() {
		if incarnation != w.incarnation {
			return
		}
		w.reading--
		if p.Before != (Position{}) {
			w.s.AddPage(p, readBackwards(l.disk, p, 4096, w.stale), w.clock())
			return
		}
		i, _ := slices.BinarySearchFunc(l.disk, p.From, func(it Item, p Position) int { return it.Position().Compare(p) })
		var page Page
		for ; i < len(l.disk); i++ {
			it := l.disk[i]
			if w.stale(it) || p.URL != 0 && p.URL != it.URL {
				continue
			}
			if page.More = len(page.Items) == p.Limit; page.More {
				break
			}
			page.Items = append(page.Items, it)
		}
		w.s.AddPage(p, page, w.clock())
	})
}

// mayRead checks that a lane that starts nothing does not read the same page again and again.
func (w *sim) mayRead(l *simLane, p PageRequest) {
	const maxReadsPerSecond = 20
	if l.reads == nil || l.startedAt >= l.readsSince || w.at > l.readsSince+seconds(1) {
		l.reads, l.readsSince = make(map[PageRequest]int), w.at
	}
	l.reads[p]++
	if l.reads[p] > maxReadsPerSecond {
		w.fail("%+v was read %d times within a second", p, l.reads[p])
	}
}

// readBackwards serves a reversed page request from a sorted queue. It examines at most scan entries.
func readBackwards(queue []Item, p PageRequest, scan int, stale func(Item) bool) (page Page) {
	end, _ := slices.BinarySearchFunc(queue, p.Before, func(it Item, p Position) int { return it.Position().Compare(p) })
	for _, it := range slices.Backward(queue[:end]) {
		if it.Position().Compare(p.From) < 0 {
			break
		}
		if stale(it) {
			continue
		}
		if page.More = len(page.Items) == p.Limit || scan == 0; page.More {
			break
		}
		scan--
		page.Next = it.Position()
		if it.Class == Fresh && (p.URL == 0 || p.URL == it.URL) {
			page.Items = append(page.Items, it)
		}
	}
	return page
}

// started checks that an attempt may start, and makes it.
func (w *sim) started(got Dispatch) {
	d := w.live[got.Item.ID]
	if d != nil && got.Item.URL == 0 && d.item.URL != 0 {
		got.Item.URL = d.item.URL
		d.lane.shared++
	}
	if d == nil || d.busy || d.item != got.Item || d.lane.key != got.Lane {
		w.fail("started %+v, which is %+v", got, d)
	}
	l := d.lane
	w.mayStart(l, d)
	d.busy, d.began = true, w.at
	l.waiting--
	l.starts++
	l.flights++
	w.flights++
	if d.item.Attempt == 1 {
		l.waits = append(l.waits, w.at-d.added)
	}
	if w.onStart != nil {
		w.onStart(l, d)
	}
	if l.hasJobs && !got.ExpectsLong {
		w.s.ExpectLong(d.id, w.clock())
	}
	l.current = d
	v, took, retryAfter := l.receiver(w, l)
	incarnation, began := w.incarnation, d.began
	w.in(took.Microseconds(), func() {
		if incarnation == w.incarnation && began == d.began {
			w.ended(d, Ended{Verdict: v, Took: took, RetryAfter: retryAfter, Unreachable: v == Faulty && took == refusedAfter})
		}
	})
}

func (w *sim) ended(d *simDelivery, e Ended) {
	l := d.lane
	l.flights--
	w.flights--
	l.worker += e.Took.Microseconds()
	switch e.Verdict {
	case NoVerdict:
		l.probedAt = 0 // there was no request
	case Healthy:
		l.healthy++
	case Faulty, Erred:
		l.failed++
	default:
		l.refused++
	}
	if e.Verdict.failed() && !e.Unreachable {
		l.erred = e.Verdict == Erred
	}
	if e.RetryAfter > 0 && d.item.URL == 0 { // otherwise Retry-After delays only the URL
		l.holdUntil = max(l.holdUntil, w.at+min(e.RetryAfter, time.Hour).Microseconds())
	}
	w.s.Done(l.key, d.id, e, w.clock())
	if w.onEnd != nil {
		w.onEnd(l, d, e)
	}
	incarnation := w.incarnation
	w.in(w.rnd.Int64N(5000), func() {
		if incarnation == w.incarnation {
			w.record(d, e)
		}
	})
}

// record finishes the delivery or schedules its retry.
func (w *sim) record(d *simDelivery, e Ended) {
	d.busy = false
	w.s.Recorded(d.lane.key, d.id)
	if e.Verdict == Healthy {
		delete(w.live, d.id)
		return
	}
	due, ok := w.planRetry(d, e)
	if !ok {
		w.deadLetters++
		delete(w.live, d.id)
		return
	}
	d.lane.waiting++
	w.add(d, Item{ID: d.id, Due: due, Attempt: d.item.Attempt + 1, Class: Retry, URL: d.item.URL})
}

// planRetry returns when a delivery that has just failed is due again, or false if it has no attempt left.
func (w *sim) planRetry(d *simDelivery, e Ended) (Time, bool) {
	if w.attempts == unnamedAttempts {
		return w.planRetryOfSend(d, e)
	}
	if w.attempts > 0 && int(d.item.Attempt) >= w.attempts {
		return 0, false
	}
	return w.retryAt(int(d.item.Attempt), e.RetryAfter), true
}

// unnamedAttempts stands for the attempts of a send that names no number; see planRetryOfSend.
const unnamedAttempts = -1

// planRetryOfSend follows engine/delivery/tally.go: a late failure counts as workedWeight of the sendAttempts.
func (w *sim) planRetryOfSend(d *simDelivery, e Ended) (Time, bool) {
	failures := int(d.item.Attempt)
	backoff, step := *w.backoff, failures+(workedWeight-1)*d.worked
	if e.Took >= lateFailure {
		d.worked++
		if d.worked > 1 {
			backoff.Jitter, step = JitterNone, max(step, minWorkedStep)
		}
	}
	if failures+(workedWeight-1)*d.worked >= sendAttempts {
		return 0, false
	}
	return backoff.Next(w.clock(), step, e.RetryAfter, e.RetryAfter > 0, w.rnd.Uint64()), true
}

// retryAt returns when a delivery that has just failed is due again.
func (w *sim) retryAt(failed int, retryAfter time.Duration) Time {
	if w.backoff != nil {
		return w.backoff.Next(w.clock(), failed, retryAfter, retryAfter > 0, w.rnd.Uint64())
	}
	wait := time.Duration(w.rnd.Int64N(int64(time.Second << min(failed-1, 5))))
	return w.clock() + Time(max(wait, retryAfter)/time.Millisecond)
}

// mayStart checks the invariants of a start. It runs too often to afford a call of Helper.
func (w *sim) mayStart(l *simLane, d *simDelivery) {
	sl := w.s.urls.at(w.s.items.at(w.s.byID[d.id]).url)
	t, long := &w.s.fair.turns[sl.band], int(w.s.fair.turns[bandLong].flights)
	parallel := w.opts.LaneConcurrency
	if l.limits.Parallelism > 0 {
		parallel = l.limits.Parallelism
	} else {
		lane := w.s.lanes.at(w.s.byKey[laneID{l.key, false}])
		parallel += min(int(lane.overlong-lane.long), (overlongShare-1)*parallel) + int(lane.long) // attempts that hang do not count
	}
	switch {
	case d.item.Due > w.clock():
		w.fail("%v: started %d ms early", l.key, d.item.Due-w.clock())
	case w.flights-long >= w.opts.Slots, long > w.opts.LongSlots:
		w.fail("%d in flight, %d of them in long slots; there are %d and %d slots", w.flights+1, long, w.opts.Slots, w.opts.LongSlots)
	case t.flights > t.maxFlights+1:
		w.fail("band %d has %d of %d slots", sl.band, t.flights, t.maxFlights)
	case l.flights >= parallel:
		w.fail("%v: %d in flight, %d may be", l.key, l.flights+1, parallel)
	case l.limits.Paused:
		w.fail("%v: started though it is paused", l.key)
	case w.suspended[l.key.Account]:
		w.fail("%v: started though its account is suspended", l.key)
	case !w.clockWrong && w.at < l.holdUntil-1000:
		w.fail("%v: started %d us before the end of its Retry-After", l.key, l.holdUntil-w.at)
	}
	if l.isOpen && !l.hasIDs && (!l.erred || d.item.Class != Fresh) {
		if l.probedAt > 0 && !w.clockWrong && w.at-l.probedAt < int64(retryProbe)*1000-1000 {
			w.fail("%v: a probe %d us after the one before", l.key, w.at-l.probedAt)
		}
		l.probedAt = w.at
		if !w.clockWrong && w.at-l.opened < int64(minOpen)*1000-1000 && w.at-l.startedAt < int64(newProbe)*1000-1000 {
			w.fail("%v: a probe %d us after the breaker has opened", l.key, w.at-l.opened)
		}
	}
	l.startedAt = w.at
	w.keepsRate(l)
}

// keepsRate checks that no interval exceeds the configured rate plus its burst. For n starts in d
// seconds, n <= 1 + rate*(d + paceBurst). Equivalently, n/rate - d is at most 1/rate + paceBurst
// above its minimum so far.
func (w *sim) keepsRate(l *simLane) {
	if l.limits.Rate == 0 {
		return
	}
	passed := float64(w.at-l.rateSince) / 1e6
	l.rateMin = min(l.rateMin, l.rateCount/l.limits.Rate-passed)
	l.rateCount++
	excess := l.rateCount/l.limits.Rate - passed - l.rateMin
	// Allow for the clock's millisecond resolution.
	if excess > (1+l.rateSlack)/l.limits.Rate+paceBurst/1e6+0.0011 {
		w.fail("%v: %.1f starts more than %v/s allow", l.key, excess*l.limits.Rate, l.limits.Rate)
	}
}

func (w *sim) limit(l *simLane, limits LaneLimits) {
	l.limits = limits
	l.rateSince, l.rateCount, l.rateMin, l.rateSlack = w.at, 0, 0, 0
	w.s.SetLimits(l.key, limits, w.clock())
}

// clockChanges allows every paced lane one extra start and burst.
func (w *sim) clockChanges() {
	w.clockWrong = true
	for _, l := range w.sorted {
		l.rateSlack += 1 + l.limits.Rate*paceBurst/1e6
	}
}

// jump moves the scheduler's clock.
func (w *sim) jump(by Time) {
	w.skew += by
	w.clockChanges()
}

// restart replaces the scheduler, as after a crash. Attempts in flight are repeated.
func (w *sim) restart() {
	w.incarnation++
	w.reading, w.flights, w.wakeAt = 0, 0, 1<<62
	w.s = New(w.opts)
	w.s.Wake(w.clock())
	for a, suspended := range w.suspended {
		if suspended {
			w.s.Suspend(a)
		}
	}
	for _, l := range w.sorted {
		l.flights, l.waiting, l.isOpen, l.probedAt, l.holdUntil = 0, 0, false, 0, 0
		l.rateSlack += 1 + l.limits.Rate*paceBurst/1e6
		if l.limits != (LaneLimits{}) {
			w.s.SetLimits(l.key, l.limits, w.clock())
		}
	}
	for _, d := range w.live {
		d.busy, d.added, d.freeSlotTimeAtAdd = false, w.at, w.freeSlotTime
		d.lane.waiting++
	}
	for _, l := range w.sorted {
		l.disk = slices.DeleteFunc(l.disk, w.stale)
		if len(l.disk) > 0 {
			w.s.Restore(l.key, l.disk[0].Position(), w.clock())
		}
	}
}

// arrivals sends to a lane at the given rate per second, at even or random intervals.
func (w *sim) arrivals(l *simLane, rate float64, even bool, until int64) {
	var next func()
	next = func() {
		if w.at >= until {
			return
		}
		w.send(l, Fresh, 0)
		wait := 1e6 / rate
		if !even {
			wait *= w.rnd.ExpFloat64()
		}
		w.in(int64(wait), next)
	}
	w.in(int64(w.rnd.Float64()*1e6/rate), next)
}

// quantileOf returns a quantile of times given in microseconds.
func quantileOf(times []int64, part float64) time.Duration {
	if len(times) == 0 {
		return 0
	}
	t := slices.Clone(times)
	slices.Sort(t)
	return time.Duration(t[min(int(part*float64(len(t))), len(t)-1)]) * time.Microsecond
}

// Receivers.

// steady always succeeds with a fixed latency.
func steady(took time.Duration) receiver {
	return func(*sim, *simLane) (Verdict, time.Duration, time.Duration) { return Healthy, took, 0 }
}

// varied always succeeds with exponentially distributed latency.
func varied(mean time.Duration) receiver {
	return func(w *sim, _ *simLane) (Verdict, time.Duration, time.Duration) {
		return Healthy, time.Duration(w.rnd.ExpFloat64() * float64(mean)), 0
	}
}

// blackHole never responds.
func blackHole(*sim, *simLane) (Verdict, time.Duration, time.Duration) {
	return Overloaded, 30 * time.Second, 0
}

// dead closes connections after the request.
func dead(*sim, *simLane) (Verdict, time.Duration, time.Duration) {
	return Faulty, time.Millisecond, 0
}

// unreachable refuses connections.
func unreachable(*sim, *simLane) (Verdict, time.Duration, time.Duration) {
	return Faulty, refusedAfter, 0
}

// refusedAfter is how long it takes until a connection is refused. An attempt that takes
// exactly this long is reported as Unreachable.
const refusedAfter = 1234 * time.Microsecond

// limited accepts perSecond attempts, with a burst of a tenth of a second, and refuses the excess.
func limited(perSecond float64, took time.Duration, refusal Verdict, retryAfter time.Duration) receiver {
	var next int64
	interval := int64(1e6 / perSecond)
	return func(w *sim, _ *simLane) (Verdict, time.Duration, time.Duration) {
		if next-w.at > max(100_000, interval/2) {
			return refusal, 2 * time.Millisecond, retryAfter
		}
		next = max(next, w.at) + interval
		return Healthy, took, 0
	}
}

// outage behaves like instead between from and until.
func outage(from, until int64, instead, otherwise receiver) receiver {
	return func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		if w.at >= from && w.at < until {
			return instead(w, l)
		}
		return otherwise(w, l)
	}
}

// sometimes behaves like instead for a random fraction of the attempts.
func sometimes(part float64, instead, otherwise receiver) receiver {
	return func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		if w.rnd.Float64() < part {
			return instead(w, l)
		}
		return otherwise(w, l)
	}
}

// picky behaves like instead for bad deliveries.
func picky(instead, otherwise receiver) receiver {
	return func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		if l.current.bad {
			return instead(w, l)
		}
		return otherwise(w, l)
	}
}

// refuses refuses every attempt immediately.
func refuses(v Verdict, retryAfter time.Duration) receiver {
	return func(*sim, *simLane) (Verdict, time.Duration, time.Duration) {
		return v, 2 * time.Millisecond, retryAfter
	}
}

// loaded slows down with concurrency, and eventually times out.
func loaded(base time.Duration, good int) receiver {
	return func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		took := base * time.Duration(1+l.flights*l.flights/(good*good))
		if took > 30*time.Second {
			return Overloaded, 30 * time.Second, 0
		}
		return Healthy, took, 0
	}
}
