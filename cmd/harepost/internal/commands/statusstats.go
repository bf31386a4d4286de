package commands

import (
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

type statusDay struct {
	AccountID string `json:"account_id,omitempty"` // empty: all accounts
	Accepted  int64  `json:"accepted"`
	Delivered int64  `json:"delivered"`
	Failed    int64  `json:"failed"`
	Pending   int64  `json:"pending"`
}

// statusDisk is the part of GET /v1/stats about the leader's disk.
type statusDisk struct {
	DataBytes  int64  `json:"data_bytes"`
	LimitBytes *int64 `json:"limit_bytes"`
	FreeBytes  *int64 `json:"free_bytes"`
	Forecast   *struct {
		MeasuredSeconds int64      `json:"measured_seconds"`
		BytesPerDay     int64      `json:"bytes_per_day"`
		LevelBytes      int64      `json:"level_bytes"`
		FullAt          *time.Time `json:"full_at"`
	} `json:"forecast,omitempty"`
}

// facts returns the parts of the report's row.
func (d *statusDisk) facts() []string {
	facts := []string{phrase.Bytes(d.DataBytes)}
	if d.LimitBytes != nil {
		facts = append(facts, "limited to "+phrase.Bytes(*d.LimitBytes))
	}
	if d.FreeBytes != nil {
		facts = append(facts, phrase.Bytes(*d.FreeBytes)+" free on the disk")
	}
	return facts
}

// growthFacts returns the parts of the forecast's row.
func (d *statusDisk) growthFacts(now time.Time) []string {
	f := d.Forecast
	if f == nil {
		return []string{"not measured yet"}
	}
	measured := " in the last " + phrase.Duration(time.Duration(f.MeasuredSeconds)*time.Second)
	if f.BytesPerDay == 0 && f.FullAt == nil {
		return []string{"none" + measured}
	}
	result := "which fits"
	if f.FullAt != nil {
		result = "but the disk would be full at " + terminal.MomentText(f.FullAt, now)
	}
	return []string{phrase.Bytes(f.BytesPerDay) + " a day" + measured, "levels off at " + phrase.Bytes(f.LevelBytes), result}
}

// statusBackups is the part of GET /v1/stats about scheduled backups.
type statusBackups struct {
	Target string `json:"target"`
	Last   *struct {
		Location  string    `json:"location"`
		CreatedAt time.Time `json:"created_at"`
		Bytes     int64     `json:"bytes"`
	} `json:"last"`
	NextAt  time.Time `json:"next_at"`
	NextBy  time.Time `json:"next_by,omitzero"`
	Overdue int64     `json:"overdue_seconds"`
	Running bool      `json:"running"`
	Error   string    `json:"error,omitempty"`

	OtherStores int `json:"other_stores,omitempty"`

	Lineage string `json:"lineage,omitempty"`
	Log     *struct {
		WholeUntil time.Time `json:"whole_until"`
		Error      string    `json:"error,omitempty"`
	} `json:"log,omitempty"`
}

// statusRestore is the part of GET /v1/stats about the last restore.
type statusRestore struct {
	RestoredAt time.Time `json:"restored_at"`
	DataUntil  time.Time `json:"data_until"`
	Copy       string    `json:"copy,omitempty"`
}

// facts returns the parts of the report's row.
func (r *statusRestore) facts(now time.Time) []string {
	facts := []string{terminal.MomentText(&r.RestoredAt, now), "with the data up to " + r.DataUntil.Format(time.RFC3339)}
	if r.Copy != "" {
		facts = append(facts, "as a copy that sends nothing")
	}
	if now.Sub(r.RestoredAt) < 24*time.Hour {
		facts = append(facts, "the counts above begin at the restore")
	}
	return facts
}

// facts returns the parts of the report's row.
func (b *statusBackups) facts(now time.Time) []string {
	last, place, next := "none known", "in "+b.Target, "next "+terminal.MomentText(&b.NextAt, now)
	if b.OtherStores > 0 {
		place += " beside " + phrase.Plural(b.OtherStores, "other store", "other stores")
	}
	if b.Last != nil {
		last = terminal.MomentText(&b.Last.CreatedAt, now) + ", " + phrase.Bytes(b.Last.Bytes)
	}
	if !b.NextBy.IsZero() {
		next = "next at the latest " + terminal.MomentText(&b.NextBy, now)
	}
	if b.Running {
		next = "one is running"
	}
	if b.Log != nil {
		return []string{last, place, next, "continuous backup " + terminal.MomentText(&b.Log.WholeUntil, now)}
	}
	return []string{last, place, next}
}

// readStats reads the last day and, for the operator, the disk and the last backup.
func (s *survey) readStats() error {
	var stats struct {
		Pending int64
		Totals  statusDay
		Disk    *statusDisk
		Backups *statusBackups
		Restore *statusRestore
	}
	if err := s.api.Get(s.ctx, "/v1/stats", &stats); err != nil {
		return err
	}
	s.LastDay, s.Disk, s.Backups, s.Restore = &stats.Totals, stats.Disk, stats.Backups, stats.Restore
	s.LastDay.AccountID, s.LastDay.Pending = s.accountID, stats.Pending
	return nil
}
