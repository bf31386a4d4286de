package backups

import (
	"context"
	"fmt"
	"time"
)

// A loss records that a backup has vanished from the target. Writes may still succeed, and so do not
// reveal a loss: an unmounted disk leaves an empty directory, and a lifecycle rule deletes only old
// objects.
type loss struct {
	backup string // empty if there is no loss
	at     time.Time
}

// checkLastBackup calls reopen if the newest backup is gone. It asks a bucket only once a minute.
func (w *writer) checkLastBackup(ctx context.Context) error {
	lastName := func() (name string) {
		w.update(func(p *progress) { name = p.last.name })
		return name
	}
	name := lastName()
	if name == "" || IsURL(w.Target.Locate("")) && time.Since(w.checkedAt) < listInterval {
		return nil
	}
	exists, err := w.Target.exists(ctx, name)
	if err != nil {
		return fmt.Errorf("find %s: %w", w.Target.Locate(name), err)
	}
	w.checkedAt = time.Now()
	if !exists && name == lastName() { // if the name has changed, a prune may have deleted the backup
		w.reopen(name)
	}
	return nil
}

// checkLastPart calls reopen if the target is a directory and the last part of the log is gone from it.
// Without this check, if a disk is unmounted between two heartbeats, the next part would be written to
// the bare mount point, and the log on the disk would have a gap.
func (w *writer) checkLastPart(ctx context.Context) (isIntact bool) {
	name := w.shipper.lastPart
	if name == "" || IsURL(w.Target.Locate("")) {
		return true
	}
	if exists, err := w.Target.exists(ctx, name); err == nil && !exists {
		w.reopen(name)
		return false
	}
	return true
}

// reopen stops the writer. The next writer lists the target again, and makes a backup if needed.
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
