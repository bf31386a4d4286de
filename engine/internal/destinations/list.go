package destinations

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/schedbridge"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// A Destination describes one lane: an account's traffic to one scheme, host and port, or with one
// flow key.
type Destination struct {
	ID       uint64 // within the account
	Name     lane.Name
	Pending  int64 // in memory or on disk; includes InFlight, but not deliveries behind an ordering key
	InFlight int
	Limit    int // adaptive limit of attempts in flight; 0 without recent traffic

	Rate        float64 // configured attempts per second, or 0
	Parallelism int     // configured limit of concurrent attempts, or 0
	Paused      bool
	Pace        float64 // adaptive limit of attempts per second, or 0

	Breaker         scheduler.Breaker
	ProbeAt         time.Time // zero unless the breaker is open
	RetryAfterUntil time.Time // zero unless a Retry-After header is in effect
	FailingSince    time.Time // zero unless the last attempt failed

	OldestDue  time.Time // due time of the first waiting delivery; zero if none is waiting
	WaitingFor string    // why that delivery has not started
	HeldBy     string    // scope of that reason: "url", "host", "flow" or empty
	Behind     *Behind   // nil unless its limit on concurrent attempts makes it fall behind

	Successes, Failures int     // in the last minute
	Throughput          float64 // those attempts, per second
	P50, P99            time.Duration
	LastError           LaneError

	URLs *DestinationURLs // nil unless requested
}

// DestinationURLs lists the URLs of a destination that have deliveries, recent attempts or
// settings. Their Pending field counts only deliveries in memory; more may be on disk.
type DestinationURLs struct {
	List []Destination // at most MaxURLs, those with the most pending first
	More int           // number of URLs omitted from List
}

// OldestDueAge returns how long the first waiting delivery has been due.
func (d *Destination) OldestDueAge(now time.Time) time.Duration {
	if d.OldestDue.IsZero() {
		return 0
	}
	return max(now.Sub(d.OldestDue), 0)
}

// A DestinationState selects lanes.
type DestinationState uint8

// Values of DestinationState.
const (
	AnyDestination DestinationState = iota
	PausedDestination
	BrokenDestination  // its breaker is not closed
	FailingDestination // its last attempts failed
	WaitingDestination // a due delivery has not started
	BehindDestination  // see Destination.Behind
)

// A DestinationQuery selects the lanes of an account and their order. A zero field
// selects all.
type DestinationQuery struct {
	Host      string // matches no flows
	Prefix    string // prefix of the name; FlowPrefix is optional
	State     DestinationState
	URLs      bool // include the URLs of each lane
	ByPending bool // return a single page, largest backlog first; the default order is by ID
	After     uint64
	Limit     int
}

// Destinations returns a page of an account's destinations.
func (s *Service) Destinations(a account.ID, q DestinationQuery) (page []Destination, next uint64, err error) {
	st, err := s.core.BeginRead()
	if err != nil {
		return nil, 0, err
	}
	defer s.core.EndRead()
	p := destinationPage{query: q, now: s.core.Now()}
	s.eachLane(a, q.After, func(d *Destination) bool {
		p.add(d)
		return q.ByPending || !p.more && len(p.list) <= q.Limit // one more shows that a page follows
	})
	page, next = p.done()
	if q.URLs {
		for i := range page {
			s.addURLs(st, a, &page[i])
		}
	}
	return page, next, nil
}

// destinationPage collects the first query.Limit lanes that match a query.
type destinationPage struct {
	query DestinationQuery
	now   time.Time
	list  []Destination
	more  bool
}

func (p *destinationPage) add(d *Destination) {
	if !p.query.selects(d, p.now) {
		return
	}
	if p.more && p.compare(d, &p.list[p.query.Limit-1]) > 0 {
		return // d sorts after the end of a full page
	}
	p.list = append(p.list, *d)
	if len(p.list) >= 2*p.query.Limit+1 {
		p.cut()
	}
}

// compare defines the order of the page.
func (p *destinationPage) compare(x, y *Destination) int {
	if p.query.ByPending {
		return cmp.Or(cmp.Compare(y.Pending, x.Pending), x.OldestDue.Compare(y.OldestDue), cmp.Compare(x.ID, y.ID))
	}
	return cmp.Compare(x.ID, y.ID)
}

// cut sorts the list and truncates it to one page.
func (p *destinationPage) cut() {
	slices.SortFunc(p.list, func(x, y Destination) int { return p.compare(&x, &y) })
	if len(p.list) > p.query.Limit {
		clear(p.list[p.query.Limit:])
		p.list, p.more = p.list[:p.query.Limit], true
	}
}

func (p *destinationPage) done() (page []Destination, next uint64) {
	p.cut()
	if p.more && !p.query.ByPending {
		next = p.list[len(p.list)-1].ID
	}
	return p.list, next
}

func (q *DestinationQuery) selects(d *Destination, now time.Time) bool {
	if q.Host != "" && d.Name.Host() != q.Host {
		return false
	}
	if !strings.HasPrefix(d.Name.Text, q.Prefix) && !strings.HasPrefix(d.Name.String(), q.Prefix) {
		return false
	}
	switch q.State {
	case PausedDestination:
		return d.Paused
	case BrokenDestination:
		return d.Breaker != scheduler.Closed
	case FailingDestination:
		return !d.FailingSince.IsZero()
	case WaitingDestination:
		return !d.OldestDue.IsZero() && !d.OldestDue.After(now)
	case BehindDestination:
		return d.Behind != nil
	}
	return true
}

// eachLane calls fn with an account's lanes above the ID after, ascending, until fn
// returns false. They are the lanes with recent traffic or with settings.
func (s *Service) eachLane(a account.ID, after uint64, fn func(*Destination) bool) {
	for l := range s.lanesAfter(state.Lane{Account: a, Destination: after}) {
		v, active := s.inspect().Lane(l)
		d := s.destination(l, &v)
		if d.Name == (lane.Name{}) || !active && d.Name.IsURL() {
			continue
		}
		if !fn(&d) {
			return
		}
	}
}

// destination combines a lane's scheduler view, backlog, settings and last error.
func (s *Service) destination(l state.Lane, v *scheduler.LaneView) Destination {
	d := s.fromView(l, v)
	d.ID, d.Name, d.Pending = l.Destination, s.NameOf(l), int64(v.Young)
	if b, ok := s.core.State().Backlog(l); ok {
		d.Pending += b.Pending
	}
	if set, ok := s.core.State().Directory().Setting(l); ok {
		d.Rate, d.Parallelism, d.Paused = set.Rate, set.Parallelism, set.Paused
	}
	if v.Limits.Rate != 0 {
		d.Rate = v.Limits.Rate // an endpoint's own rate may be below the setting
	}
	if note, ok := s.lanes.get(l); ok {
		d.LastError = note.error
	}
	if scan := s.lastScan.Load(); scan != nil {
		if b := scan.behind[v.Key]; b != nil && b.stillHolds(v, s.core.Now()) {
			d.Behind = new(*b)
		}
	}
	return d
}

// fromView converts the scheduler's view of a lane, or of one of its URLs.
func (s *Service) fromView(l state.Lane, v *scheduler.LaneView) Destination {
	d := Destination{
		InFlight: v.InFlight, Limit: v.Limit, Pace: v.Pace,
		Breaker: v.Breaker, ProbeAt: schedbridge.WallTimeOrZero(v.ProbeAt), RetryAfterUntil: schedbridge.WallTimeOrZero(v.HoldUntil), FailingSince: schedbridge.WallTimeOrZero(v.FailingSince),
		Successes: v.Successes, Failures: v.Failures, Throughput: v.Throughput, P50: v.P50, P99: v.P99,
	}
	if v.Waits {
		d.OldestDue, d.WaitingFor = schedbridge.WallTimeOrZero(v.OldestDue), v.Reason.String()
		d.HeldBy = s.heldBy(l, v.HeldBy)
	}
	return d
}

// WaitingFor returns why a delivery's next attempt has not started, and the scope of that reason.
// Both are empty while the attempt is in flight.
func (s *Service) WaitingFor(l state.Lane, url uint64, id delivery.ID, due time.Time) (why, heldBy string) {
	reason, level, waiting := s.inspect().WaitingFor(l, url, id, due)
	if !waiting {
		return "", ""
	}
	return reason.String(), s.heldBy(l, level)
}

// heldBy returns the API's name for the scope of a reason to wait.
func (s *Service) heldBy(l state.Lane, level scheduler.Level) string {
	switch level {
	case scheduler.URLLevel:
		return "url"
	case scheduler.LaneLevel:
		return s.NameOf(l).Kind.String()
	}
	return ""
}
