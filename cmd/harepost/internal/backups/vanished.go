package backups

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"
)

// A loss is a backup that has vanished from the target together with its writer's latest files.
// Writes still succeed then: an unmounted disk leaves an empty directory, and a deleted prefix returns.
type loss struct {
	backup string // empty if there is no loss
	at     time.Time
}

// checkBeats calls reopen if a heartbeat that the last listing had is gone. The writer has not removed
// it yet. A heartbeat that was never listed does not count, because some services list late.
func (w *writer) checkBeats(beats []beat) (isIntact bool) {
	has := func(name string) bool { return slices.ContainsFunc(beats, func(b beat) bool { return b.name == name }) }
	if w.listedBeat != "" && !has(w.listedBeat) {
		w.reopen(w.listedBeat)
		return false
	}
	if w.listedBeat = ""; has(w.lastBeat) {
		w.listedBeat = w.lastBeat
	}
	return true
}

// checkLastPart calls reopen if the last part of the log is gone from a directory. A disk that is
// unmounted between two heartbeats would otherwise hide the next part, and leave a gap.
func (w *writer) checkLastPart(ctx context.Context) (isIntact bool) {
	name := w.shipper.lastPart
	if name == "" || IsURL(w.Target.Locate("")) {
		return true
	}
	f, err := w.Target.open(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		w.reopen(name)
		return false
	} else if err == nil {
		_ = f.Close() // it was not even read
	}
	return true
}

// reopen ends the writer. The next one finds out what the target has now, and makes a backup if needed.
func (w *writer) reopen(missing string) {
	w.Logger.Warn("a file of this server has vanished from the backup target, so the target is read anew", "file", w.Target.Locate(missing))
	now := w.Source.Now()
	w.update(func(p *progress) {
		if w.loss.backup == "" || now.Sub(w.loss.at) >= noticeTime {
			w.loss = loss{p.last.name, now}
		}
	})
	w.stop()
}
