package stats

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

const (
	// SuccessMemory is how long the last success of a lane without failures is known at least.
	SuccessMemory = time.Minute

	maxLanes           = 1 << 15 // of an account, in each map of its laneResults
	maxURLStreaks      = 8       // of a lane
	maxDeliveryStreaks = 8       // of a lane

	// sharedLimitURLs is the number of URLs with 429 from which their host's rate limit is the likely cause.
	sharedLimitURLs = 4
)

// A Streak is a run of failed attempts without a success. Its times are Unix milliseconds.
type Streak struct {
	First, Last int64 // 0 if there is no failure
	RetryAt     int64 // the latest retry that the failures have planned, or 0
	Code        string
	HTTPStatus  int         // of the last failure, as is Code
	Delivery    delivery.ID // the one that has had all of the failures; zero if there are several

	hung int32 // how long the first attempt had waited for its receiver; it is not saved
}

// Began returns when the trouble began. An attempt that hangs shows it long before it fails, but a single
// failure stays well below SuccessMemory.
func (s *Streak) Began() int64 { return s.First - int64(s.hung) }

func (s *Streak) add(at *state.Attempted, made *delivery.Attempt) {
	code, _, _ := strings.Cut(made.Error, ":")
	if s.First == 0 {
		s.Delivery = at.ID
		if made.Failure == delivery.MayHaveWorked {
			s.hung = int32(min(made.Latency, SuccessMemory/2).Milliseconds())
		}
	} else if s.Delivery != at.ID {
		s.Delivery = delivery.ID{}
	}
	s.First, s.Last, s.HTTPStatus = min(cmp.Or(s.First, at.At), at.At), at.At, made.HTTPStatus
	if at.Status == delivery.Retrying {
		s.RetryAt = max(s.RetryAt, at.NextDue)
	}
	if code != s.Code {
		s.Code = strings.Clone(code)
	}
}

// isExpired reports whether a day has passed since the last failure and its retry.
func (s *Streak) isExpired(now int64) bool {
	return now-max(s.Last, s.RetryAt) > Buckets*BucketLength.Milliseconds()
}

// A URLStreak is the streak of one URL of a lane.
type URLStreak struct {
	Streak
	URL      uint64 // its hash
	Isolated bool   // another URL has succeeded between two of its failures
}

// A DeliveryStreak is the streak of a delivery that has failed so often that it would have ended with
// [delivery.BriefAttempts], or may have done its work, and is retried.
// A 429 does not count, because a limit refuses whichever comes next.
type DeliveryStreak struct {
	Streak
	Isolated  bool // another delivery has succeeded between two of these failures
	IsOrdered bool // it has an ordering key
}

// A FailingLane is a lane of sends with a URL or a delivery whose last attempt has failed.
type FailingLane struct {
	state.Lane
	Name        lane.Name
	LastSuccess int64  // Unix milliseconds; 0 if it is not known
	Whole       Streak // since the last success of any URL
	URLs        []URLStreak
	Deliveries  []DeliveryStreak // at most maxDeliveryStreaks of them
}

func (f *FailingLane) isEmpty() bool { return len(f.URLs)+len(f.Deliveries) == 0 }

// laneResults has the last results of an account's lanes of sends, by destination. Counting the end
// of the log again leaves it as it is, so it needs no index.
type laneResults struct {
	succeededAt map[uint64]int64
	failing     map[uint64]*FailingLane
}

func (c *Collector) resultsOf(a account.ID) *laneResults {
	r := c.lanes[a]
	if r == nil {
		r = &laneResults{make(map[uint64]int64), make(map[uint64]*FailingLane)}
		c.lanes[a] = r
	}
	return r
}

// countResult notes the attempt of a send. The caller holds mu.
func (c *Collector) countResult(e *state.Entry) {
	at := &e.Attempted
	destination, record, attempt := e.AttemptRecords()
	if record == nil || at.Late {
		return
	}
	r := c.resultsOf(at.Account)
	f := r.failing[destination]
	if at.Succeeded && f == nil {
		r.noteSuccess(destination, at.At)
		return
	}
	url, _ := delivery.ReadURLHash(record) // the attempt has decoded the record
	isURL := func(s URLStreak) bool { return s.URL == url }
	if f != nil && at.Status != delivery.Retrying {
		f.Deliveries = slices.DeleteFunc(f.Deliveries, func(s DeliveryStreak) bool { return s.Delivery == at.ID })
	}
	if at.Succeeded {
		f.forgetSharedLimit()
		f.LastSuccess, f.Whole, f.URLs = at.At, Streak{}, slices.DeleteFunc(f.URLs, isURL)
		if f.isEmpty() {
			delete(r.failing, destination)
			r.noteSuccess(destination, at.At)
		}
		return
	}
	made := delivery.ReadAttempt(new(wire.NewReader(attempt)))
	if made.IsUnsent() {
		return
	}
	if f == nil {
		f = r.beginFailing(state.Lane{Account: at.Account, Destination: destination}, record)
	}
	i := slices.IndexFunc(f.URLs, isURL)
	if i < 0 {
		i = f.addURL(url)
	}
	s := &f.URLs[i]
	s.Isolated = s.Isolated || f.hasSucceededSince(&s.Streak, at)
	s.add(at, &made)
	isSuspect := made.Number >= delivery.BriefAttempts || made.Failure == delivery.MayHaveWorked
	if at.Status == delivery.Retrying && isSuspect && made.HTTPStatus != http.StatusTooManyRequests {
		d := f.streakOf(at, record)
		d.Isolated = d.Isolated || f.hasSucceededSince(&d.Streak, at) || s.Isolated && s.Delivery == at.ID
		d.add(at, &made)
		if d.Isolated {
			return // its failure says nothing about the receiver
		}
	}
	f.Whole.add(at, &made)
}

// hasSucceededSince reports whether the lane has had a success between the start of a streak and an attempt.
func (f *FailingLane) hasSucceededSince(s *Streak, at *state.Attempted) bool {
	return s.First != 0 && s.First < f.LastSuccess && f.LastSuccess <= at.At
}

// streakOf returns the streak of a delivery. It returns a new one that is not kept if the list is full, so that
// those in the list can last.
func (f *FailingLane) streakOf(at *state.Attempted, record []byte) *DeliveryStreak {
	if i := slices.IndexFunc(f.Deliveries, func(s DeliveryStreak) bool { return s.Delivery == at.ID }); i >= 0 {
		return &f.Deliveries[i]
	}
	f.Deliveries = slices.DeleteFunc(f.Deliveries, func(s DeliveryStreak) bool { // canceled, or held up
		return len(f.Deliveries) == maxDeliveryStreaks && at.At-s.RetryAt > SuccessMemory.Milliseconds()
	})
	if len(f.Deliveries) == maxDeliveryStreaks {
		return new(DeliveryStreak)
	}
	f.Deliveries = append(f.Deliveries, DeliveryStreak{IsOrdered: decodeRecord(record).OrderingKey != ""})
	return &f.Deliveries[len(f.Deliveries)-1]
}

func decodeRecord(record []byte) *delivery.Record {
	var rec delivery.Record
	_ = (&delivery.Row{Record: record}).DecodeRecord(&rec) // the attempt has decoded it
	return &rec
}

// forgetSharedLimit drops the streaks of 429 if many URLs have one. A host's limit refuses whichever URL comes
// next, so one can be unlucky for minutes. The scheduler knows such a limit too, but not in a new term.
func (f *FailingLane) forgetSharedLimit() {
	isLimited := func(s URLStreak) bool { return s.HTTPStatus == http.StatusTooManyRequests }
	limited := 0
	for _, s := range f.URLs {
		if isLimited(s) {
			limited++
		}
	}
	if limited >= sharedLimitURLs {
		f.URLs = slices.DeleteFunc(f.URLs, isLimited)
	}
}

func (r *laneResults) noteSuccess(destination uint64, at int64) {
	makeSpace(r.succeededAt)
	r.succeededAt[destination] = at
}

// beginFailing adds the lane of a delivery's record to the failing ones.
func (r *laneResults) beginFailing(l state.Lane, record []byte) *FailingLane {
	makeSpace(r.failing)
	r.failing[l.Destination] = &FailingLane{Lane: l, Name: lane.NameOf(decodeRecord(record)), LastSuccess: r.succeededAt[l.Destination]}
	return r.failing[l.Destination]
}

// makeSpace deletes an arbitrary lane from a full map.
func makeSpace[V any](m map[uint64]V) {
	if len(m) < maxLanes {
		return
	}
	for destination := range m {
		delete(m, destination)
		return
	}
}

// addURL returns the index of a new streak. In a full list it replaces the one that is the least
// likely to last.
func (f *FailingLane) addURL(url uint64) int {
	if len(f.URLs) == maxURLStreaks {
		weakest := slices.MinFunc(f.URLs, func(x, y URLStreak) int {
			return cmp.Or(cmp.Compare(x.Last-x.First, y.Last-y.First), cmp.Compare(y.Last, x.Last))
		})
		f.URLs = slices.DeleteFunc(f.URLs, func(s URLStreak) bool { return s.URL == weakest.URL })
	}
	f.URLs = append(f.URLs, URLStreak{URL: url})
	return len(f.URLs) - 1
}

// FailingLanes returns the failing lanes of an account, or of all for Server.
func (c *Collector) FailingLanes(a account.ID) (list []FailingLane) {
	c.eachResults(a, func(_ account.ID, r *laneResults) {
		for _, f := range r.failing {
			list = append(list, *f)
			list[len(list)-1].URLs, list[len(list)-1].Deliveries = slices.Clone(f.URLs), slices.Clone(f.Deliveries)
		}
	})
	return list
}

// StreakAt returns the failures of a lane of sends since its last success.
func (c *Collector) StreakAt(l state.Lane) Streak {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.failingLane(l); f != nil {
		return f.Whole
	}
	return Streak{}
}

// failingLane returns nil if a lane has no failures. The caller holds mu.
func (c *Collector) failingLane(l state.Lane) *FailingLane {
	if r := c.lanes[l.Account]; r != nil {
		return r.failing[l.Destination]
	}
	return nil
}

// eachResults calls fn under the lock, and lets the applier run between two accounts.
func (c *Collector) eachResults(a account.ID, fn func(account.ID, *laneResults)) {
	accounts := []account.ID{a}
	if a == Server {
		c.locked(func() { accounts = slices.Collect(maps.Keys(c.lanes)) })
	}
	for _, a := range accounts {
		c.locked(func() {
			if r := c.lanes[a]; r != nil {
				fn(a, r)
			}
		})
	}
}
