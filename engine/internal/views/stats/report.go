package stats

import (
	"iter"
	"time"

	"github.com/harepost/harepost/engine/account"
)

// A Report covers Buckets periods of BucketLength.
const (
	Buckets      = 24
	BucketLength = time.Hour
)

// Counts describe the traffic of a period. The OpenAPI document defines each figure.
type Counts struct {
	Accepted, Delivered, Failed int64
	Attempts, FailedAttempts    int64
	P50, P99                    time.Duration // 0 without attempts
}

// An Hour is one bucket of a Report, or of a Period.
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

// Report returns the last day of an account, or of Server.
func (c *Collector) Report(a account.ID) Report {
	p := c.Period(a, Buckets*BucketLength)
	return Report{p.CountedSince, p.Pending, p.Totals, [Buckets]Hour(p.Buckets)}
}

// A Period is like a Report, for an hour by the minute, a day by the hour, or a week by blocks of hours.
type Period struct {
	CountedSince time.Time
	Pending      int64
	Totals       Counts
	BucketLength time.Duration
	Buckets      []Hour // oldest first; the last has not ended
}

// Period returns the statistics of an account, or of Server. length is an hour, a day or a week.
func (c *Collector) Period(a account.ID, length time.Duration) Period {
	p := Period{Pending: c.pending(a)}
	if p.Pending > 0 { // a peak that was shown must not fall later
		c.notePending(a, p.Pending, c.core.Now().UnixMilli())
	}
	var s series
	var minutes minuteLog
	c.locked(func() {
		p.CountedSince = c.since
		if found := c.series[a]; found != nil {
			if s = *found; s.minutes != nil {
				minutes = *s.minutes
			}
		}
	})

	stored, unit := eachBucket(s.others, s.current), time.Hour
	if length == time.Hour {
		stored, unit = eachBucket(minutes.earlier, minutes.current), time.Minute
		if c.started.After(p.CountedSince) {
			p.CountedSince = c.started
		}
	}
	p.fill(stored, unit, length, c.core.Now(), time.Time{})
	return p
}

// fill sets the buckets and totals of the period that ends now, from stored buckets whose slots count
// in unit. It leaves out the buckets that have ended by from.
func (p *Period) fill(stored iter.Seq[bucket], unit, length time.Duration, now, from time.Time) {
	switch length {
	case time.Hour:
		p.BucketLength = time.Minute
	case weekHours * time.Hour:
		p.BucketLength = blockHours * time.Hour
	default:
		p.BucketLength = BucketLength
	}
	bucketMillis := p.BucketLength.Milliseconds()
	last := now.UnixMilli() / bucketMillis
	first := max(last+1-int64(length/p.BucketLength), min(from.UnixMilli()/bucketMillis, last))
	merged := make([]bucket, last+1-first)
	merged[last-first].pending = p.Pending
	for b := range stored {
		if i := b.slot / int64(p.BucketLength/unit); i >= first && i <= last {
			merged[i-first].merge(&b)
		}
	}

	p.Buckets = make([]Hour, len(merged))
	var latencies histogram[uint64]
	for i := range merged {
		b, h := &merged[i], &p.Buckets[i]
		h.Start, h.Pending = time.UnixMilli((first+int64(i))*bucketMillis).UTC(), b.pending
		h.add(b)
		h.P50, h.P99 = b.latencies.quantile(0.5), b.latencies.quantile(0.99)
		p.Totals.add(b)
		for class, n := range b.latencies {
			latencies[class] += uint64(n)
		}
	}
	p.Totals.P50, p.Totals.P99 = latencies.quantile(0.5), latencies.quantile(0.99)
}

func (c *Counts) add(b *bucket) {
	c.Accepted += b.accepted
	c.Delivered += b.delivered
	c.Failed += b.failed
	c.Attempts += b.delivered + b.repeated + b.failedAttempts
	c.FailedAttempts += b.failedAttempts
}
