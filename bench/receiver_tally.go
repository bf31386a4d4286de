package bench

import (
	"sync"

	"github.com/HdrHistogram/hdrhistogram-go"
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

// tally holds the statistics of a receiver. A request locks one shard; readers sum all shards.
type tally struct {
	began  moment
	shards [8]tallyShard
}

type tallyShard struct {
	mu      sync.Mutex
	counts  Counts
	last    moment // time of the latest arrival, ignoring duplicates
	latency *hdrhistogram.Histogram
	recent  [recentReaders]*hdrhistogram.Histogram // since each reader's last call; nil before its first
	steps   []uint32                               // requests per timeline step
	_       [8]byte                                // keep the mutexes on cache lines of their own
}

func newTally(began moment) *tally {
	t := &tally{began: began}
	for i := range t.shards {
		t.shards[i].latency = newHistogram(3)
	}
	return t
}

func (t *tally) shard(sequence uint32) *tallyShard {
	return &t.shards[sequence%uint32(len(t.shards))]
}

// arrived records the first successful delivery of a send.
func (t *tally) arrived(m mark, at moment, reordered bool) {
	s := t.shard(m.Sequence)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.Arrived++
	if reordered {
		s.counts.Reordered++
	}
	s.last = max(s.last, at)
	recordLatency(s.latency, at.sub(m.SentAt))
	for _, recent := range s.recent {
		if recent != nil {
			recordLatency(recent, at.sub(m.SentAt))
		}
	}
	s.attempt(t.began, at)
}

// again records a repeated delivery of a send.
func (t *tally) again(m mark, at moment) {
	s := t.shard(m.Sequence)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.Duplicates++
	s.attempt(t.began, at)
}

// failed records a request that the receiver fails deliberately.
func (t *tally) failed(m mark, at moment, how manner) {
	s := t.shard(m.Sequence)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch how {
	case mannerHole:
		s.counts.Held++
	case mannerReset, mannerHalf:
		s.counts.Broken++
	default:
		s.counts.Refused++
	}
	s.attempt(t.began, at)
}

// attempt counts a request in the totals and in the timeline.
func (s *tallyShard) attempt(began, at moment) {
	s.counts.Attempts++
	s.steps = addAt(s.steps, min(max(int(at.sub(began)/timelineStep), 0), timelineSteps-1), 1)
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
func (t *tally) each(f func(*tallyShard)) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		f(s)
		s.mu.Unlock()
	}
}

func (t *tally) counts() (c Counts) {
	t.each(func(s *tallyShard) { c.add(s.counts) })
	return c
}

// recentReaders is the number of independent callers of Receiver.Recent.
const recentReaders = 2
