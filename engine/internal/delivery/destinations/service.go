package destinations

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/cputime"
	"github.com/harepost/harepost/scheduler"
)

// A Service describes and configures destinations. It is safe for concurrent use.
type Service struct {
	core        *core.Core
	inspect     func() *schedbridge.Inspector
	stats       *stats.Collector
	maxSettings int

	// AppOfEndpoint, if not nil, is catalog.Service.AppOfEndpoint. Set it before the first use.
	AppOfEndpoint func(account.ID, fanout.ID) fanout.ID

	settings settingLocks
	idle     sync.Map // an *idleFlows by account.ID, for those that have reached maxSettings
	lanes    laneCache
	urls     laneCache                // by account and Target.URLHash
	lastScan atomic.Pointer[laneScan] // lets a scrape take constant time

	// The results of the scan for late work.
	late        atomic.Pointer[map[account.ID]map[state.Lane]*Late]
	dueInOrders atomic.Pointer[map[state.Lane]int64] // the earliest due time behind the head of an order
	falls       atomic.Int32                         // see starvedLanes

	scanning  sync.Mutex                   // guards the fields below
	watches   map[scheduler.LaneKey]*watch // each has had an attempt in flight lately, which bounds them
	cpuWait   func() time.Duration         // since its last call
	behindLog behindLog
	server    serverWatch
}

// New returns a Service. inspect returns the current term's scheduler, and maxSettings bounds the
// settings of each account.
func New(c *core.Core, inspect func() *schedbridge.Inspector, counts *stats.Collector, maxSettings int) *Service {
	var waits cputime.Waits
	return &Service{
		core: c, inspect: inspect, stats: counts, maxSettings: maxSettings,
		cpuWait: func() time.Duration { return waits.Quantile(0.9) }, behindLog: newBehindLog(),
	}
}

// NotePending caches the lane name of an in-memory delivery.
func (s *Service) NotePending(y *state.InMemory) { s.lanes.learn(y.Lane(), y.Accept.Record) }

// NoteLane caches the name of a lane. record is a delivery of that lane.
func (s *Service) NoteLane(l state.Lane, record []byte) { s.lanes.learn(l, record) }

// NoteURL caches the name of a target. url is its URLHash.
func (s *Service) NoteURL(a account.ID, url uint64, t *delivery.Target) {
	s.urls.attempted(state.Lane{Account: a, Destination: url}, t)
}

// NoteFailure caches an attempt as the last error of its URL and of its lane.
func (s *Service) NoteFailure(rec *delivery.Record, url uint64, attempt *delivery.Attempt) {
	a := account.ID(rec.Account)
	s.urls.failed(state.Lane{Account: a, Destination: url}, func() lane.Name { return lane.URLName(&rec.Target) }, attempt)
	s.lanes.failed(state.Lane{Account: a, Destination: rec.Destination()}, func() lane.Name { return lane.NameOf(rec) }, attempt)
}

// NoteAccepted caches the lane names of accepted deliveries. It visits a run of deliveries to the
// same lane once.
func (s *Service) NoteAccepted(batch []state.Entry) {
	var last state.Lane
	for i := range batch {
		if y := batch[i].InMemory; y != nil && y.Lane() != last {
			last = y.Lane()
			s.lanes.learn(last, y.Accept.Record)
		}
		for _, y := range batch[i].Deliveries {
			s.NotePending(y)
		}
	}
}

// NameOf returns a lane's name, or the zero name if it is unknown.
func (s *Service) NameOf(l state.Lane) lane.Name {
	if name := s.nameIfUsed(l); name != (lane.Name{}) {
		return name
	}
	name := s.stats.NameOf(l)
	if id, isEndpoint := fanout.EndpointPrefix.Parse(name.Text); isEndpoint && s.AppOfEndpoint != nil && s.AppOfEndpoint(l.Account, id).IsZero() {
		return lane.Name{} // the statistics outlast a deleted endpoint
	}
	return name
}

// nameIfUsed is NameOf for a lane that has deliveries, settings or recent traffic.
func (s *Service) nameIfUsed(l state.Lane) lane.Name {
	if b, ok := s.core.State().Backlog(l); ok {
		return b.Name
	}
	if set, ok := s.core.State().Directory().Setting(l); ok {
		return set.Name
	}
	note, _ := s.lanes.get(l)
	return note.name
}
