package scheduler

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/harepost/harepost/test/randtest"
)

// model is a simple reference for a scheduler's environment: a log that reaches the disk late, a
// disk queue per lane, slow page reads, and results that are recorded late. It tracks the state of
// every live delivery.
type model struct {
	s    *Scheduler
	pick func(n int) int // a number in [0, n)

	now     Time
	behind  Time   // until then the wheel may stand still: the clock went back
	next    uint64 // log index of the next entry
	written uint64 // entries before it are on disk
	log     []logged
	disk    map[LaneKey]map[ID]Item
	live    map[ID]*delivery
	ids     []ID // keys of live, in a repeatable order
	reads   []*pageRead
	flights map[laneID]int

	suspended map[uint64]bool
	quotas    map[LaneKey]*modelQuota

	weighted []int // actions, repeated by weight
	hot      int   // the lane that gets most sends; 4 and above: none
	urls     int   // URLs per lane, besides the shared queue
	unpaced  int   // quarters of the deliveries

	started, stale int // attempts; page entries that were finished or busy on arrival
	tailItems      int // entries of reversed pages
	usedUp, long   int // starts that used up a quota; long attempts that ended
}

// A modelQuota counts the requests of a lane's latest period.
type modelQuota struct {
	Quota
	since Time
	used  int32
}

func (q *modelQuota) isUsedUp(now Time) bool {
	return q != nil && q.used >= q.Starts && now < q.since+Time(q.Seconds)*1000
}

type logged struct {
	index uint64
	id    ID
}

type delivery struct {
	k        LaneKey
	item     Item
	logIndex uint64
	state    itemState // itemStored stands for waiting
	returned bool      // out of log order, so it may be settled late
	place    int       // in ids
	begun    Time

	overtaken int // see countOvertaken
}

func (d *delivery) lane() laneID { return laneID{d.k, d.item.Unpaced} }

type pageRead struct {
	PageRequest
	Page
	read bool
}

func newModel(o Options, pick func(int) int) *model {
	return &model{
		s: New(o), pick: pick, now: 1_700_000_000_000, next: 1, written: 1,
		disk: map[LaneKey]map[ID]Item{}, live: map[ID]*delivery{},
		flights:   map[laneID]int{},
		suspended: map[uint64]bool{}, quotas: map[LaneKey]*modelQuota{},
	}
}

func (m *model) lane() LaneKey {
	if m.hot < 4 && m.pick(8) != 0 {
		return LaneKey{Account: uint64(m.hot / 2), Destination: uint64(m.hot % 2)}
	}
	return LaneKey{Account: uint64(m.pick(2)), Destination: uint64(m.pick(2))}
}

// url picks a delivery's URL at random. One URL gets half of the deliveries.
func (m *model) url() uint64 {
	if m.urls == 0 || m.pick(2) == 0 {
		return uint64(min(m.urls, 1))
	}
	return uint64(m.pick(m.urls + 1))
}

// soon draws a due time: often now, sometimes ties, sometimes far away.
func (m *model) soon() Time {
	switch m.pick(8) {
	case 0:
		return m.now - Time(m.pick(3000))
	case 1:
		return m.now + Time(m.pick(50))
	case 2:
		return m.now + Time(m.pick(10_000))
	case 3:
		return m.now + Time(m.pick(20_000_000))
	default:
		return m.now
	}
}

func (m *model) newID() ID {
	var id ID
	for {
		binary.BigEndian.PutUint32(id[:], uint32(m.pick(1<<20)))
		if m.live[id] == nil {
			return id
		}
	}
}

func (m *model) remember(d *delivery) {
	d.place = len(m.ids)
	m.ids = append(m.ids, d.item.ID)
	m.live[d.item.ID] = d
}

func (m *model) forget(d *delivery) {
	last := len(m.ids) - 1
	m.ids[d.place] = m.ids[last]
	m.live[m.ids[d.place]].place = d.place
	m.ids = m.ids[:last]
	delete(m.live, d.item.ID)
}

func (m *model) put(k LaneKey, it Item) {
	if m.disk[k] == nil {
		m.disk[k] = map[ID]Item{}
	}
	m.disk[k][it.ID] = it
}

// accept models a send, which stays in memory until the log is applied.
func (m *model) accept() error {
	for range 1 + m.pick(20) {
		d := &delivery{k: m.lane(), item: Item{ID: m.newID(), Due: m.soon(), Attempt: 1, URL: m.url()}, logIndex: m.next, state: itemStored}
		d.item.Unpaced = m.pick(4) < m.unpaced
		m.remember(d)
		m.log = append(m.log, logged{m.next, d.item.ID})
		it := d.item
		it.Route = uint8(it.URL % 4) // only Add reads it
		m.s.Add(d.k, it, m.next, m.now)
		if m.pick(3) == 0 {
			m.next++ // several deliveries may share an entry
		}
	}
	m.next++
	return nil
}

// apply writes a part of the log to disk; the watermark follows later.
func (m *model) apply() error {
	n := m.pick(len(m.log) + 1)
	for n < len(m.log) && n > 0 && m.log[n].index == m.log[n-1].index {
		n++ // an entry is applied whole
	}
	for _, e := range m.log[:n] {
		if d := m.live[e.id]; d != nil && d.logIndex == e.index {
			m.put(d.k, d.item)
		}
		m.written = e.index + 1
	}
	m.log = slices.Delete(m.log, 0, n)
	return nil
}

func (m *model) watermark() error {
	m.s.StoredBelow(m.written - uint64(m.pick(2)))
	return nil
}

func (m *model) startOne() error {
	d, ok := m.s.Next(m.now)
	if !ok {
		return nil
	}
	m.started++
	l, k := m.live[d.Item.ID], laneID{d.Lane, d.Item.Unpaced}
	if l != nil && d.Item.URL == 0 {
		d.Item.URL = l.item.URL // its URL has no state of its own
	}
	switch {
	case l == nil:
		return fmt.Errorf("started %v, which has already finished", d)
	case l.state != itemStored:
		return fmt.Errorf("started %v twice", d)
	case l.item != d.Item || l.k != d.Lane:
		return fmt.Errorf("started %v, want %v in %v", d, l.item, l.k)
	case d.Item.Due > m.now:
		return fmt.Errorf("started %v early, now %d", d, m.now)
	case m.suspended[d.Lane.Account]:
		return fmt.Errorf("started %v of an account that is suspended", d)
	case m.quotas[d.Lane].isUsedUp(m.now):
		return fmt.Errorf("started %v beyond its quota %+v, now %d", d, m.quotas[d.Lane], m.now)
	case m.flights[k]-int(m.s.lanes.at(m.s.byKey[k]).overlong) >= m.s.opts.LaneConcurrency, m.flights[k]-int(m.s.lanes.at(m.s.byKey[k]).long) >= overlongShare*m.s.opts.LaneConcurrency:
		return fmt.Errorf("started %v over the limit of its lane", d)
	}
	l.state, l.begun, l.overtaken = itemInFlight, m.now, 0
	m.flights[k]++
	if q := m.quotas[d.Lane]; q != nil {
		if q.used == 0 || m.now >= q.since+Time(q.Seconds)*1000 {
			q.since, q.used = m.now, 0
		}
		if q.used++; q.used == q.Starts {
			m.usedUp++
		}
	}
	return m.countOvertaken(l)
}

// maxOvertaken is how many later first attempts of its lane may pass one that could start.
const maxOvertaken = 3

// countOvertaken counts a start against the first attempts that it has passed. It leaves out the URLs and
// lanes with hanging attempts, which try their newest deliveries.
func (m *model) countOvertaken(started *delivery) error {
	if u := m.urlOf(started); started.item.Class != Fresh || u.band != bandUnknown || u.tail != 0 || m.s.fair.hangs(m.s.lanes.at(u.lane)) {
		return nil
	}
	for id, d := range m.live {
		if d.lane() != started.lane() || d.item.Class != Fresh || d.item.Due >= started.item.Due-tickMs {
			continue
		}
		if u := m.urlOf(d); m.s.items.at(m.s.byID[id]).waiting() && u.ready && u.band == bandUnknown {
			d.overtaken++
			if d.overtaken > maxOvertaken {
				return fmt.Errorf("%v was overtaken %d times, last by %v", d.item, d.overtaken, started.item)
			}
		}
	}
	return nil
}

// refund takes an attempt that made no request out of its lane's count.
func (m *model) refund(d *delivery) {
	if q := m.quotas[d.k]; q != nil && q.used > 0 && d.begun >= q.since {
		q.used--
	}
}

// limit sets, changes, resets or removes the quota of a lane.
func (m *model) limit() error {
	k := m.lane()
	q := cmp.Or(m.quotas[k], new(modelQuota))
	switch m.pick(4) {
	case 0:
		q.Quota, m.quotas[k] = Quota{Starts: int32(1 + m.pick(20)), Seconds: int32(1 + m.pick(100))}, q
		m.s.SetLimits(k, LaneLimits{Quota: q.Quota}, m.now)
	case 1:
		q.used = 0
		m.s.SetQuotaUsage(k, QuotaUsage{Period: m.s.QuotaUsage(k, m.now).Period + 1}, m.now)
	default:
		delete(m.quotas, k)
		m.s.SetLimits(k, LaneLimits{}, m.now)
	}
	return nil
}

// expectLong gives an attempt in flight a long timeout.
func (m *model) expectLong() error {
	if d := m.some(itemInFlight); d != nil && d.k.Destination == 1 { // other lanes keep their tails
		m.s.ExpectLong(d.item.ID, m.now)
		m.s.Streams(d.item.ID, m.now)
	}
	return nil
}

func (m *model) start() error {
	for range 1 + m.pick(10) {
		if err := m.startOne(); err != nil {
			return err
		}
	}
	return nil
}

// some looks for a live delivery in one of the given states.
func (m *model) some(states ...itemState) *delivery {
	if len(m.ids) == 0 {
		return nil
	}
	from := m.pick(len(m.ids))
	for i := range m.ids {
		if d := m.live[m.ids[(from+i)%len(m.ids)]]; slices.Contains(states, d.state) {
			return d
		}
	}
	return nil
}

func (m *model) end() error {
	for range 1 + m.pick(8) {
		if d := m.some(itemInFlight); d != nil {
			d.state = itemUnrecorded
			m.flights[d.lane()]--
			m.long += int(b2i(m.s.items.at(m.s.byID[d.item.ID]).isLong()))
			e := m.ended()
			if m.s.Done(d.k, d.item.ID, e, m.now); e == (Ended{}) {
				m.refund(d)
			}
		}
	}
	return nil
}

// ended returns a result without a verdict. Adaptive limits have their own tests.
func (m *model) ended() Ended { return Ended{Took: time.Duration(m.pick(100)) * time.Millisecond} }

// record applies a result. Sometimes it picks a running or waiting delivery, as a cancellation
// does.
func (m *model) record() error {
	for range 1 + m.pick(8) {
		d := m.some(itemUnrecorded)
		if m.pick(10) == 0 {
			d = m.some(itemInFlight, itemStored)
		}
		if d == nil {
			continue
		}
		m.recordOne(d, m.pick(3) == 0)
	}
	return nil
}

func (m *model) recordOne(d *delivery, retry bool) {
	if d.state == itemInFlight {
		m.flights[d.lane()]--
	}
	delete(m.disk[d.k], d.item.ID)
	m.s.Recorded(d.k, d.item.ID)
	if !retry {
		m.forget(d)
		return
	}
	d.item.Due, d.item.Attempt, d.logIndex, d.state = m.soon(), d.item.Attempt+1, 0, itemStored
	d.item.Class = Retry + Class(m.pick(8)/7)
	m.put(d.k, d.item)
	m.s.Add(d.k, d.item, 0, m.now)
}

// claim makes or releases the claims of attempts in flight. A refused delivery waits again.
func (m *model) claim() error {
	for range 1 + m.pick(8) {
		d := m.some(itemInFlight)
		if d == nil {
			break
		}
		m.s.Release(d.item.ID, m.now)
		payload := m.pick(20)
		c := Claim{Group: d.k.Account, Payload: num(payload), Bytes: int64(payload), Handshake: payload%5 == 0}
		if payload%7 == 1 {
			c.Outage = ProxyDown + Reason(payload/7)
		}
		if c.Handshake || c.Outage != 0 || !m.s.Admit(d.item.ID, c) {
			d.state, d.returned = itemStored, true
			m.flights[d.lane()]--
			m.refund(d)
			m.s.Defer(d.item.ID, c, m.now)
		}
	}
	return nil
}

func (m *model) ask() error {
	if p, ok := m.s.NextPage(); ok {
		m.reads = append(m.reads, &pageRead{PageRequest: p})
	}
	return nil
}

func (m *model) read() error {
	if len(m.reads) == 0 {
		return nil
	}
	p := m.reads[m.pick(len(m.reads))]
	if p.read {
		return nil
	}
	p.read = true
	var all []Item
	for _, it := range m.disk[p.Lane] {
		if it.Position().Compare(p.From) >= 0 && it.Unpaced == p.Unpaced {
			all = append(all, it)
		}
	}
	slices.SortFunc(all, func(a, b Item) int { return a.Position().Compare(b.Position()) })
	if p.Before != (Position{}) {
		p.Page = readBackwards(all, p.PageRequest, 2*p.Limit, func(Item) bool { return false })
		m.tailItems += len(p.Items)
		return nil
	}
	for i, it := range all {
		if p.More = len(p.Items) == p.Limit || i == 2*p.Limit; p.More {
			p.Next = it.Position()
			break
		}
		if p.URL == 0 || p.URL == it.URL {
			p.Items = append(p.Items, it)
		}
	}
	return nil
}

func (m *model) answer() error {
	if len(m.reads) == 0 {
		return nil
	}
	i := m.pick(len(m.reads))
	p := m.reads[i]
	if !p.read && m.pick(4) != 0 {
		return nil
	}
	m.reads = slices.Delete(m.reads, i, i+1)
	if !p.read {
		m.s.FailPage(p.PageRequest, m.now)
		return nil
	}
	for _, it := range p.Items {
		if d := m.live[it.ID]; d == nil || d.item != it || d.state != itemStored {
			m.stale++
		}
	}
	m.s.AddPage(p.PageRequest, p.Page, m.now)
	return nil
}

func (m *model) suspend() error {
	account := uint64(m.pick(2))
	if m.suspended[account] = m.pick(3) == 0; m.suspended[account] {
		m.s.Suspend(account)
	} else {
		m.s.Resume(account, m.now)
		for _, r := range m.s.byKey {
			m.s.lanes.at(r).pacer.pace = 0 // slow start has its own tests and would stall this one
		}
	}
	return nil
}

func (m *model) tick() error {
	switch m.pick(40) {
	case 0:
		m.behind = max(m.behind, m.now+2*tickMs)
		m.now -= Time(m.pick(2000))
		for k, q := range m.quotas { // the scheduler moves a period back when it next reads it
			q.since = min(q.since, m.now)
			m.s.QuotaUsage(k, m.now)
		}
	case 1:
		m.now += Time(m.pick(40_000_000))
	case 2, 3:
		m.now += Time(m.pick(10_000))
	default:
		m.now += Time(m.pick(30))
	}
	m.wake()
	return nil
}

func (m *model) wake() {
	m.s.Wake(m.now)
	for _, id := range m.s.Evicted() {
		d := m.live[id]
		d.state = itemUnrecorded
		m.flights[d.lane()]--
		m.s.Done(d.k, id, Ended{Took: LongAfter}, m.now)
	}
}

// step performs one random action. The weights change occasionally, to produce the hard cases:
// floods, stalled disks, very slow pages and bursts of results.
func (m *model) step() error {
	actions := [...]func() error{
		m.accept, m.apply, m.watermark, m.start, m.end, m.record,
		m.ask, m.read, m.answer, m.tick, m.suspend, m.claim, m.limit, m.expectLong,
	}
	if m.pick(60) == 0 || m.weighted == nil {
		m.weighted = make([]int, 0, 64)
		for i := range actions {
			for range 1 << m.pick(4) {
				m.weighted = append(m.weighted, i)
			}
		}
		m.hot = m.pick(8)
	}
	i := m.weighted[m.pick(len(m.weighted))]
	if i == 0 && len(m.live) > 300 {
		i = 3
	}
	return actions[i]()
}

// check compares the scheduler with the model.
func (m *model) check() error {
	if err := invariants(m.s); err != nil {
		return err
	}
	for k, q := range m.quotas {
		if got := m.s.usages[k]; got.Starts != q.used || q.used > 0 && got.Since != q.since {
			return fmt.Errorf("the quota of %v has the usage %+v, want %+v", k, got, *q)
		}
	}
	unflushed := 0
	for id, d := range m.live {
		i, inMemory := m.s.byID[id]
		if d.state != itemStored {
			if !inMemory || m.s.items.at(i).state != d.state {
				return fmt.Errorf("%x is busy, but the scheduler does not know", id)
			}
			continue
		}
		if d.logIndex >= m.s.heads.storedBelow || d.returned {
			unflushed++
		}
		if inMemory {
			if n := m.s.items.at(i); n.item(d.item.URL, m.s.urls.at(n.url).isUnpaced()) != d.item || n.isBusy() {
				return fmt.Errorf("%x waits as %+v, the scheduler has %+v", id, d.item, n)
			}
			continue
		}
		u, l := m.urlOf(d), m.s.lanes.at(m.s.byKey[d.lane()])
		rest := m.s.urls.at(l.rest)
		isAhead := func(u *url) bool { return u.onDisk && d.item.Position().Compare(u.diskNext) >= 0 }
		switch {
		case d.logIndex >= m.s.heads.storedBelow:
			return fmt.Errorf("%x is neither on disk nor in memory", id)
		case !isAhead(u) && !isAhead(rest) && !(l.missing && d.item.Position().Compare(l.missingFrom) >= 0):
			return fmt.Errorf("%x due %d of URL %d in lane %v is neither in memory nor where its URL (on disk %t from %d) or its lane (%t from %d, missing %t from %d) will look for it", id, d.item.Due, d.item.URL, d.k, u.onDisk, u.diskNext.Due, rest.onDisk, rest.diskNext.Due, l.missing, l.missingFrom.Due)
		case m.disk[d.k][id] != d.item:
			return fmt.Errorf("%x is not in memory and not on disk", id)
		}
	}
	if st := m.s.Stats(); !m.s.heads.unsettled() && st.InMemoryItems > unflushed {
		return fmt.Errorf("%d in-memory items in memory, want at most %d", st.InMemoryItems, unflushed)
	}
	return m.checkOldest()
}

// urlOf returns the state of a delivery's URL, or the shared queue.
func (m *model) urlOf(d *delivery) *url {
	if i, ok := m.s.byID[d.item.ID]; ok {
		return m.s.urls.at(m.s.items.at(i).url)
	}
	r, ok := m.s.byURL[d.lane().url(d.item.URL)]
	if !ok {
		r = m.s.byURL[d.lane().url(0)]
	}
	return m.s.urls.at(r)
}

// checkOldest recomputes OldestDue from the heads of the URLs. A head that became due since the
// latest Wake may be missing.
func (m *model) checkOldest() error {
	got, ok := m.s.OldestDue(m.now)
	want, any := Time(0), false
	for _, r := range m.s.byURL {
		due, waits := m.s.heads.first(m.s.urls.at(r))
		if inHeap := *m.s.duePlaces.at(uint32(r)) != 0; waits && due <= m.now && inHeap && (!any || due < want) {
			want, any = due, true
		}
	}
	for _, i := range m.s.byID {
		if n := m.s.items.at(i); n.state == itemDeferred && n.due <= m.now && (!any || n.due < want) {
			want, any = n.due, true
		}
	}
	if ok != any || ok && got != want {
		return fmt.Errorf("oldest due is %d (%t), want %d (%t)", got, ok, want, any)
	}
	return nil
}

// maxRereads is how often a page may be read while no time passes and nothing starts.
const maxRereads = 8

// settle does all work possible at the current time, and checks that no startable item remains.
func (m *model) settle() error {
	for {
		before := m.started
		for {
			at, ok := m.s.NextWake()
			if !ok || at > m.now {
				break
			}
			m.wake()
		}
		for reads := make(map[PageRequest]int); ; {
			m.ask()
			if len(m.reads) == 0 {
				break
			}
			p := m.reads[len(m.reads)-1].PageRequest
			reads[p]++
			if reads[p] > maxRereads {
				return fmt.Errorf("%+v was read %d times", p, reads[p])
			}
			for len(m.reads) > 0 {
				m.read()
				m.answer()
			}
		}
		for more := true; more; {
			n := m.started
			if err := m.startOne(); err != nil {
				return err
			}
			more = m.started > n
		}
		if m.started == before {
			break
		}
	}
	if m.now <= m.behind {
		return nil
	}
	for id, d := range m.live {
		l, u := m.s.lanes.at(m.s.byKey[d.lane()]), m.urlOf(d)
		late := d.item.Due <= m.now-tickMs && u.pageAt <= m.now-tickMs &&
			max(u.control.heldUntil(m.now), l.control.heldUntil(m.now)) <= m.now-tickMs
		rest := m.s.urls.at(l.rest)
		if _, inMemory := m.s.byID[id]; !inMemory && (rest.onDisk && m.now <= max(rest.pageAt, rest.pagedAt+restPause)+tickMs || l.missing && m.now <= l.rewoundAt+rewindPause+tickMs) {
			late = false // its lane has other items to start, and reads the next page soon
		}
		if m.s.items.at(m.s.byID[id]).state == itemDeferred || m.awaitsOffer(u) || m.awaitsOffer(rest) {
			continue // drain shows that it resumes
		}
		if m.quotas[d.k] != nil && inWheel(m.s.laneWheel, uint32(m.s.byKey[d.lane()])) ||
			max(u.band, rest.band) == bandLong && (u.stopped || rest.stopped || l.longFull || m.s.fair.spareLongSlots(m.s.accounts.at(l.account).longSlots) == 0) {
			continue // the same
		}
		if d.state == itemStored && late && !m.suspended[d.k.Account] && m.flights[d.lane()] < m.s.opts.LaneConcurrency && (u.flights == 0 || m.urls == 0) {
			return fmt.Errorf("%x was due at %d, its lane has space, now %d: %+v; rest on disk %t from %d, page %d at %d, paged %d, missing %t from %d, rewound %d, held %d", id, d.item.Due, m.now, *u, rest.onDisk, rest.diskNext.Due, rest.page, rest.pageAt, rest.pagedAt, l.missing, l.missingFrom.Due, l.rewoundAt, rest.stored.count)
		}
	}
	return nil
}

func (m *model) awaitsOffer(u *url) bool {
	for r, d := range m.s.deferred.byURL {
		if m.s.urls.at(r) == u {
			return d.wait != nil
		}
	}
	return false
}

// drain finishes all live deliveries.
func (m *model) drain() error {
	m.now = max(m.now, 1_700_000_000_000) // the clock may have been set back a lot
	for account := range m.suspended {
		m.s.Resume(account, m.now)
	}
	clear(m.suspended)
	for round := 0; len(m.live) > 0; round++ {
		if round == 5000 { // a small quota takes many rounds for each delivery
			for k := range m.quotas {
				delete(m.quotas, k)
				m.s.SetLimits(k, LaneLimits{}, m.now)
			}
		}
		if round > 10_000 {
			return fmt.Errorf("%d deliveries do not end", len(m.live))
		}
		if err := m.settle(); err != nil {
			return err
		}
		for _, id := range slices.Clone(m.ids) {
			if d := m.live[id]; d.state != itemStored {
				m.recordOne(d, false)
			}
		}
		m.apply()
		m.s.StoredBelow(m.written)
		if at, ok := m.s.NextWake(); ok {
			m.now = max(m.now, at)
		}
	}
	// A lane learns that its disk queue is empty only from a page.
	for m.s.Stats().Lanes+m.s.Stats().IdleLanes > 0 {
		if err := m.settle(); err != nil {
			return err
		}
		at, ok := m.s.NextWake()
		if !ok && m.s.Stats().Lanes+m.s.Stats().IdleLanes > 0 {
			return fmt.Errorf("nothing to wait for, but %+v", m.s.Stats())
		}
		m.now = max(m.now, at)
	}
	return emptiness(m.s)
}

func (m *model) run(steps, checkEvery int) error {
	for n := range steps {
		err := m.step()
		if err == nil && n%checkEvery == 0 {
			err = m.check()
		}
		if err == nil && n%389 == 388 {
			err = m.settle()
		}
		if err != nil {
			return fmt.Errorf("step %d: %w", n, err)
		}
	}
	if err := m.check(); err != nil {
		return err
	}
	return m.drain()
}

// tight has limits low enough for a small model to reach them.
var tight = Options{LaneConcurrency: 5, InitialConcurrency: 5, HeadItems: 16, PageItems: 6, MemoryItems: 60, URLs: 3, PayloadBytes: 40, LongSlots: 6}

// The scheduler starts each pending attempt once and never early, and loses none between memory and disk. A suspended
// account starts no attempt, and loses no delivery.
func TestEveryDeliveryIsStartedOnceAndNoneIsLost(t *testing.T) {
	randtest.Check(t, func(t *rapid.T) {
		small := rapid.IntRange(0, 1<<20)
		pick := func(n int) int { return small.Draw(t, "n") % n }
		steps := rapid.IntRange(1, 150).Draw(t, "steps")
		m := newModel(tight, pick)
		m.urls = rapid.IntRange(0, 5).Draw(t, "URLs")
		m.unpaced = rapid.IntRange(0, 4).Draw(t, "unpaced")
		if err := m.run(steps, 1); err != nil {
			t.Fatal(err)
		}
	})
}

// TestEveryDeliveryIsStartedOnceAtLength runs the model with long histories and does not shrink failures.
// HAREPOST_SCHEDULER_STEPS sets the number of steps; HAREPOST_SEED repeats a history. No period may have more
// attempts than its quota, unless the period lasts one second.
func TestEveryDeliveryIsStartedOnceAtLength(t *testing.T) {
	steps := randtest.Number(t, "HAREPOST_SCHEDULER_STEPS", 40_000)
	seed := randtest.Seed(t)
	const history = 4000
	started, stale, tailItems, usedUp, long := 0, 0, 0, 0, 0
	isMissingCases := func() bool { return min(stale, tailItems, usedUp, long) == 0 }
	for ; steps > 0 || isMissingCases() && steps > -100*history; steps -= history {
		t.Logf("HAREPOST_SEED=%d", seed)
		rnd := rand.New(rand.NewPCG(seed, 0))
		o := tight
		o.LaneConcurrency = 1 + rnd.IntN(20)
		o.InitialConcurrency = o.LaneConcurrency
		o.HeadItems = 16 + rnd.IntN(30)
		o.PageItems = 1 + rnd.IntN(20)
		o.URLs = 2 + rnd.IntN(6)
		m := newModel(o, rnd.IntN)
		m.urls, m.unpaced = rnd.IntN(8), rnd.IntN(3)
		if seed%3 == 0 { // half of the deliveries have a URL of their own
			m.urls, m.s.opts.URLs = 1<<20, 10+rnd.IntN(100)
		}
		if err := m.run(history, 20); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		started, stale, tailItems = started+m.started, stale+m.stale, tailItems+m.tailItems
		usedUp, long = usedUp+m.usedUp, long+m.long
		seed++
	}
	t.Logf("%d attempts started, %d stale entries in pages, %d entries in reversed pages", started, stale, tailItems)
	t.Logf("%d quotas used up, %d long attempts", usedUp, long)
	if isMissingCases() {
		t.Error("one of these counts is 0: the model does not reach the hard cases")
	}
}
