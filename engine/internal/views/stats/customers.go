package stats

import (
	"cmp"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// maxSuspects bounds the suspects of an account. Beyond it a new one displaces an arbitrary other.
const maxSuspects = 1 << 17

// customerCounts is the part of a series that counts by application and endpoint.
type customerCounts struct {
	messages ranking // by application
	failures ranking // attempts by endpoint

	// suspects has the endpoints whose last attempt has failed, however few their failures are. It is
	// empty in the series of the server.
	suspects map[fanout.ID]suspect
}

type suspect struct {
	failures int64 // in a row
	until    int64 // Unix milliseconds: a day after its last failure or planned retry
	cleared  bool  // see Collector.SetCleared

	first, last int64 // Unix milliseconds of its run of failed attempts; 0 if none is known. They are not saved.
}

// maxRunGap is the longest time without an attempt that a run of failures survives. It is above the
// longest delay of the default retry schedule.
const maxRunGap = 24 * time.Hour

// runStart returns the first failure of the run that a failure at a time belongs to.
func (s *suspect) runStart(at int64) int64 {
	if s.first == 0 || at-s.last > maxRunGap.Milliseconds() || at < s.first {
		return at
	}
	return s.first
}

// add adds an event that is no success.
func (s suspect) add(ev *event) suspect {
	s.failures, s.cleared = s.failures+1, false
	s.until = max(s.until, max(ev.At, ev.NextDue)+Buckets*BucketLength.Milliseconds())
	// A failed resend leaves a delivery delivered. The others end it without a request, or at its receiver's wish.
	if ev.Status == delivery.Retrying || ev.Status == delivery.DeadLetter || ev.Status == delivery.Delivered {
		s.first, s.last = s.runStart(ev.At), ev.At
	}
	return s
}

// countCustomers adds an event of a message to a series.
func (c *Collector) countCustomers(s *series, ev *event, isOwn bool) {
	if s.customers == nil {
		s.customers = new(customerCounts)
	}
	cc := s.customers
	switch {
	case !ev.app.IsZero():
		cc.messages.add(Subject{ev.Account, ev.app}, hourOf(ev.At), c.core.TrustedNow)
	case ev.Succeeded:
		delete(cc.suspects, ev.Endpoint)
	case !ev.Test && !ev.Late && ev.Status != delivery.Canceled:
		if !ev.Unsent {
			cc.failures.add(Subject{ev.Account, ev.Endpoint}, hourOf(ev.At), c.core.TrustedNow)
		}
		if isOwn {
			cc.putSuspect(ev.Endpoint, cc.suspects[ev.Endpoint].add(ev))
		}
	}
}

func (cc *customerCounts) putSuspect(endpoint fanout.ID, s suspect) {
	if cc.suspects == nil {
		cc.suspects = make(map[fanout.ID]suspect)
	}
	cc.suspects[endpoint] = s
	if len(cc.suspects) <= maxSuspects {
		return
	}
	for other := range cc.suspects {
		if other != endpoint {
			delete(cc.suspects, other)
			return
		}
	}
}

type savedSuspect struct {
	endpoint fanout.ID
	suspect
}

func suspectFields(c *codec.Coder, s *savedSuspect) {
	c.Fixed(s.endpoint[:])
	c.Int64(&s.failures)
	c.Int64(&s.until)
}

// append appends the encoding of cc: both rankings, and then each suspect.
// It drops the suspects that have expired.
func (cc *customerCounts) append(dst []byte, trusted time.Time) []byte {
	dst = codec.Append(codec.Append(dst, &cc.messages, rankingFields), &cc.failures, rankingFields)
	for endpoint, s := range cc.suspects {
		if s.until < trusted.UnixMilli() {
			delete(cc.suspects, endpoint)
			continue
		}
		dst = codec.Append(dst, &savedSuspect{endpoint, s}, suspectFields)
	}
	return dst
}

// decodeCustomers reverses customerCounts.append. It returns nil for no bytes.
func decodeCustomers(encoded []byte) (*customerCounts, error) {
	if len(encoded) == 0 {
		return nil, nil
	}
	r := wire.NewReader(encoded)
	cc := &customerCounts{messages: codec.Read(&r, rankingFields), failures: codec.Read(&r, rankingFields)}
	for len(r.Rest()) > 0 && r.Err() == nil {
		s := codec.Read(&r, suspectFields)
		cc.putSuspect(s.endpoint, s.suspect)
	}
	return cc, r.Err()
}

// A Top lists subjects by their counts in the last 24 hours. They may have been deleted since.
type Top struct {
	List         []Ranked // the highest count first
	Exact        bool     // otherwise counts may be too low, and subjects with low counts missing
	CountedSince time.Time
}

// A Ranked is an item of a Top.
type Ranked struct {
	Subject
	Count int64

	// For an endpoint.
	FailuresInRow int64 // since its last success; 0 if it is no suspect
	Cleared       bool  // see Collector.SetCleared
}

// BusiestApps ranks the applications of an account, or of Server, by their messages.
func (c *Collector) BusiestApps(a account.ID) Top {
	top, counts := c.sum(a, func(cc *customerCounts) *ranking { return &cc.messages })
	return top.with(counts)
}

// FailedEndpoints ranks the endpoints of an account, or of Server, by their failed attempts. It also
// lists every suspect, which is an endpoint whose last attempt has failed.
func (c *Collector) FailedEndpoints(a account.ID) Top {
	top, counts := c.sum(a, func(cc *customerCounts) *ranking { return &cc.failures })
	c.eachSuspect(a, func(s Subject, found suspect) {
		top.List = append(top.List, Ranked{s, cmp.Or(counts[s], found.failures), found.failures, found.cleared})
		delete(counts, s)
	})
	return top.with(counts)
}

// suspectsOf returns the suspects of an account, which may be nil. The caller holds mu.
func (c *Collector) suspectsOf(a account.ID) map[fanout.ID]suspect {
	if s := c.series[a]; s != nil && s.customers != nil {
		return s.customers.suspects
	}
	return nil
}

// IsSuspect reports whether an endpoint's last attempt has failed.
func (c *Collector) IsSuspect(endpoint Subject) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, found := c.suspectsOf(endpoint.Account)[endpoint.ID]
	return found
}

// SuspectUntil returns the time a day after an endpoint's last failure or planned retry, if its last attempt has failed.
func (c *Collector) SuspectUntil(endpoint Subject) (until time.Time, isSuspect bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, isSuspect := c.suspectsOf(endpoint.Account)[endpoint.ID]
	return time.UnixMilli(s.until), isSuspect
}

// CountSuspects returns how many endpoints of an account have failed their last attempt.
func (c *Collector) CountSuspects(a account.ID) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.suspectsOf(a))
}

// FailingSince returns when the run of an endpoint's failures began, given one more that is not
// recorded yet. last is the failure before that one, if the run has any.
func (c *Collector) FailingSince(a account.ID, endpoint fanout.ID, failedAt time.Time) (since, last time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.suspectsOf(a)[endpoint]
	if start := s.runStart(failedAt.UnixMilli()); start != failedAt.UnixMilli() {
		return time.UnixMilli(start).UTC(), time.UnixMilli(s.last)
	}
	return failedAt, failedAt
}

// Recovered ends the run of an endpoint's failures, as with a success that is not recorded yet.
func (c *Collector) Recovered(a account.ID, endpoint fanout.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.suspectsOf(a), endpoint)
}

// SetCleared notes whether a suspect was found not to be down. The mark lasts until its next failure,
// and is not saved.
func (c *Collector) SetCleared(r *Ranked, cleared bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	suspects := c.suspectsOf(r.Account)
	if found, ok := suspects[r.ID]; ok && found.failures == r.FailuresInRow {
		found.cleared = cleared
		suspects[r.ID] = found
	}
}

// sum returns an empty Top, and the counts of the last day in one ranking of a series.
func (c *Collector) sum(a account.ID, of func(*customerCounts) *ranking) (top Top, counts map[Subject]int64) {
	var current, past []byte
	c.locked(func() {
		top.CountedSince = c.since
		if s := c.series[a]; s != nil && s.customers != nil {
			current, past = of(s.customers).appendHour(nil), of(s.customers).past
		}
	})
	counts, top.Exact = sumDay(append(current, past...), hourOf(c.core.Now().UnixMilli()))
	return top, counts
}

// with adds counts to the list, and sorts it.
func (t Top) with(counts map[Subject]int64) Top {
	for s, n := range counts {
		t.List = append(t.List, Ranked{Subject: s, Count: n})
	}
	slices.SortFunc(t.List, func(x, y Ranked) int {
		if x.Count != y.Count {
			return cmp.Compare(y.Count, x.Count)
		}
		return x.compare(&y.Subject)
	})
	return t
}

// stepsPerLock is how many series and suspects eachSuspect visits before it lets the applier run.
const stepsPerLock = 1024

// eachSuspect calls fn, under the lock, with the suspects of an account or of all.
func (c *Collector) eachSuspect(a account.ID, fn func(Subject, suspect)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	steps := 0
	step := func() {
		steps++
		if steps%stepsPerLock == 0 {
			c.mu.Unlock()
			c.mu.Lock()
		}
	}
	selected := c.series
	if a != Server {
		selected = map[account.ID]*series{a: c.series[a]}
	}
	for owner, s := range selected {
		if s != nil && s.customers != nil {
			for endpoint, found := range s.customers.suspects {
				fn(Subject{owner, endpoint}, found)
				step()
			}
		}
		step()
	}
}
