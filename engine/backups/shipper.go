package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/harepost/harepost/engine/lineage"
)

// A shipper is the state of a writer's log shipping, which uploads the log to the target in parts. One
// goroutine uses it.
type shipper struct {
	tip point // the end of the shipped log
	// isNew means that no part ends at tip. The next part is then written even if it has no entries, so
	// that later writers can continue from it.
	isNew bool
	// isClosed means that the last part is empty.
	isClosed bool
	lastPart string // the name of the last part that this writer has stored

	encoder          *zstd.Encoder
	commands, packed []byte // buffers
}

// beginShipping chooses the point from which the log is shipped. log is the chain after the newest backup.
func (w *writer) beginShipping(log *chain) {
	s, start := &w.shipper, w.Feed.Committed()
	switch {
	case log.last.name != "":
		s.tip, start = log.last.last, log.starts[log.last.last]
		s.isClosed = log.last.after == s.tip
	case w.lineage.Index > 0 && log.base == 0: // rely on the parent's backups until this lineage has one
		start = min(w.lineage.Index, start)
		fallthrough
	default:
		s.tip, s.isNew = point{start, w.Feed.Sum(start)}, true
	}
	w.update(func(p *progress) {
		p.lastIndex = log.base
		if w.LogInterval > 0 {
			p.chainStart = start
			if !s.isNew {
				p.shipped = s.tip
			}
		}
	})
}

// keepShipping ships the log until ctx ends.
func (w *writer) keepShipping(ctx context.Context) {
	repeat(ctx, w.LogInterval, func() {
		err := w.ship(ctx)
		if ctx.Err() == nil {
			w.update(func(p *progress) {
				if err == nil && p.parts.err != nil {
					p.retryAt = time.Time{} // the target works again, so retry a failed backup immediately
				}
				p.parts.note(err, w.Logger, "write the continuous backup")
			})
		}
	})
}

// ship uploads the entries that are not shipped yet. It tries each part twice, because an idle
// connection may have been closed. Waiting for the next interval instead would double the amount of
// data that is lost if the server's disk fails.
func (w *writer) ship(ctx context.Context) error {
	for hasFailed := false; ; {
		timed, cancel := context.WithTimeout(ctx, requestTimeout)
		hasMore, err := w.shipPart(timed)
		cancel()
		isDone := err == nil && !hasMore
		givesUp := err != nil && (hasFailed || ctx.Err() != nil)
		if isDone || givesUp {
			return err
		}
		hasFailed = err != nil
	}
}

func (w *writer) shipPart(ctx context.Context) (hasMore bool, _ error) {
	if err := w.open(ctx); err != nil {
		return false, err
	}
	s, asOf := &w.shipper, time.Now()
	w.Feed.Keep(s.tip.index + 1)
	readAt := w.Source.Now() // before the read, so that the part has all that was acknowledged by then
	b, err := w.Feed.Read(s.tip.index, partBytes, s.commands)
	if errors.Is(err, lineage.ErrGone) {
		end := w.Feed.Committed()
		if !s.isNew {
			w.Logger.Warn("the log has dropped entries that were not backed up, so the continuous backup starts again with a full backup", "shipped_index", s.tip.index, "index", end)
		}
		hasMore = end > s.tip.index
		s.tip, s.isNew = point{end, w.Feed.Sum(end)}, true
		w.update(func(p *progress) { p.chainStart = end })
		return hasMore, nil
	}
	var lastIndex uint64
	w.update(func(p *progress) { lastIndex = p.lastIndex })
	// On an idle server, an empty part after the backup lets the last one with content be deleted.
	isClosing := s.tip.index <= lastIndex && !s.isClosed
	if err == nil && (b.Last > s.tip.index || s.isNew || isClosing) {
		err = w.putPart(ctx, &b, readAt)
	}
	if s.commands = b.Commands; cap(s.commands) > 2*partBytes {
		s.commands, s.packed = nil, nil
	}
	if err != nil {
		return false, err
	}
	w.Feed.Keep(s.tip.index + 1)
	w.update(func(p *progress) {
		p.shipped = s.tip
		if !b.HasMore && !p.lacksBase() {
			p.wholeAt = asOf
		}
	})
	return b.HasMore, nil
}

func (w *writer) putPart(ctx context.Context, b *lineage.Batch, readAt time.Time) error {
	s := &w.shipper
	if !w.checkLastPart(ctx) {
		return context.Canceled
	}
	if s.encoder == nil { // only invalid options fail
		s.encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	}
	packed := bytes.NewBuffer(s.packed[:0])
	if err := writePart(packed, s.encoder, s.tip.index, b, readAt); err != nil {
		return err
	}
	last := s.tip
	s.packed = packed.Bytes()
	if b.Last > last.index {
		last = point{b.Last, b.Sum}
	}
	name := path.Join(w.folder, logFolder, fmt.Sprintf("%s-%s-%s-%s-%d.zst", s.tip, last, w.timeText(), w.id, w.files.Add(1)))
	err := w.Target.put(once(ctx), name, 0, func(out io.Writer) error { _, err := out.Write(s.packed); return err })
	if err != nil {
		return fmt.Errorf("write %s: %w", w.Target.Locate(path.Dir(name)), err)
	}
	s.tip, s.isNew, s.isClosed, s.lastPart = last, false, last == s.tip, name
	w.shippedParts.Add(1)
	w.shippedBytes.Add(uint64(len(s.packed)))
	return nil
}

// failoverTime is the allowance for an election. A follower keeps the log entries of the last
// LogInterval plus failoverTime.
const failoverTime = 7 * time.Second

// A trail has a follower's committed index at each recent poll, oldest first.
type trail []uint64

// keepRecent makes a follower keep the log entries that its leader may not have shipped yet. Otherwise
// a scrub, which removes erased data from the disk, would drop these entries. If the follower were
// elected soon afterwards, the shipped log would have a gap. A restored server that is not active keeps
// the entries too, because a scrub can run between its activation and the next poll.
func (s *Scheduler) keepRecent(t trail) trail {
	if s.LogInterval == 0 {
		s.Feed.Keep(0)
		return nil
	}
	t = append(t, s.Feed.Committed())
	if polls := int((s.LogInterval + failoverTime) / pollInterval); len(t) > polls { // until then, it keeps all
		t = t[len(t)-polls:]
		s.Feed.Keep(t[0] + 1)
	}
	return t
}

// lacksBase reports whether there is a gap between the newest backup and the shipped log. The log after
// the gap cannot be restored until a new backup is made.
func (p *progress) lacksBase() bool { return p.lastIndex > 0 && p.lastIndex < p.chainStart }
