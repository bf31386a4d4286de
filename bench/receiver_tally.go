package bench

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/harepost/harepost/bench/report"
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

// GroupCounts are the counts of one group.
type GroupCounts struct {
	Group int `json:"group"`
	Counts
}

// A groupReport holds everything that a Receiver recorded for one group.
type groupReport struct {
	GroupCounts
	Latency  report.Distribution `json:"latency"`
	Timeline timeline            `json:"timeline"`
}

// A timeline counts requests per timelineStep since the receiver started.
type timeline struct {
	Began    moment   `json:"began"`
	Attempts []uint32 `json:"attempts"`
	Arrived  []uint32 `json:"arrived"` // same length as Attempts
}

const (
	timelineStep = 100 * time.Millisecond
	// timelineSteps bounds a timeline to 1.8 hours. Later requests count in the last step.
	timelineSteps = 1 << 16
)

// tally holds the statistics of one group. A request locks one shard; readers sum all shards.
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
	steps   []timelineCount
	_       [8]byte // keep the mutexes on cache lines of their own
}

type timelineCount struct{ attempts, arrived uint32 }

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
	s.attempt(t.began, at).arrived++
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

// attempt counts a request and returns its timeline step.
func (s *tallyShard) attempt(began, at moment) *timelineCount {
	s.counts.Attempts++
	step := min(max(int(at.sub(began)/timelineStep), 0), timelineSteps-1)
	if step >= len(s.steps) {
		s.steps = append(s.steps, make([]timelineCount, step+1-len(s.steps))...)
	}
	s.steps[step].attempts++
	return &s.steps[step]
}

func (t *tally) counts() (c Counts) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		c.add(s.counts)
		s.mu.Unlock()
	}
	return c
}

// measure discards the latencies recorded so far.
func (t *tally) measure() {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		s.latency.Reset()
		s.mu.Unlock()
	}
}

// recentReaders is the number of independent callers of Receiver.Recent.
const recentReaders = 2

// takeRecent moves a reader's recent latencies to a histogram. The first call starts recording.
func (t *tally) takeRecent(into *hdrhistogram.Histogram, reader int) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		if recent := s.recent[reader]; recent == nil {
			s.recent[reader] = newHistogram(3)
		} else {
			into.Merge(recent)
			recent.Reset()
		}
		s.mu.Unlock()
	}
}

// addTo adds the group's latencies to a histogram, and returns its timeline and latest arrival.
func (t *tally) addTo(latency *hdrhistogram.Histogram) (line timeline, last moment) {
	line.Began = t.began
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		latency.Merge(s.latency)
		last = max(last, s.last)
		line.add(s.steps)
		s.mu.Unlock()
	}
	return line, last
}

func (l *timeline) add(steps []timelineCount) {
	if more := len(steps) - len(l.Attempts); more > 0 {
		l.Attempts = append(l.Attempts, make([]uint32, more)...)
		l.Arrived = append(l.Arrived, make([]uint32, more)...)
	}
	for i, s := range steps {
		l.Attempts[i] += s.attempts
		l.Arrived[i] += s.arrived
	}
}
