package destinations

import (
	"cmp"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/scheduler"
)

const (
	// The server is behind if its slots are full, and the backlog has grown in each of the last
	// growthSpans spans of scansPerSpan scans. That is 90 s. A burst grows it in only one or two spans.
	scansPerSpan = 3
	growthSpans  = 3

	// maxSlotFactor bounds the advice, because lanes that get almost no slot suggest any factor.
	maxSlotFactor = 8
)

// waitsForSlots reports whether a higher limit on the server's attempts would help a lane.
func waitsForSlots(v *scheduler.LaneView) bool {
	isAtOwnRate := v.Limits.Rate != 0 && v.Throughput > 0.9*v.Limits.Rate
	return v.LacksSlots && !isDead(v) && !isAtOwnLimit(v) && !isAtOwnRate
}

// starvedLanes sums up the lanes that one scan has found waiting for the server's slots.
type starvedLanes struct {
	cpuWait time.Duration // see isShortOfCPU
	// falls is how often in a row their due work has fallen. pending cannot tell, because it includes delayed sends.
	falls int32

	pending    int64
	lag        time.Duration // the longest
	throughput float64       // attempts per second
	cpuBound   float64       // the part of throughput whose attempts wait noticeably for a processor
}

func (s *starvedLanes) add(v *scheduler.LaneView, pending int64, now time.Time) {
	s.pending += pending
	s.lag = max(s.lag, lagOf(v, now))
	s.throughput += v.Throughput
	if isShortOfCPU(v, s.cpuWait) {
		s.cpuBound += v.Throughput
	}
}

// A serverTrend is what the latest scans say about the server's slots.
type serverTrend struct {
	behindSince time.Time // zero unless the server is behind
	pending     int64
	lacksCPU    bool
	slotFactor  float64 // with this multiple of its slots, the server would catch up
}

// A serverWatch follows the starved lanes from scan to scan.
type serverWatch struct {
	scans [growthSpans*scansPerSpan + 1]starvedLanes // oldest first
	trend serverTrend
}

// observe adds a scan, and returns the new trend.
func (w *serverWatch) observe(latest starvedLanes, now time.Time) serverTrend {
	copy(w.scans[:], w.scans[1:])
	w.scans[len(w.scans)-1] = latest
	first, t := &w.scans[0], &w.trend

	var throughput, cpuBound float64
	for _, s := range w.scans {
		throughput += s.throughput
		cpuBound += s.cpuBound
	}
	t.lacksCPU = cpuBound > throughput/2
	t.pending = 0
	for _, s := range w.scans[len(w.scans)-scansPerSpan:] { // one scan can meet a moment with free slots
		t.pending = max(t.pending, s.pending)
	}

	// Another task counts the falls, and can reset and raise the count between two scans.
	hasRisen := latest.falls == 0 || latest.falls < w.scans[len(w.scans)-2].falls
	switch {
	case w.keepsGrowing() && latest.lag >= minLag && hasRisen:
		t.behindSince = cmp.Or(t.behindSince, now)
		growth := float64(latest.pending-first.pending) / (growthSpans * scansPerSpan * MetricsInterval).Seconds()
		t.slotFactor = 2
		if latest.throughput > 0 {
			t.slotFactor = min(max(headroom*(1+growth/latest.throughput), 2), maxSlotFactor)
		}
	case t.pending == 0, t.pending < first.pending, latest.falls >= growthSpans*scansPerSpan: // a growing backlog also falls between its batches
		t.behindSince = time.Time{}
	}
	return *t
}

func (w *serverWatch) keepsGrowing() bool {
	for i := scansPerSpan; i < len(w.scans); i += scansPerSpan {
		if w.scans[i].pending <= w.scans[i-scansPerSpan].pending {
			return false
		}
	}
	return w.scans[0].pending > 0
}

// countFalls compares the due work of the starved lanes with the previous scan for late work. Without a
// change, the count stays, because slow attempts end less often than scans.
func (s *lateScan) countFalls() {
	scan := s.lastScan.Load()
	if scan == nil {
		return
	}
	var growth int64
	for _, l := range scan.starved {
		if t := s.tallies[l]; t != nil {
			growth += t.backlog
		}
		if w := s.lateWatches[l]; w != nil {
			growth -= w.trend.latest
		}
	}
	if growth < 0 {
		s.falls.Add(1)
	} else if growth > 0 {
		s.falls.Store(0)
	}
}

func (s *Service) serverTrend() serverTrend {
	if scan := s.lastScan.Load(); scan != nil {
		return scan.server
	}
	return serverTrend{}
}

// ReportServerBehind is the condition.Reporter of the server's limit on concurrent attempts.
func (r *Reporter) ReportServerBehind(s *condition.Survey) error {
	t := r.serverTrend()
	if t.behindSince.IsZero() {
		return nil
	}
	limit, advice := r.describeServerLimit(t)
	c := condition.Condition{
		Kind: condition.ServerBehind, Subject: condition.Subject{Type: condition.OfServer}, Since: t.behindSince,
		Cause: "The server falls behind: a growing backlog waits for " + limit + ".", Command: condition.Command("top"),
	}
	if !t.lacksCPU {
		c.Cause += fmt.Sprintf(" It needs about %d.", r.neededSlots(t))
	}
	if s.Account == 0 { // these show the traffic of other accounts, and the path of the config file
		c.Count, c.Advice = t.pending, "To catch up, "+advice+"."
	}
	s.Add(c)
	return nil
}

func (r *Reporter) neededSlots(t serverTrend) int {
	return roundUp(float64(r.sources.MaxInFlight) * t.slotFactor)
}

// describeServerLimit returns what deliveries wait for while the slots are full, and how to get more.
func (r *Reporter) describeServerLimit(t serverTrend) (limit, advice string) {
	if t.lacksCPU {
		return "the server's CPUs, which are all busy", "give the server more cores, or divide the traffic among several servers"
	}
	slots := r.sources.MaxInFlight
	advice, lacksFiles := r.sources.AdviseInFlight(r.neededSlots(t))
	if lacksFiles {
		return fmt.Sprintf("the server's limit of open files, which allows only %d concurrent attempts", slots), advice
	}
	return fmt.Sprintf("the server's limit of %d concurrent attempts (--max-in-flight)", slots), advice
}
