package backups

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

// A Status describes the scheduled backups for GET /v1/stats.
type Status struct {
	Target  string      `json:"target"`
	StoreID string      `json:"store_id,omitzero"`
	Last    *LastBackup `json:"last"`
	NextAt  time.Time   `json:"next_at"` // of the next backup, or of the retry
	Overdue int64       `json:"overdue_seconds"`
	Running bool        `json:"running"`
	Request request     `json:"request,omitzero"`
	Error   string      `json:"error,omitzero"`

	OtherStores int `json:"other_stores,omitzero"`

	Lineage  string     `json:"lineage"`
	Log      *LogStatus `json:"log,omitzero"`
	Outlived []Outlived `json:"outlived_lineages,omitempty"`
}

// A LogStatus describes the shipped log, once there is a backup that it follows.
type LogStatus struct {
	WholeUntil time.Time `json:"whole_until"`
	Error      string    `json:"error,omitzero"`
}

// A LastBackup is the newest checked backup.
type LastBackup struct {
	Location  string    `json:"location"`
	CreatedAt time.Time `json:"created_at"`
	Bytes     int64     `json:"bytes"`
}

// Status returns the state of the backups, as far as this node knows it.
func (s *Scheduler) Status() Status {
	s.mu.Lock()
	p := s.progress
	s.mu.Unlock()
	now := s.Source.Now()
	st := Status{Target: s.Target.Locate(""), StoreID: p.storeID, NextAt: now, Overdue: int64(p.overdue(now).Seconds()), Running: p.running || p.request == requestRunning, Request: p.request, OtherStores: p.otherStores}
	st.Lineage, st.Outlived = idOf(s.Keeper.Current().ID), p.outlived
	if s.LogInterval > 0 && p.last.checked {
		if st.Log = (&LogStatus{WholeUntil: p.wholeUntil(now)}); p.parts.err != nil {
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
	if st.NextAt = st.NextAt.UTC().Truncate(time.Second); p.last.checked {
		st.Last = &LastBackup{s.Target.Locate(p.last.name), p.last.time, p.last.bytes}
	}
	return st
}

// wholeUntil returns wholeAt by the server's clock.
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
