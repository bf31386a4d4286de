package native

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/lineage"
)

// GetStats handles GET /v1/stats. A call without an account is the operator's, and gets the whole
// server. cluster and backups return their status, or nil.
func (h *Handlers) GetStats(c *web.Call, cluster, backups func() any) error {
	stats := h.Engine.Stats(c.Account)
	v := statsJSON{
		Scope: "account", CountedSince: stats.CountedSince, Pending: stats.Pending,
		Totals: showCounts(&stats.Totals), BucketSeconds: 3600, Outages: ShowOutages(h.Engine), Restore: showRestore(h.Engine),
	}
	for _, hour := range stats.Hours {
		v.Buckets = append(v.Buckets, bucketJSON{hour.Start, hour.Pending, showCounts(&hour.Counts)})
	}
	if c.Account == engine.AllAccounts {
		d, err := h.Engine.DiskUsage()
		if err != nil {
			return err
		}
		v.Scope, v.Cluster, v.Backups = "server", cluster(), backups()
		v.Disk = &diskJSON{
			Data: d.DataBytes, Limit: jsonenc.If(d.LimitBytes > 0, d.LimitBytes),
			Free: jsonenc.CountOrNull(d.FreeBytes), Total: jsonenc.CountOrNull(d.TotalBytes), Full: d.Full,
		}
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, v, h.warnOfParameters(c, "account_id"))
}

type statsJSON struct {
	Scope         string       `json:"scope"`
	Disk          *diskJSON    `json:"disk"`
	Cluster       any          `json:"cluster"`
	Backups       any          `json:"backups,omitzero"`
	Restore       *restoreJSON `json:"restore,omitzero"`
	Outages       []OutageJSON `json:"outages,omitempty"`
	CountedSince  time.Time    `json:"counted_since"`
	Pending       int64        `json:"pending"`
	Totals        countsJSON   `json:"totals"`
	BucketSeconds int          `json:"bucket_seconds"`
	Buckets       []bucketJSON `json:"buckets"`
}

// A restoreJSON describes the last restore of the data.
type restoreJSON struct {
	RestoredAt time.Time    `json:"restored_at"`
	DataUntil  time.Time    `json:"data_until"`
	Copy       lineage.Hold `json:"copy,omitzero"`
}

func showRestore(e *engine.Engine) *restoreJSON {
	keeper, _ := lineage.Of(e)
	if l := keeper.Current(); !l.RestoredAt.IsZero() {
		return &restoreJSON{l.RestoredAt.UTC(), l.DataUntil.UTC(), l.Hold}
	}
	return nil
}

// An OutageJSON is a failure on the server's side for which deliveries wait.
type OutageJSON struct {
	Cause  string    `json:"cause"`
	Detail string    `json:"detail"`
	Since  time.Time `json:"since"`
}

// ShowOutages returns the engine's current outages.
func ShowOutages(e *engine.Engine) (list []OutageJSON) {
	for _, o := range e.Outages() {
		list = append(list, OutageJSON{string(o.Cause), o.Detail, o.Since})
	}
	return list
}

type diskJSON struct {
	Data  int64  `json:"data_bytes"`
	Limit *int64 `json:"limit_bytes"`
	Free  *int64 `json:"free_bytes"`
	Total *int64 `json:"total_bytes"`
	Full  bool   `json:"full"`
}

type bucketJSON struct {
	Start   time.Time `json:"start"`
	Pending int64     `json:"pending"`
	countsJSON
}

type countsJSON struct {
	Accepted       int64    `json:"accepted"`
	Delivered      int64    `json:"delivered"`
	Failed         int64    `json:"failed"`
	FailedAttempts int64    `json:"failed_attempts"`
	P50            *float64 `json:"p50_ms"`
	P99            *float64 `json:"p99_ms"`
}

func showCounts(c *engine.StatsCounts) countsJSON {
	return countsJSON{c.Accepted, c.Delivered, c.Failed, c.FailedAttempts, jsonenc.MillisOrNull(c.P50), jsonenc.MillisOrNull(c.P99)}
}
