package commands

import (
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

type statusDay struct {
	AccountID string `json:"account_id,omitempty"` // empty: all accounts
	Accepted  int64  `json:"accepted"`
	Delivered int64  `json:"delivered"`
	Failed    int64  `json:"failed"`
	Pending   int64  `json:"pending"`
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
	Overdue int64     `json:"overdue_seconds"`
	Running bool      `json:"running"`
	Error   string    `json:"error,omitempty"`

	OtherStores int `json:"other_stores,omitempty"`
}

// facts returns the parts of the report's row.
func (b *statusBackups) facts(now time.Time) []string {
	last, place, next := "none known", "in "+b.Target, "next "+terminal.MomentText(&b.NextAt, now)
	if b.OtherStores > 0 {
		place += " beside " + terminal.Plural(b.OtherStores, "other store", "other stores")
	}
	if b.Last != nil {
		last = terminal.MomentText(&b.Last.CreatedAt, now) + ", " + terminal.BytesText(b.Last.Bytes)
	}
	if b.Running {
		next = "one is running"
	}
	return []string{last, place, next}
}

// readStats reads the last day and, for the operator, the last backup.
func (s *survey) readStats() error {
	var stats struct {
		Pending int64
		Totals  statusDay
		Backups *statusBackups
		oldStats
	}
	if err := s.api.Get(s.ctx, "/v1/stats", &stats); err != nil {
		return err
	}
	s.LastDay, s.Backups = &stats.Totals, stats.Backups
	s.LastDay.AccountID, s.LastDay.Pending = s.accountID, stats.Pending
	if !s.hasList {
		s.readOldStats(&stats.oldStats)
	}
	return nil
}
