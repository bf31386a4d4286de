package view

import (
	"time"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/engine"
)

// Periods has the length of each period by its name.
var Periods = map[string]time.Duration{"hour": time.Hour, "day": 24 * time.Hour, "week": 7 * 24 * time.Hour}

// PeriodNames lists the periods for an error.
const PeriodNames = "hour, day or week"

// Traffic is the counts of a period.
type Traffic struct {
	// Counts before this time may be incomplete, as on a new node or after a restore, for an account with period=hour after a
	// restart, and for a destination, an endpoint or an application after the server has dropped counts to save memory.
	CountedSince time.Time  `json:"counted_since"`
	Totals       countsJSON `json:"totals"`
	// The length of a bucket
	BucketSeconds int `json:"bucket_seconds" schema:"minimum: 1, maximum: 21600"`
	// Oldest first. The last bucket has not ended. A destination, an endpoint or an application has no buckets that ended
	// before counted_since.
	Buckets []bucketJSON `json:"buckets" schema:"maxItems: 60"`
}

// TrafficOfAccount shows a period of an account or of the server, with its pending deliveries.
func TrafficOfAccount(p *engine.StatsPeriod) Traffic {
	v := showTraffic(p)
	for i := range v.Buckets {
		v.Buckets[i].Pending = &p.Buckets[i].Pending
	}
	return v
}

// TrafficOfReceiver shows a period of a destination, an endpoint or an application.
func TrafficOfReceiver(e *engine.Engine, r engine.StatsReceiver, length time.Duration) *Traffic {
	return new(showTraffic(new(e.Stats().ReceiverPeriod(r, length))))
}

func showTraffic(p *engine.StatsPeriod) Traffic {
	v := Traffic{CountedSince: p.CountedSince, Totals: showCounts(&p.Totals), BucketSeconds: int(p.BucketLength / time.Second)}
	for _, b := range p.Buckets {
		v.Buckets = append(v.Buckets, bucketJSON{Start: b.Start, countsJSON: showCounts(&b.Counts)})
	}
	return v
}

type bucketJSON struct {
	Start time.Time `json:"start"` // When the bucket began
	// The highest number of pending deliveries, sampled every minute; absent for a destination, an endpoint or an application
	Pending *int64 `json:"pending,omitzero" schema:"minimum: 0, maximum: 9007199254740991"`
	countsJSON
}

// Every screen and command shows these figures, and computes none of its own. Each counts what has happened in the
// period, and none counts test events.
type countsJSON struct {
	// Deliveries that were created, also by a catch-up, or that a change has moved to the destination. Duplicates and replays are not counted.
	Accepted int64 `json:"accepted" schema:"minimum: 0, maximum: 9007199254740991"`
	// Deliveries that have succeeded for the first time
	Delivered int64 `json:"delivered" schema:"minimum: 0, maximum: 9007199254740991"`
	// Deliveries that have become dead letters, and have not been replayed since. Canceled deliveries are not counted.
	Failed int64 `json:"failed" schema:"minimum: 0, maximum: 9007199254740991"`
	// All attempts, also those of retries and replays
	Attempts int64 `json:"attempts" schema:"minimum: 0, maximum: 9007199254740991, optional: true"`
	// The attempts that have failed
	FailedAttempts int64 `json:"failed_attempts" schema:"minimum: 0, maximum: 9007199254740991"`
	// The share of the attempts that have succeeded; null without attempts
	SuccessRate *float64 `json:"success_rate" schema:"minimum: 0, maximum: 1, optional: true"`
	// Estimated median duration of attempts; null without attempts
	P50 *float64 `json:"p50_ms" schema:"minimum: 0, maximum: 10800000"`
	// Estimated 99th percentile of the duration of attempts; null without attempts
	P99 *float64 `json:"p99_ms" schema:"minimum: 0, maximum: 10800000"`
}

func showCounts(c *engine.StatsCounts) countsJSON {
	rate := jsonenc.If(c.Attempts > 0, float64(c.Attempts-c.FailedAttempts)/float64(max(c.Attempts, 1)))
	return countsJSON{c.Accepted, c.Delivered, c.Failed, c.Attempts, c.FailedAttempts, rate, jsonenc.MillisOrNull(c.P50), jsonenc.MillisOrNull(c.P99)}
}
