package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Stats is the traffic of the last hour, day or week.
type Stats struct {
	CountedSince  time.Time     `json:"counted_since"` // earlier traffic may be missing
	Totals        StatsCounts   `json:"totals"`
	BucketSeconds int           `json:"bucket_seconds"`
	Buckets       []StatsBucket `json:"buckets"` // oldest first; a receiver has none that ended before CountedSince
}

// StatsCounts describe the traffic of a period.
type StatsCounts struct {
	Accepted       int64    `json:"accepted"`
	Delivered      int64    `json:"delivered"`
	Failed         int64    `json:"failed"` // deliveries that became dead letters, and were not replayed since
	Attempts       int64    `json:"attempts"`
	FailedAttempts int64    `json:"failed_attempts"` // including those that were retried
	SuccessRate    *float64 `json:"success_rate"`    // the share of Attempts that succeeded; nil without any
	P50MS          *float64 `json:"p50_ms"`          // estimated duration of attempts; nil without any
	P99MS          *float64 `json:"p99_ms"`
}

// A StatsBucket is a part of a period.
type StatsBucket struct {
	Start time.Time `json:"start"`
	StatsCounts
}

// StatsOptions select statistics. Without Destination, Endpoint or App, of which only one may be
// set, they cover the client's account.
type StatsOptions struct {
	Period      string // hour, day or week; empty: day
	Destination string // a host, scheme://host:port, or flow:KEY
	Endpoint    string // an endpoint's id
	App         string // an application's id or uid
}

// Stats returns the traffic of the account, or of one of its destinations, endpoints or applications.
func (c *Client) Stats(ctx context.Context, o StatsOptions) (Stats, error) {
	q := url.Values{}
	for name, value := range map[string]string{"period": o.Period, "destination": o.Destination, "endpoint": o.Endpoint, "app": o.App} {
		if value != "" {
			q.Set(name, value)
		}
	}
	do := c.doFor(false, q)
	return decoded[Stats](ctx, do, http.MethodGet, "/v1/stats"+pageQuery(q, 0, ""), nil)
}
