package stats

import (
	"time"

	"github.com/harepost/harepost/engine/account"
)

// A Report covers Buckets periods of BucketLength.
const (
	Buckets      = 24
	BucketLength = time.Hour
)

// Counts describe the traffic of a period.
type Counts struct {
	Accepted, Delivered int64
	Failed              int64 // deliveries that became dead letters
	FailedAttempts      int64
	P50, P99            time.Duration // estimated duration of attempts; 0 without any
}

// An Hour is one period of a Report.
type Hour struct {
	Start   time.Time
	Pending int64 // the highest sample
	Counts
}

// A Report holds the statistics of an account or of the server.
type Report struct {
	CountedSince time.Time // this node may have missed earlier traffic
	Pending      int64     // now
	Totals       Counts
	Hours        [Buckets]Hour // oldest first; the last is the current hour
}

// Report returns the statistics of an account, or of Server.
func (c *Collector) Report(a account.ID) Report {
	r := Report{Pending: c.pending(a)}
	var s series
	c.mu.Lock()
	r.CountedSince = c.since
	if found := c.series[a]; found != nil {
		s = *found
	}
	c.mu.Unlock()

	first := hourOf(c.core.Now().UnixMilli()) - (Buckets - 1)
	for i := range r.Hours {
		r.Hours[i].Start = time.UnixMilli((first + int64(i)) * BucketLength.Milliseconds()).UTC()
	}
	r.Hours[Buckets-1].Pending = r.Pending
	var latencies histogram[uint64]
	for b := range s.buckets {
		if b.hour < first || b.hour >= first+Buckets {
			continue
		}
		h := &r.Hours[b.hour-first]
		h.add(&b)
		h.Pending = max(h.Pending, b.pending)
		h.P50, h.P99 = b.latencies.quantile(0.5), b.latencies.quantile(0.99)
		r.Totals.add(&b)
		for class, n := range b.latencies {
			latencies[class] += uint64(n)
		}
	}
	r.Totals.P50, r.Totals.P99 = latencies.quantile(0.5), latencies.quantile(0.99)
	return r
}

func (c *Counts) add(b *bucket) {
	c.Accepted += b.accepted
	c.Delivered += b.delivered
	c.Failed += b.failed
	c.FailedAttempts += b.failedAttempts
}
