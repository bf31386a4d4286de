package target

import (
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/bench/report"
)

// A Reach describes the first attempts at a receiver, whatever it responded to them. Except for
// Tried and OnTime, it covers the time since [Receiver.Measure].
type Reach struct {
	Tried harness.Sequences `json:"tried"` // the sends that have had an attempt
	// OnTime holds the sends whose first attempt came within [Options.Deadline].
	OnTime  harness.Sequences   `json:"on_time"`
	Latency report.Distribution `json:"latency"`
	// Worst is the destination with the most late first attempts.
	Worst HostReach `json:"worst"`
}

// A HostReach describes the first attempts at one destination.
type HostReach struct {
	Reached     uint32 `json:"reached"`
	Late        uint32 `json:"late"`
	MaxInFlight int32  `json:"max_in_flight"` // requests of any attempt
}

// A reachLog records first attempts.
type reachLog struct {
	deadline     time.Duration
	seen, onTime *harness.SequenceSet
	latency      atomic.Pointer[histogram.Recorder]
	reached      atomic.Uint64
	late         atomic.Uint64
	lanes        []laneReach
}

type laneReach struct {
	reached, late         atomic.Uint32
	inFlight, maxInFlight atomic.Int32
}

func newReachLog(deadline time.Duration, lanes int) *reachLog {
	l := &reachLog{deadline: deadline, seen: harness.NewSequenceSet(), onTime: harness.NewSequenceSet(), lanes: make([]laneReach, lanes)}
	l.reset()
	return l
}

// begin records a request. The caller must call end when it has responded.
func (l *reachLog) begin(m mark.Mark, lane int, at clock.Moment) {
	host := &l.lanes[lane]
	if n := host.inFlight.Add(1); n > host.maxInFlight.Load() {
		host.maxInFlight.Store(n) // a race may lose one
	}
	if !l.seen.Add(m.Sequence) {
		return
	}
	took := at.Sub(m.SentAt)
	l.latency.Load().Record(m.Sequence, took)
	if took <= l.deadline {
		l.onTime.Add(m.Sequence)
	} else {
		l.late.Add(1)
		host.late.Add(1)
	}
	host.reached.Add(1)
	l.reached.Add(1)
}

func (l *reachLog) end(lane int) { l.lanes[lane].inFlight.Add(-1) }

// reset begins a measurement.
func (l *reachLog) reset() {
	l.latency.Store(histogram.NewRecorder())
	l.late.Store(0)
	for i := range l.lanes {
		l.lanes[i].reached.Store(0)
		l.lanes[i].late.Store(0)
		l.lanes[i].maxInFlight.Store(0)
	}
}

func (l *reachLog) report() *Reach {
	r := &Reach{Tried: l.seen.Export(), OnTime: l.onTime.Export(), Latency: l.latency.Load().Distribution()}
	for i := range l.lanes {
		if host := &l.lanes[i]; host.late.Load() > r.Worst.Late {
			r.Worst = HostReach{host.reached.Load(), host.late.Load(), host.maxInFlight.Load()}
		}
	}
	return r
}
