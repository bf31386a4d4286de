package commands

import (
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// maxBackupDelay is how late a scheduled backup may be. The alert in deploy/prometheus has the same.
const maxBackupDelay = 2 * time.Hour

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

func (s *survey) checkBackups(b *statusBackups) {
	s.Backups = b
	switch late := time.Duration(b.Overdue) * time.Second; {
	case late > maxBackupDelay && b.Error != "":
		s.addError("backup", "", "the scheduled backup is %s late: %s", terminal.ShortDuration(late), b.Error)
	case late > maxBackupDelay:
		s.addError("backup", "", "the scheduled backup is %s late, and still running", terminal.ShortDuration(late))
	case b.Error != "":
		s.addWarning("backup", "", "the last scheduled backup had an error: %s", b.Error)
	}
}
