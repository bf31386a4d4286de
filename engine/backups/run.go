package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/backup"
)

// A run is one attempt to bring the backups up to date.
type run struct {
	*writer
	isRequested bool // Request asked for this backup, so an existing backup does not suffice
	series      series
}

// backUp makes a backup, unless a backup for the latest scheduled time exists, or the night is skipped.
// Even then it makes a backup if one was requested, or if a gap in the shipped log requires one.
func (r *run) backUp(ctx context.Context) (err error) {
	if err = r.open(ctx); err == nil {
		r.series, err = r.readOwnSeries(ctx)
	}
	if err != nil {
		return err
	}
	r.surveyIfDue(ctx)
	if !r.isRequested && r.awaitsRestore() {
		return nil
	}
	var isExtra, isContested bool
	r.update(func(p *progress) { isExtra, isContested = r.isRequested || p.lacksBase(), p.contested != nil })
	if checked := r.series.checked(); len(checked) > 0 && !isContested {
		r.noteLast(checked[0])
		if !isExtra && (r.covers(checked[0], r.Source.Now()) || r.skipNight(ctx)) {
			return nil
		}
	}
	began, resumed := time.Now(), false
	if !isContested {
		resumed, err = r.resume(ctx)
	}
	r.update(func(p *progress) { isExtra = r.isRequested || p.lacksBase() })
	if err == nil && (!resumed || isExtra) {
		err = r.create(ctx)
	}
	if err != nil {
		return err
	}
	newest, took := r.series.entries[0], time.Since(began)
	r.noteLast(newest)
	r.Logger.Info("backup stored and checked", "backup", r.Target.Locate(newest.name), "bytes", newest.bytes, "took", took)
	r.update(func(p *progress) { p.took, p.owesPrune, r.succeeded = took, true, r.succeeded+1 })
	r.pruneIfOwed(ctx)
	return nil
}

// readOwnSeries lists the backups of the writer's lineage. It splits the lineage if another server has
// begun a backup there since this writer started. This detects a server of release 0.3.0, which writes
// no heartbeats. A deposed leader's backup can arrive late, but causes no split, because it is dated
// earlier.
func (w *writer) readOwnSeries(ctx context.Context) (series, error) {
	s, err := readSeries(ctx, w.Target, w.folder)
	foreign := ""
	w.update(func(p *progress) {
		for _, e := range s.entries {
			isReplaced := e.name == p.last.name && e.bytes != p.last.bytes // two servers chose the same file name
			if !p.known[e.name] && e.time.Sub(w.beganAt) > maxSkew || isReplaced {
				foreign = e.name
			}
		}
	})
	if foreign != "" {
		w.split(ctx, "another server with a copy of this data has written "+w.Target.Locate(foreign))
	}
	return s, cmp.Or(err, ctx.Err())
}

// resume verifies the newest backup if an earlier run has stored it without checking it. It reports
// whether that backup makes a new backup unnecessary. Without resume, a target that can be written but
// not read would get another backup at each retry.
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
		e.bytes = size
		r.update(func(p *progress) { p.known[e.name] = true }) // even a failed put may store the file
		err := r.Target.put(r.withRetries(ctx, size), e.name, size, func(out io.Writer) error { return write(advancingWriter{out, r}) })
		if err != nil {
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

// checkNewest reads the newest backup back from the target, verifies it and writes its mark. If the
// backup is damaged, checkNewest deletes it.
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
	err = r.Target.put(ctx, e.name+checkedSuffix, 0, func(w io.Writer) error { return json.NewEncoder(w).Encode(mark{manifest, r.id}) })
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("mark %s as checked: %w", location, err)
	}
	e.checked = true
	takenAt := time.Now().Add(min(manifest.CreatedAt.Sub(r.Source.Now()), 0))
	r.update(func(p *progress) { p.lastIndex, p.wholeAt = manifest.Index, maxTime(p.wholeAt, takenAt) })
	return nil
}

// readBack verifies the checksums of a stored backup, and sets its size.
func (r *run) readBack(ctx context.Context, e *entry) (backup.Manifest, error) {
	stored, err := r.Target.open(r.withRetries(ctx, e.bytes), e.name)
	if err != nil {
		return backup.Manifest{}, err
	}
	defer stored.Close()
	in := &countingReader{ctx: ctx, from: io.TeeReader(stored, advancingWriter{io.Discard, r})}
	summary, err := backup.Read(in, nil)
	if id := summary.Manifest.StoreID; err == nil && id != r.storeID {
		err = fmt.Errorf("it belongs to the store %.40q: move it out of this store's folder", id)
	}
	e.bytes = in.bytes
	return summary.Manifest, err
}

// withRetries returns the context for the transfer of a backup. A large transfer outlasts a temporary
// failure of the bucket, because the next run would begin it again from zero.
func (r *run) withRetries(ctx context.Context, size int64) context.Context {
	if size <= minPartBytes {
		return ctx
	}
	return WithRetries(ctx, func(err error) {
		r.Logger.Warn("the backup's transfer has stalled, and continues when the target works again", "error", err)
	})
}

func (r *run) noteAdvance() { r.update(func(p *progress) { p.advancedAt = time.Now() }) }

// An advancingWriter records each write as progress of a run.
type advancingWriter struct {
	to  io.Writer
	run *run
}

func (w advancingWriter) Write(p []byte) (int, error) {
	w.run.noteAdvance()
	return w.to.Write(p)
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
