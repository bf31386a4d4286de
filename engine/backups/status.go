package backups

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

// A Status describes the scheduled backups for GET /v1/stats. The comments and tags of its fields
// are copied into the OpenAPI document.
type Status struct {
	// The directory, or the bucket's URL
	Target string `json:"target" schema:"maxLength: 800"`
	// The identity of the data, which names its folder in the target
	StoreID string `json:"store_id,omitzero" schema:"maxLength: 16"`
	// Null if there is none, or the target has not been read yet
	Last *LastBackup `json:"last"`
	// When the next backup, or the retry of a failed one, begins. With `--backup-schedule auto`, that backup may be skipped.
	NextAt time.Time `json:"next_at"`
	// With `--backup-schedule auto`, when the next full backup begins at the latest. Absent if that is `next_at`.
	NextBy time.Time `json:"next_by,omitzero" schema:"examples: ['2026-06-15T03:00:00Z']"`
	// For how long a scheduled backup has been missing
	Overdue int64 `json:"overdue_seconds" schema:"minimum: 0, maximum: 9007199254740991"`
	// Whether a backup is being made, or is requested
	Running bool `json:"running"`
	// The result of the latest `POST /v1/backups`. A failed backup is retried. Absent if there was no request, or the leader
	// has changed or restarted since.
	Request request `json:"request,omitzero" schema:"enum: [running, succeeded, failed], examples: [succeeded]"`
	// What failed in the last try, if anything
	Error string `json:"error,omitzero" schema:"maxLength: 2000"`

	// How many other stores have backups in the target, if any
	OtherStores int `json:"other_stores,omitzero" schema:"minimum: 1, maximum: 9007199254740991, examples: [1]"`

	// The lineage in which the server writes: `first`, or the id of one that began with a restore or a split
	Lineage string     `json:"lineage" schema:"maxLength: 16, examples: ['9c01d2e37b6a5f40'], optional: true"`
	Log     *LogStatus `json:"log,omitzero"`
	// The store's other lineages that have outlived the retention, if any. `harepost lineages delete` deletes one.
	Outlived []Outlived `json:"outlived_lineages,omitempty" schema:"maxItems: 10000"`
}

// A LogStatus describes the shipped log, once there is a backup that it follows.
type LogStatus struct {
	// The target has everything that was acknowledged before this time.
	WholeUntil time.Time `json:"whole_until"`
	// What failed in the last upload, if anything
	Error string `json:"error,omitzero" schema:"maxLength: 2000, examples: [Access Denied (AccessDenied)]"`
}

// A LastBackup is the newest checked backup.
type LastBackup struct {
	Location  string    `json:"location" schema:"maxLength: 1024"`                    // Its path or URL, for harepost restore
	CreatedAt time.Time `json:"created_at"`                                           // When it was taken
	Bytes     int64     `json:"bytes" schema:"minimum: 0, maximum: 9007199254740991"` // Its size
}

// Status returns the state of the backups, as far as this node knows it.
func (s *Scheduler) Status() Status {
	s.mu.Lock()
	p := s.progress
	s.mu.Unlock()
	now := s.Source.Now()
	st := Status{Target: s.Target.Locate(""), StoreID: p.storeID, NextAt: now, Overdue: int64(p.overdue(now).Seconds()), Running: p.running || p.request == requestRunning, Request: p.request, OtherStores: len(p.otherStores)}
	st.Lineage, st.Outlived = idOf(s.Lineages.Current().ID), p.outlived
	if s.LogInterval > 0 && p.last.checked {
		st.Log = (&LogStatus{WholeUntil: p.wholeUntil(now)})
		if p.parts.err != nil {
			st.Log.Error = fmt.Sprintf("%.2000s", p.parts.err)
		}
	}
	if err := cmp.Or(p.failure, p.contested, p.blocked); err != nil {
		st.Error = fmt.Sprintf("%.2000s", err)
	}
	if wait := time.Until(p.retryAt); wait > 0 {
		st.NextAt = now.Add(wait)
	} else if p.dueAt.After(now) {
		st.NextAt = p.dueAt
	}
	st.NextAt = st.NextAt.UTC().Truncate(time.Second)
	if p.last.checked {
		st.Last = &LastBackup{s.Target.Locate(p.last.name), p.last.time, p.last.bytes}
		if latest := s.latestAfter(p.last.time).UTC(); s.Keep.SkipsNights && p.failure == nil && latest.After(st.NextAt) {
			st.NextBy = latest
		}
	}
	return st
}

// wholeUntil converts wholeAt from the monotonic clock to the server's clock, whose current time is
// now.
func (p *progress) wholeUntil(now time.Time) time.Time {
	return now.Add(-time.Since(p.wholeAt)).UTC().Truncate(time.Second)
}

// overdue returns for how long a scheduled backup has been missing.
func (p *progress) overdue(now time.Time) time.Duration {
	if !p.isLeader {
		return 0
	}
	return max(now.Sub(p.dueAt), 0)
}

// WriteMetrics writes the metrics in Prometheus text format. Only the leader has the gauges.
func (s *Scheduler) WriteMetrics(w io.Writer) {
	s.mu.Lock()
	p, succeeded, failed := s.progress, s.succeeded, s.failed
	s.mu.Unlock()
	fmt.Fprintf(w, "harepost_scheduled_backups_total{result=\"succeeded\"} %d\nharepost_scheduled_backups_total{result=\"failed\"} %d\n", succeeded, failed)
	metrics.WriteCounterUint64(w, "harepost_backup_log_parts_total", s.shippedParts.Load())
	metrics.WriteCounterUint64(w, "harepost_backup_log_bytes_total", s.shippedBytes.Load())
	now := s.Source.Now()
	if p.isLeader && s.LogInterval > 0 {
		metrics.WriteGaugeUint64(w, "harepost_backup_log_age_seconds", uint64(time.Since(p.wholeAt).Seconds()))
	}
	if p.isLeader {
		metrics.WriteGaugeUint64(w, "harepost_backup_overdue_seconds", uint64(p.overdue(now).Seconds()))
		metrics.WriteGaugeUint64(w, "harepost_backup_deletion_blocked", map[bool]uint64{true: 1}[p.blocked != nil || p.contested != nil])
	}
	if p.last.checked {
		metrics.WriteGaugeUint64(w, "harepost_backup_age_seconds", uint64(max(now.Sub(p.last.time), 0).Seconds()))
		metrics.WriteGaugeUint64(w, "harepost_backup_size_bytes", uint64(p.last.bytes))
	}
	if p.took > 0 {
		metrics.WriteGaugeFloat64(w, "harepost_backup_duration_seconds", p.took.Seconds())
	}
}
