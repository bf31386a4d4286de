package backups

import (
	"context"
	"time"

	"github.com/harepost/harepost/internal/cron"
)

// This file has the rule of --backup-schedule auto. The shipped log is a backup of what is new, so a
// night's full backup is skipped while that log is intact, recent and small beside the last full backup.

const (
	// maxNights is the number of nights after which a full backup is made in any case.
	maxNights = 7

	// logShare is the share of a full backup that the log after it may weigh.
	logShare = 0.25

	// requestWeight is what a part weighs beyond its bytes, for the request that a restore must make.
	// It keeps busy stores below about 4 GB nightly.
	requestWeight = 64 << 10

	// largeBackupBytes is the size from which a notice suggests auto in place of nightly backups.
	largeBackupBytes = 10 << 30
)

// latestAfter returns the latest time at which the schedule makes the full backup after the one taken at t.
func (s *Scheduler) latestAfter(t time.Time) time.Time {
	t = s.Schedule.Next(t)
	for n := 1; s.Keep.SkipsNights && n < maxNights; n++ {
		t = s.Schedule.Next(t)
	}
	return t
}

// countNights returns the number of scheduled times between two backups. More than maxGap are
// downtime, and count as one.
func countNights(older, newer time.Time, maxGap int, schedule *cron.Expression) (n int) {
	for t := schedule.Next(older); !t.After(newer); t = schedule.Next(t) {
		n++
		if n > maxGap {
			return 1
		}
	}
	return n
}

// wouldGainByAuto reports whether the server makes a large backup each night although it ships its log.
func (s *Scheduler) wouldGainByAuto(last entry) bool {
	next := s.Schedule.Next(last.time)
	isNightly := s.Schedule.Next(next).Sub(next).Round(12*time.Hour) == 24*time.Hour
	return isNightly && last.bytes >= largeBackupBytes && s.LogInterval > 0 && !s.Keep.SkipsNights
}

// skipNight reports whether the log makes tonight's full backup unnecessary, and then waits for the next
// night. It stores nothing, so a new writer decides again.
func (r *run) skipNight(ctx context.Context) bool {
	last, now := r.series.entries[0], r.Source.Now()
	if !r.Keep.SkipsNights || !last.checked || last.time.Sub(now) > maxSkew || !now.Before(r.latestAfter(last.time)) {
		return false
	}
	suffices, err := r.logSuffices(ctx, last)
	if err != nil && ctx.Err() == nil {
		r.Logger.Warn("the continuous backup cannot be verified, so a full backup is made", "error", err)
	}
	if suffices {
		r.Logger.Info("no full backup is needed tonight: the continuous backup is verified", "next_by", r.latestAfter(last.time))
		r.update(func(p *progress) { p.dueAt = r.Schedule.Next(now) })
	}
	return suffices
}

// logSuffices reports whether the log after the last backup is light enough, and passes its verification.
func (r *run) logSuffices(ctx context.Context, last entry) (bool, error) {
	var base, shipped uint64
	r.update(func(p *progress) { base, shipped = p.lastIndex, p.shipped.index })
	c, err := openChain(ctx, r.Target, r.folder, base)
	if err != nil || base == 0 { // the backup's mark is unreadable
		return false, err
	}
	for weight := int64(0); !c.isDone; r.noteAdvance() {
		parts, err := c.nextAfterBase(ctx)
		for _, p := range parts {
			weight += p.bytes + requestWeight
		}
		if err != nil || float64(weight) >= logShare*float64(last.bytes) {
			return false, err
		}
		if err := c.addVerified(ctx, parts); err != nil {
			return false, err
		}
		if c.hasGap(shipped) {
			r.noteGap(c)
			return false, nil
		}
	}
	return true, nil
}
