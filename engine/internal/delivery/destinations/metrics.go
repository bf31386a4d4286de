package destinations

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/scheduler"
)

const (
	// MetricsInterval is how often the lane metrics are updated.
	MetricsInterval = 10 * time.Second

	// TopLanes is the number of lanes that get their own metric series.
	TopLanes = 10
)

// A laneScan is the result of one scan of all lanes.
type laneScan struct {
	broken, paused, slow, failing int
	top                           []topLane // largest backlog first, then longest due

	dispatchLag time.Duration // delay of the oldest due delivery that waits for the server

	behind           map[scheduler.LaneKey]*Behind
	behindConfigured int // how many of them have their own parallelism

	server  serverTrend
	starved []state.Lane // lanes that wait for the server's slots

	delayed []scheduler.LaneKey // lanes with a delivery that has been due for throttledAfter

	timeouts map[scheduler.LaneKey]timeoutWatch

	stored []scheduler.LaneKey // lanes with deliveries on disk, whose last attempt in this term has not failed
}

// A topLane is a lane with pending deliveries.
type topLane struct {
	key       scheduler.LaneKey
	name      lane.Name
	pending   int64
	inFlight  int
	oldestDue scheduler.Time // 0: nothing is due
}

// UpdateMetrics scans all lanes, stores their metrics, and logs the lanes that fall behind.
func (s *Service) UpdateMetrics() {
	s.scanning.Lock()
	defer s.scanning.Unlock()
	at, cpuWait := s.core.Now(), s.cpuWait()
	now := schedbridge.Time(at)
	w := &laneScan{behind: make(map[scheduler.LaneKey]*Behind), timeouts: make(map[scheduler.LaneKey]timeoutWatch)}
	watches := make(map[scheduler.LaneKey]*watch)
	s.core.State().Directory().EachSetting(func(set lane.Setting) {
		if set.Paused && !set.Name.IsURL() {
			w.paused++
		}
	})
	starved := starvedLanes{cpuWait: cpuWait, falls: s.falls.Load()}
	s.inspect().EachLane(func(v *scheduler.LaneView) {
		w.count(v)
		l := topLane{key: v.Key, pending: s.pending(schedbridge.StateLane(v.Key), v), inFlight: v.InFlight}
		b, isStored := s.core.State().Backlog(schedbridge.StateLane(v.Key))
		if isStored && v.Ended > 0 && v.FailingSince == 0 {
			w.stored = append(w.stored, v.Key)
		}
		if v.Waits && v.OldestDue <= now {
			l.oldestDue = v.OldestDue
			if waitsForServer(v) {
				w.dispatchLag = max(w.dispatchLag, schedbridge.WallTime(now).Sub(schedbridge.WallTime(v.OldestDue)))
			}
		}
		if waitsForSlots(v) {
			starved.add(v, int64(v.InMemory)+b.Pending, at)
			w.starved = append(w.starved, schedbridge.StateLane(v.Key))
		}
		if lagOf(v, at) > throttledAfter {
			w.delayed = append(w.delayed, v.Key)
		}
		if watched, ok := s.watchTimeouts(v, at); ok {
			w.timeouts[v.Key] = watched
		}
		if l.pending > 0 || l.inFlight > 0 {
			w.add(l)
		}
		if watched := s.watches[v.Key]; watched != nil || v.Crowding.Limit > 0 {
			if watched = cmp.Or(watched, new(watch)); watched.observe(v, int64(v.InMemory)+b.Pending, cpuWait, at) {
				watches[v.Key] = watched
			}
		}
	})
	s.watches, w.server = watches, s.server.observe(starved, at)
	for key, watched := range watches {
		if watched.behind != nil {
			w.addBehind(key, *watched.behind, s.NameOf(schedbridge.StateLane(key)))
		}
	}
	w.cut()
	for i := range w.top {
		w.top[i].name = s.NameOf(schedbridge.StateLane(w.top[i].key))
	}
	s.lastScan.Store(w)
	s.behindLog.write(s.core, w.behind, at)
}

func (w *laneScan) addBehind(key scheduler.LaneKey, b Behind, name lane.Name) {
	b.account, b.name = account.ID(key.Account), name
	w.behind[key] = &b
	if b.Configured {
		w.behindConfigured++
	}
}

// waitsForServer reports whether only the server's capacity delays a lane's oldest delivery.
// A dead or rate-limited lane also waits for its turn at times, but the age of its
// backlog says nothing about the server.
func waitsForServer(v *scheduler.LaneView) bool {
	limited := v.Limits.Rate != 0 || v.HasQuota || v.Pace != 0
	return v.Reason == scheduler.Turn && !isDead(v) && !limited
}

func isDead(v *scheduler.LaneView) bool {
	return v.Breaker != scheduler.Closed || v.FailingSince != 0 && v.Successes == 0
}

func (w *laneScan) count(v *scheduler.LaneView) {
	if v.Breaker != scheduler.Closed {
		w.broken++
	}
	if v.Slow {
		w.slow++
	}
	if v.FailingSince != 0 {
		w.failing++
	}
}

func (w *laneScan) add(l topLane) {
	if w.top = append(w.top, l); len(w.top) >= 4*TopLanes {
		w.cut()
	}
}

// cut keeps only the TopLanes largest lanes.
func (w *laneScan) cut() {
	slices.SortFunc(w.top, func(x, y topLane) int {
		return cmp.Or(cmp.Compare(y.pending, x.pending), cmp.Compare(x.oldestDue, y.oldestDue),
			cmp.Compare(x.key.Account, y.key.Account), cmp.Compare(x.key.Destination, y.key.Destination))
	})
	w.top = w.top[:min(len(w.top), TopLanes)]
}

// WithSeries iterates over the lanes that have their own metric series.
func (s *Service) WithSeries(yield func(account.ID, lane.Name) bool) {
	if w := s.lastScan.Load(); w != nil {
		for _, l := range w.top {
			if !yield(account.ID(l.key.Account), l.name) {
				return
			}
		}
	}
}

// WriteMetrics writes the metrics of lanes in Prometheus text format.
func (s *Service) WriteMetrics(out io.Writer) {
	w, now := s.lastScan.Load(), s.core.Now()
	if w == nil {
		w = new(laneScan) // before the first scan
	}
	fmt.Fprintf(out, "harepost_destinations_breaker_open %d\nharepost_destinations_paused %d\nharepost_destinations_slow %d\nharepost_destinations_failing %d\n",
		w.broken, w.paused, w.slow, w.failing)
	fmt.Fprintf(out, "harepost_destinations_behind{limit=\"default\"} %d\nharepost_destinations_behind{limit=\"parallelism\"} %d\n",
		len(w.behind)-w.behindConfigured, w.behindConfigured)
	fmt.Fprintf(out, "harepost_dispatch_lag_seconds %g\n", w.dispatchLag.Seconds())
	for _, l := range w.top {
		age := 0.0
		if l.oldestDue != 0 {
			age = max(now.Sub(time.UnixMilli(int64(l.oldestDue))), 0).Seconds()
		}
		labels := fmt.Sprintf("{account=%s,destination=%s}", phrase.MetricLabel(account.ID(l.key.Account)), phrase.MetricLabel(l.name))
		fmt.Fprintf(out, "harepost_destination_pending%s %d\nharepost_destination_in_flight%s %d\nharepost_destination_oldest_due_age_seconds%s %g\n",
			labels, l.pending, labels, l.inFlight, labels, age)
	}
}
