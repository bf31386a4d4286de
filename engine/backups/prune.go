package backups

import (
	"cmp"
	"context"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/phrase"
)

// pruneIfOwed calls prune if a backup was made since the last prune. It postpones the call while
// another writer may be running in the lineage.
func (w *writer) pruneIfOwed(ctx context.Context) {
	var isOwed bool
	w.update(func(p *progress) { isOwed = p.owesPrune })
	if !isOwed || !w.isAlone() {
		return
	}
	_, err := w.observe(ctx)
	if err == nil && !w.isAlone() {
		return
	}
	if err == nil {
		err = w.prune(ctx)
	}
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		w.Logger.Warn("old backups were not deleted; the next backup tries again", "error", err)
	}
	w.update(func(p *progress) { p.owesPrune, p.blocked, p.surveyAt = false, err, time.Time{} })
}

// prune deletes the backups and the parts of the shipped log that the retention policy does not keep.
func (w *writer) prune(ctx context.Context) error {
	s, err := w.readOwnSeries(ctx)
	w.update(func(p *progress) { err = cmp.Or(err, p.contested) })
	if err != nil {
		return err
	}
	checked := s.checked()
	if len(checked) == 0 {
		return nil
	}
	if reason := w.clockDoubt(checked); reason != "" {
		w.Logger.Warn("no old backup is deleted this time, because the clock may have jumped", "reason", reason)
		return nil
	}
	marks, withLog := s.orphans, w.Keep.withLog(checked, w.Schedule)
	surplus := slices.DeleteFunc(w.Keep.surplus(checked, w.Schedule), func(e entry) bool { return slices.Contains(withLog, e) })
	var failure error
	for _, e := range surplus {
		if err := removeAll(ctx, w.Target, e.name); err != nil { // before its mark: an unmarked backup is never pruned
			failure = cmp.Or(failure, err)
			continue
		}
		w.Logger.Info("old backup deleted", "backup", w.Target.Locate(e.name))
		marks = append(marks, e.name+checkedSuffix)
	}
	failure = cmp.Or(failure, removeAll(ctx, w.Target, marks...), w.pruneLog(ctx, withLog[len(withLog)-1]))
	for _, folder := range []string{w.folder, path.Join(w.folder, logFolder), path.Join(w.storeFolder, aliveFolder)} {
		failure = cmp.Or(failure, w.Target.removeVersions(ctx, folder))
	}
	return failure
}

// pruneLog deletes the parts that end at or before base, the oldest backup after which the log is kept.
func (w *writer) pruneLog(ctx context.Context, base entry) error {
	oldest, err := readMark(ctx, w.Target, base)
	if err != nil {
		return err
	}
	var last part // of those listed so far; it is deleted only once a later part has appeared
	for pages := newPager(w.Target, w.folder, 0); !pages.isDone && last.after.index <= oldest.Index; {
		parts, err := pages.next(ctx, bulkFiles)
		var names []string
		for _, p := range parts {
			if w.LogInterval > 0 && byEnd(p, last) >= 0 { // the next writer continues from the last part
				p, last = last, p
			}
			if p.name != "" && p.last.index <= oldest.Index {
				names = append(names, p.name)
			}
		}
		if err = cmp.Or(err, removeAll(ctx, w.Target, names...)); err != nil {
			return err
		}
	}
	return nil
}

// transfers is the number of concurrent requests in inParallel. One day's log has thousands of parts.
const transfers = 8

// inParallel calls step concurrently for 0 to n-1, in roughly ascending order, until a call fails.
func inParallel(n int, step func(i int) error) error {
	var next atomic.Int64
	var failure atomic.Pointer[error]
	var running sync.WaitGroup
	for range min(n, transfers) {
		running.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && failure.Load() == nil; i = int(next.Add(1)) - 1 {
				if err := step(i); err != nil {
					failure.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	running.Wait()
	if failure.Load() != nil {
		return *failure.Load()
	}
	return nil
}

// A deleteError is the failure to delete a file.
type deleteError struct {
	location string
	cause    error
}

func (e deleteError) Error() string { return "delete " + e.location + ": " + e.cause.Error() }
func (e deleteError) Unwrap() error { return e.cause }

func removeAll(ctx context.Context, t Target, names ...string) error {
	return inParallel(len(names), func(i int) error {
		if err := cmp.Or(ctx.Err(), t.remove(ctx, names[i])); err != nil {
			return deleteError{t.Locate(names[i]), err}
		}
		return nil
	})
}

// maxLateness is how long after its scheduled time a backup may be dated before prune suspects a clock
// jump. This catches the cases that Source.ClockLeap misses: a clock that was already wrong at startup,
// or that has been wrong for so long that the server trusts it again.
const maxLateness = 24 * time.Hour

// clockDoubt returns why the date of the newest backup may be wrong, or "".
func (w *writer) clockDoubt(checked []entry) string {
	if leap := w.Source.ClockLeap(); leap != 0 {
		return "the system clock has jumped by " + phrase.Duration(leap.Abs())
	}
	if len(checked) < 2 {
		return ""
	}
	newest, previous := checked[0].time, checked[1].time
	if newest.Before(previous) || newest.Sub(w.latestAfter(previous)) > maxLateness {
		return "the previous backup is of " + previous.Format(time.RFC3339)
	}
	return ""
}
