package target

import (
	"sync"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/mark"
)

// Counts classifies the requests that carried a mark of the run.
type Counts struct {
	Attempts   uint64 `json:"attempts"`   // all requests
	Arrived    uint64 `json:"arrived"`    // distinct sends that got a 200
	Duplicates uint64 `json:"duplicates"` // further 200s for such a send
	Refused    uint64 `json:"refused"`    // got an error status
	Broken     uint64 `json:"broken"`     // got a connection reset
	Held       uint64 `json:"held"`       // got no response
	// Reordered counts arrivals that followed a later send to the same destination.
	Reordered uint64 `json:"reordered"`
}

func (c *Counts) add(d Counts) {
	c.Attempts += d.Attempts
	c.Arrived += d.Arrived
	c.Duplicates += d.Duplicates
	c.Refused += d.Refused
	c.Broken += d.Broken
	c.Held += d.Held
	c.Reordered += d.Reordered
}

// statistics holds the statistics of a receiver. A request locks one shard; readers sum all shards.
type statistics struct {
	began  clock.Moment
	shards [8]shard
}

// A shard takes 128 bytes, so that each mutex has a cache line of its own.
type shard struct {
	mu      sync.Mutex
	counts  Counts
	last    clock.Moment // time of the latest arrival, ignoring duplicates
	latency *hdrhistogram.Histogram
	recent  [RecentReaders]*hdrhistogram.Histogram // since each reader's last call; nil before its first
	steps   []uint32                               // requests per timeline step
}

func newStatistics(began clock.Moment) *statistics {
	t := &statistics{began: began}
	for i := range t.shards {
		t.shards[i].latency = histogram.New(3)
	}
	return t
}

func (t *statistics) shard(sequence uint32) *shard {
	return &t.shards[sequence%uint32(len(t.shards))]
}

// arrived records the first successful delivery of a send.
func (t *statistics) arrived(m mark.Mark, at clock.Moment, reordered bool) {
	s := t.shard(m.Sequence)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.Arrived++
	if reordered {
		s.counts.Reordered++
	}
	s.last = max(s.last, at)
	histogram.Record(s.latency, at.Sub(m.SentAt))
	for _, recent := range s.recent {
		if recent != nil {
			histogram.Record(recent, at.Sub(m.SentAt))
		}
	}
	s.attempt(t.began, at)
}

// duplicate records a repeated delivery of a send.
func (t *statistics) duplicate(m mark.Mark, at clock.Moment) {
	s := t.shard(m.Sequence)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.Duplicates++
	s.attempt(t.began, at)
}

// failed records a request that the receiver fails deliberately.
func (t *statistics) failed(m mark.Mark, at clock.Moment, how outcome) {
	s := t.shard(m.Sequence)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch how {
	case outcomeHole:
		s.counts.Held++
	case outcomeReset, outcomeHalf:
		s.counts.Broken++
	default:
		s.counts.Refused++
	}
	s.attempt(t.began, at)
}

// attempt counts a request in the totals and in the timeline.
func (s *shard) attempt(began, at clock.Moment) {
	s.counts.Attempts++
	s.steps = addAt(s.steps, min(max(int(at.Sub(began)/timelineStep), 0), timelineSteps-1), 1)
}

// addAt adds n to steps[i], growing steps if necessary.
func addAt(steps []uint32, i int, n uint32) []uint32 {
	for i >= len(steps) {
		steps = append(steps, 0)
	}
	steps[i] += n
	return steps
}

// each calls f for every shard while holding its lock.
func (t *statistics) each(f func(*shard)) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		f(s)
		s.mu.Unlock()
	}
}

func (t *statistics) counts() (c Counts) {
	t.each(func(s *shard) { c.add(s.counts) })
	return c
}

// The independent callers of Receiver.Recent.
const (
	OwnSamples   = iota // the timeline of the receiver's load
	OtherSamples        // the timeline of a load beside it
	Phases              // the phases of a scenario
	RecentReaders
)
