package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/backup"
)

// A run is one try to bring the target up to date.
type run struct {
	*Scheduler
	isRequested bool // so no earlier backup can stand for it
	storeID     string
	series      series
}

// backUp makes a backup, unless the latest scheduled time has one and none is requested.
func (r *run) backUp(ctx context.Context) (err error) {
	if r.storeID, err = r.Source.StoreID(ctx); err != nil {
		return err
	}
	r.update(func(p *progress) { p.storeID = r.storeID })
	if r.series, err = readSeries(ctx, r.Target, storePrefix+r.storeID); err != nil {
		return err
	}
	r.countOtherStores(ctx)
	foreign := r.findForeign()
	if checked := r.series.checked(); len(checked) > 0 && foreign == "" {
		if r.noteLast(checked[0]); !r.isRequested && r.covers(checked[0], r.Source.Now()) {
			return nil
		}
	}
	began, resumed := time.Now(), false
	if foreign == "" {
		resumed, err = r.resume(ctx)
	}
	if err == nil && (!resumed || r.isRequested) {
		err = r.create(ctx)
	}
	if err != nil {
		return err
	}
	newest, took := r.series.entries[0], time.Since(began)
	r.noteLast(newest)
	r.Logger.Info("backup stored and checked", "backup", r.Target.Locate(newest.name), "bytes", newest.bytes, "took", took)
	var blocked error
	if foreign == "" {
		blocked = r.prune(ctx)
	} else {
		blocked = fmt.Errorf("another server with a copy of this data has written %s, so nothing is deleted: give the copy another --backup-to, and delete its backups", r.Target.Locate(foreign))
	}
	if blocked != nil {
		r.Logger.Warn("old backups were not deleted; the next backup tries again", "error", blocked)
	}
	r.update(func(p *progress) {
		p.took, p.blocked, p.known, r.succeeded = took, blocked, r.series.names(), r.succeeded+1
	})
	return nil
}

// findForeign returns a backup that another server has written while this one was the leader, or "".
// A restored server has the identity of its original, which may still run. Neither may then rely on
// the other's backups, or delete them.
func (r *run) findForeign() (name string) {
	r.update(func(p *progress) {
		if p.known == nil {
			p.known = r.series.names()
		}
		for _, e := range r.series.entries {
			isReplaced := e.name == p.last.name && e.bytes != p.last.bytes // both chose the same number and second
			if !p.known[e.name] || isReplaced {
				name = e.name
				return
			}
		}
	})
	return name
}

// resume checks a backup that an earlier try has stored, and reports whether that replaces a new one.
// Otherwise a target that cannot be read would get another copy at each retry.
func (r *run) resume(ctx context.Context) (resumed bool, _ error) {
	if len(r.series.entries) == 0 || r.series.entries[0].checked {
		return false, nil
	}
	isCurrent := r.covers(r.series.entries[0], r.Source.Now())
	err := r.checkNewest(ctx)
	if err == nil || isCurrent && !errors.Is(err, backup.ErrDamaged) {
		return isCurrent, err
	}
	r.Logger.Warn("the backup of an earlier try is not usable, so a new one is made", "error", err)
	return false, nil
}

// create stores a new backup and checks it.
func (r *run) create(ctx context.Context) error {
	if err := r.Target.removeUnfinished(ctx, r.series.folder); err != nil {
		r.Logger.Warn("the remains of interrupted backups were not removed", "error", err)
	}
	err := r.Source.Stage(ctx, func(m backup.Manifest, size int64, write func(io.Writer) error) error {
		e := newEntry(r.series.folder, r.series.nextNumber(), m.CreatedAt)
		r.update(func(p *progress) { p.known[e.name] = true }) // also a put that fails may have stored it
		if err := r.Target.put(ctx, e.name, size, write); err != nil {
			return fmt.Errorf("write %s: %w", r.Target.Locate(e.name), err)
		}
		r.series.entries = slices.Insert(r.series.entries, 0, e)
		return nil
	})
	if err != nil {
		return err
	}
	return r.checkNewest(ctx)
}

// countOtherStores tells the operator whose server has lost its disk that the old backups are still there.
func (r *run) countOtherStores(ctx context.Context) {
	stores, _ := readStores(ctx, r.Target) // the backup itself reports a failing target
	stores = slices.DeleteFunc(stores, func(s series) bool { return s.folder == r.series.folder })
	r.update(func(p *progress) { p.otherStores = len(stores) })
	if len(stores) > 0 && len(r.series.entries) == 0 {
		r.Logger.Warn("this data has no backups yet, but the target has those of other stores, which stay as they are; if this server should have one's data, stop it and run harepost restore",
			"target", r.Target.Locate(""), "store_id", r.storeID, "other_stores", len(stores))
	}
}

// checkNewest reads the newest backup from the target, and marks it as checked. It deletes a damaged one.
func (r *run) checkNewest(ctx context.Context) error {
	e := &r.series.entries[0]
	location := r.Target.Locate(e.name)
	manifest, err := r.readBack(ctx, e)
	if errors.Is(err, backup.ErrDamaged) {
		err = errors.Join(err, r.Target.remove(ctx, e.name))
	}
	if err != nil {
		return fmt.Errorf("read back %s: %w", location, err)
	}
	if err := r.Target.put(ctx, e.name+checkedSuffix, 0, func(w io.Writer) error { return json.NewEncoder(w).Encode(manifest) }); err != nil {
		return fmt.Errorf("mark %s as checked: %w", location, err)
	}
	e.checked = true
	return nil
}

// readBack verifies the checksums of a stored backup, and sets its size.
func (r *run) readBack(ctx context.Context, e *entry) (backup.Manifest, error) {
	stored, err := r.Target.open(ctx, e.name)
	if err != nil {
		return backup.Manifest{}, err
	}
	defer stored.Close()
	in := &countingReader{ctx: ctx, from: stored}
	summary, err := backup.Read(in, nil)
	if id := summary.Manifest.StoreID; err == nil && id != r.storeID {
		err = fmt.Errorf("it belongs to the store %.40q: move it out of this store's folder", id)
	}
	e.bytes = in.bytes
	return summary.Manifest, err
}

// A countingReader counts the bytes that it reads, until its context ends.
type countingReader struct {
	ctx   context.Context
	from  io.Reader
	bytes int64
}

func (r *countingReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.from.Read(p)
	r.bytes += int64(n)
	return n, err
}

// prune deletes the backups that are no longer kept. The newest entry must be checked.
func (r *run) prune(ctx context.Context) error {
	checked := r.series.checked()
	if reason := r.clockDoubt(checked); reason != "" {
		r.Logger.Warn("no old backup is deleted this time, because the clock may have leapt", "reason", reason)
		return nil
	}
	var failure error
	remove := func(name string) bool {
		err := r.Target.remove(ctx, name)
		if err != nil && failure == nil {
			failure = fmt.Errorf("delete %s: %w", r.Target.Locate(name), err)
		}
		return err == nil
	}
	marks := r.series.orphans
	for _, e := range r.Keep.surplus(checked, r.Schedule) {
		if remove(e.name) { // first, because a backup without its mark would stay for ever
			r.Logger.Info("old backup deleted", "backup", r.Target.Locate(e.name))
			marks = append(marks, e.name+checkedSuffix)
		}
	}
	for _, name := range marks {
		remove(name)
	}
	return failure
}

// maxLateness is how late a backup may be before its date counts as a leap. That covers a clock that
// was already wrong at the start, or has been wrong for longer than the server doubts it.
const maxLateness = 24 * time.Hour

// clockDoubt returns why the date of the newest backup may be wrong, or "".
func (r *run) clockDoubt(checked []entry) string {
	if leap := r.Source.ClockLeap(); leap != 0 {
		return "the system clock has leapt by " + terminal.ShortDuration(leap.Abs())
	}
	if len(checked) < 2 {
		return ""
	}
	newest, previous := checked[0].time, checked[1].time
	if newest.Before(previous) || newest.Sub(r.Schedule.Next(previous)) > maxLateness {
		return "the previous backup is of " + previous.Format(time.RFC3339)
	}
	return ""
}
