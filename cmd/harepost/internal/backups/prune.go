package backups

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// pruneIfOwed deletes what the last backup has displaced, once no other writer can be in the lineage.
func (w *writer) pruneIfOwed(ctx context.Context) {
	var isOwed bool
	if w.update(func(p *progress) { isOwed = p.owesPrune }); !isOwed || !w.isAlone() {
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

// prune deletes the backups that are no longer kept, and the log that follows no kept one.
func (w *writer) prune(ctx context.Context) error {
	s, err := w.readOwnSeries(ctx)
	if w.update(func(p *progress) { err = cmp.Or(err, p.contested) }); err != nil {
		return err
	}
	checked := s.checked()
	if len(checked) == 0 {
		return nil
	}
	if reason := w.clockDoubt(checked); reason != "" {
		w.Logger.Warn("no old backup is deleted this time, because the clock may have leapt", "reason", reason)
		return nil
	}
	marks, surplus := s.orphans, w.Keep.surplus(checked, w.Schedule)
	var failure error
	for _, e := range surplus {
		if err := removeAll(ctx, w.Target, e.name); err != nil { // first, because a backup without its mark would stay for ever
			failure = cmp.Or(failure, err)
			continue
		}
		w.Logger.Info("old backup deleted", "backup", w.Target.Locate(e.name))
		marks = append(marks, e.name+checkedSuffix)
	}
	kept := slices.DeleteFunc(checked, func(e entry) bool { return slices.Contains(surplus, e) })
	failure = cmp.Or(failure, removeAll(ctx, w.Target, marks...), w.pruneLog(ctx, kept))
	for _, folder := range []string{w.folder, path.Join(w.folder, logFolder), path.Join(w.storeFolder, aliveFolder)} {
		failure = cmp.Or(failure, w.Target.removeVersions(ctx, folder))
	}
	return failure
}

// pruneLog deletes the parts before the oldest backup that keeps its log. kept is newest first.
func (w *writer) pruneLog(ctx context.Context, kept []entry) error {
	oldest, err := readMark(ctx, w.Target, kept[min(w.Keep.Logs, len(kept))-1])
	if err != nil {
		return err
	}
	parts, err := readParts(ctx, w.Target, w.folder)
	var names []string
	for i, p := range parts {
		isLast := i == len(parts)-1 && w.LogInterval > 0 // the next writer continues from it
		if p.last.index <= oldest.Index && !isLast {
			names = append(names, p.name)
		}
	}
	return cmp.Or(err, removeAll(ctx, w.Target, names...))
}

// transfers is the number of concurrent requests for the thousands of parts of a day.
const transfers = 8

// inParallel calls step with the numbers below n, in about their order, until one fails.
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
	if running.Wait(); failure.Load() != nil {
		return *failure.Load()
	}
	return nil
}

func removeAll(ctx context.Context, t Target, names ...string) error {
	return inParallel(len(names), func(i int) error {
		if err := cmp.Or(ctx.Err(), t.remove(ctx, names[i])); err != nil {
			return fmt.Errorf("delete %s: %w", t.Locate(names[i]), err)
		}
		return nil
	})
}

// maxLateness is how late a backup may be before its date counts as a leap. That covers a clock that
// was already wrong at the start, or has been wrong for longer than the server doubts it.
const maxLateness = 24 * time.Hour

// clockDoubt returns why the date of the newest backup may be wrong, or "".
func (w *writer) clockDoubt(checked []entry) string {
	if leap := w.Source.ClockLeap(); leap != 0 {
		return "the system clock has leapt by " + terminal.ShortDuration(leap.Abs())
	}
	if len(checked) < 2 {
		return ""
	}
	newest, previous := checked[0].time, checked[1].time
	if newest.Before(previous) || newest.Sub(w.Schedule.Next(previous)) > maxLateness {
		return "the previous backup is of " + previous.Format(time.RFC3339)
	}
	return ""
}

// An Outlived is another lineage of the store that the flags would no longer keep.
type Outlived struct {
	ID        string    `json:"id" schema:"maxLength: 64"`                              // Its id, or `first`
	LastWrite time.Time `json:"last_write"`                                             // When a server last wrote to it
	Backups   int       `json:"backups" schema:"minimum: 0, maximum: 9007199254740991"` // The number of its backups
}

// surveyInterval is how often a writer looks whether an outlived lineage has been deleted, or has written again.
const surveyInterval = 30 * time.Second

// surveyIfDue counts the other stores, and finds the outlived lineages.
func (w *writer) surveyIfDue(ctx context.Context) {
	var isDue bool
	w.update(func(p *progress) {
		if isDue = p.known != nil && (p.surveyAt.IsZero() || p.resurveys && time.Since(p.surveyAt) >= surveyInterval); isDue {
			p.surveyAt = time.Now()
		}
	})
	if !isDue {
		return
	}
	stores, err := readStores(ctx, w.Target)
	if err != nil { // the heartbeats report a failing target
		return
	}
	others, outlived := len(stores), []Outlived(nil)
	for _, s := range stores {
		if s.folder == w.storeFolder {
			others, outlived = others-1, w.findOutlived(s)
		}
	}
	if others > 0 && others == len(stores) {
		w.Logger.Warn("this data has no backups yet, but the target has those of other stores, which stay as they are; if this server should have one's data, stop it and run harepost restore",
			"target", w.Target.Locate(""), "store_id", w.storeID, "other_stores", others)
	}
	resurveys, now := len(outlived) > 0, w.Source.Now()
	// A living lineage's last heartbeat can be older than a backup that was just made.
	outlived = slices.DeleteFunc(outlived, func(o Outlived) bool { return now.Sub(o.LastWrite) < silenceTime })
	w.update(func(p *progress) { p.otherStores, p.outlived, p.resurveys = others, outlived, resurveys })
}

// findOutlived returns the lineages that have ended before the writer's oldest backup, and whose
// backups the writer would have deleted if they were its own.
func (w *writer) findOutlived(s *store) (outlived []Outlived) {
	own := s.find(w.lineageID())
	if own == nil || len(own.series.checked()) == 0 {
		return nil
	}
	checked := own.series.checked()
	for _, h := range s.lineages {
		n := len(h.series.entries)
		if h == own || n+len(h.beats) == 0 || !h.lastWrite().Before(checked[len(checked)-1].time) {
			continue
		}
		surplus := w.Keep.surplus(slices.Concat(checked, h.series.entries), w.Schedule)
		if !slices.ContainsFunc(h.series.entries, func(e entry) bool { return !slices.Contains(surplus, e) }) {
			outlived = append(outlived, Outlived{h.id, h.lastWrite(), n})
		}
	}
	return outlived
}
