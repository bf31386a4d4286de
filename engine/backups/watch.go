package backups

import (
	"context"
	"slices"
	"time"
)

// A gap records that a part of the shipped log has vanished from the target, or is damaged.
type gap struct {
	folder     string    // the location of the log; empty if there is no gap
	wholeUntil time.Time // the time at which a restore ends
	foundAt    time.Time
	repairedAt time.Time // by the monotonic clock: when a gap last caused an extra backup
}

const (
	// watchInterval is the time between two pages of watchLog. A pass over a day's log has 18 pages,
	// and a pass over a week's log has 121.
	watchInterval = time.Minute

	// minRepairInterval is the minimum time between two extra backups for vanished parts. A lifecycle rule
	// that keeps deleting parts must not cause one full upload after another.
	minRepairInterval = 24 * time.Hour
)

// watchLog lists the next page of the log after the newest backup, if one is due, and reports a gap.
func (w *writer) watchLog(ctx context.Context) {
	var base, shipped uint64
	w.update(func(p *progress) {
		if p.lastIndex > 0 && !p.lacksBase() {
			base, shipped = p.lastIndex, p.shipped.index
		}
	})
	if shipped <= base || time.Now().Before(w.watchAt) {
		return
	}
	timed, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	w.watchAt = time.Now().Add(watchInterval)
	err := w.watchPage(timed, base, shipped)
	if ctx.Err() == nil {
		w.update(func(p *progress) { p.watches.note(err, w.Logger, "check the continuous backup for gaps") })
	}
}

func (w *writer) watchPage(ctx context.Context, base, shipped uint64) (err error) {
	if w.watch == nil || w.watch.base != base {
		if w.watch, err = openChain(ctx, w.Target, w.folder, base); err != nil {
			return err
		}
	}
	c := w.watch
	parts, err := c.nextAfterBase(ctx)
	if err != nil {
		return err
	}
	c.add(parts...)
	if c.isDone || c.hasGap(shipped) {
		// The pause keeps a short log within the free listings of Backblaze; see listInterval.
		w.watch, w.watchAt = nil, w.watchAt.Add(2*watchInterval)
	}
	if !c.hasGap(shipped) {
		return nil
	}
	isReadable, err := w.canReadAfter(ctx, c.end)
	if err == nil && !isReadable {
		w.noteGap(c)
	}
	return err
}

// canReadAfter reports whether an intact part has the entry after a log index. It confirms a gap, because
// a listing can skip a file.
func (w *writer) canReadAfter(ctx context.Context, index uint64) (bool, error) {
	c, err := openChain(ctx, w.Target, w.folder, index)
	for isPast := false; err == nil && !isPast && !c.isDone; {
		var parts []part
		if parts, err = c.nextAfterBase(ctx); err != nil {
			break
		}
		if i := slices.IndexFunc(parts, func(p part) bool { return p.after.index > index }); i >= 0 {
			parts, isPast = parts[:i], true
		}
		err = c.addVerified(ctx, parts)
	}
	return err == nil && c.end > index, err
}

// noteGap reports that a restore would stop at the end of c, and makes a full backup due.
func (w *writer) noteGap(c *chain) {
	var backupAt time.Time
	w.update(func(p *progress) { backupAt = p.last.time })
	w.reportGap(c, backupAt)
	w.update(func(p *progress) {
		p.chainStart, p.wholeAt = p.shipped.index, time.Now().Add(w.gap.wholeUntil.Sub(w.gap.foundAt))
		if next := w.gap.repairedAt.Add(minRepairInterval); time.Now().Before(next) {
			p.rebaseAt = next
		} else {
			w.gap.repairedAt = time.Now()
		}
	})
}

// reportGap logs the gap at the end of c, and keeps it for the conditions. backupAt is the time of c's base.
func (w *writer) reportGap(c *chain, backupAt time.Time) {
	folder, now := w.Target.Locate(c.folder), w.Source.Now()
	w.Logger.Warn("a part of the continuous backup has vanished or is damaged, so a full backup must replace it", "folder", folder, "after_index", c.end)
	w.update(func(*progress) {
		w.gap.folder, w.gap.wholeUntil, w.gap.foundAt = folder, maxTime(c.endAt, backupAt), now
	})
}
