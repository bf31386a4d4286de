package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/lineage"
)

// A Log is the shipped log that follows a backup. It ends at the first gap or damaged part, or at the
// time that the user wants to restore to.
type Log struct {
	Index uint64        // the index of its last entry; the backup's index if it has no entries
	Until time.Time     // the time up to which the restored data is complete
	Gap   string        // why it ends before the wanted time, or empty
	Later []audit.Entry // the erasures and revocations that were shipped after Index

	// IsIncomplete means that the gap is a loss: the target lacks a part with wanted data, or the part is damaged.
	IsIncomplete bool

	backupIndex uint64
	backupTime  time.Time
	later       []indexedEntry
	parts       []*fetched
}

// A fetched is a part that has been downloaded and scanned.
type fetched struct {
	part
	file   string // the path of its local copy, or empty
	damage error
	partHeader
	entries []indexedEntry

	// early is the index of the last entry whose command has a time before the wanted time, and earlyAt
	// is that command's time. isCut means that the part also has a command from the wanted time or
	// later.
	early   uint64
	earlyAt time.Time
	isCut   bool

	beforeBlank time.Time // the time of the last command before BlankFrom
	usedUntil   uint64    // the last index to replay; a child lineage may branch off within the part
}

// An indexedEntry is an entry of the audit trail, with its place in the log.
type indexedEntry struct {
	index uint64
	audit.Entry
}

// FetchLog downloads and verifies the shipped log that follows the backup, whose manifest is m. Unless
// dir is empty, it copies the parts into dir for [Log.Each]. It calls progress with the numbers of
// downloaded and total parts, one call at a time. A damaged part only ends the log. An error means that
// the target cannot be read, a part has an unknown format, or a copy cannot be written.
func (c *Choice) FetchLog(ctx context.Context, m backup.Manifest, dir string, progress func(done, total int64)) (*Log, error) {
	decoder := newDecoder()
	defer decoder.Close()
	l := &Log{Index: m.Index, Until: m.CreatedAt, backupIndex: m.Index, backupTime: m.CreatedAt}
	isEnded, copies := false, 0
	for i, h := range c.line {
		limit := uint64(math.MaxUint64)
		if later := c.line[i+1:]; len(later) > 0 {
			limit = slices.MinFunc(later, byIndex).Index
		}
		var parts []*fetched
		for _, p := range h.parts {
			if p.last.index > m.Index && p.after.index < limit {
				parts, copies = append(parts, &fetched{part: p}), copies+1
				if dir != "" {
					parts[len(parts)-1].file = filepath.Join(dir, strconv.Itoa(copies))
				}
			}
		}
		if err := c.fetchAll(ctx, decoder, parts, progress); err != nil {
			return nil, err
		}
		count := len(parts)
		parts = slices.DeleteFunc(parts, func(p *fetched) bool { return i == 0 && p.isAbandonedBy(m) })
		if !isEnded {
			isEnded = c.follow(l, h, parts, limit, i == 0)
			if l.Gap != "" && len(parts) < count {
				l.Gap = "the log in " + c.target.Locate(path.Join(h.series.folder, logFolder)) +
					" is older than this backup of release 0.3.0, as after a downgrade, so it does not continue the backup"
				l.IsIncomplete = false
			}
		}
		for _, p := range parts {
			l.later = append(l.later, slices.DeleteFunc(p.entries, func(e indexedEntry) bool { return e.index > limit })...)
		}
	}
	l.retreat()
	c.endAtBranch(l)
	l.IsIncomplete = l.IsIncomplete && c.isWanted(l.WholeBefore())
	for _, e := range l.later {
		if e.index > l.Index {
			l.Later = append(l.Later, e.Entry)
		}
	}
	slices.SortStableFunc(l.Later, func(a, b audit.Entry) int { return slices.Compare(a.ID[:], b.ID[:]) })
	l.Later = slices.CompactFunc(l.Later, func(a, b audit.Entry) bool { return a.ID == b.ID })
	return l, nil
}

// WholeBefore returns the first millisecond after the log. As [Want.Before], it gives a log that is not incomplete.
func (l *Log) WholeBefore() time.Time {
	return l.Until.UTC().Truncate(time.Millisecond).Add(time.Millisecond)
}

func newDecoder() *zstd.Decoder {
	d, _ := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxPartBytes)) // only invalid options fail
	return d
}

// describe is a variable, because the tests ship commands of their own.
var describe = func(cmd []byte) (time.Time, []audit.Entry) { return engine.DescribeCommand(cmd) }

// ignoresShippedLog reports whether a backup was written by release 0.3.0, which ignores the shipped
// log. Later releases compare the shipped log with their own data before they write, and move to a new
// lineage if the two have diverged.
func ignoresShippedLog(m backup.Manifest) bool { return strings.HasPrefix(m.Version, "0.3.") }

// isAbandonedBy reports whether a part belongs to a diverged log that was abandoned before the backup m
// was taken, as after a downgrade. The part has entries beyond the backup's index. So if both came from
// the same log, the part could not be older than the backup.
func (p *fetched) isAbandonedBy(m backup.Manifest) bool {
	return ignoresShippedLog(m) && p.damage == nil && p.ReadAt.Before(m.CreatedAt)
}

func (c *Choice) fetchAll(ctx context.Context, decoder *zstd.Decoder, parts []*fetched, progress func(done, total int64)) error {
	var mu sync.Mutex
	var done int64
	return inParallel(len(parts), func(i int) error {
		err := c.fetch(ctx, decoder, parts[i])
		mu.Lock()
		defer mu.Unlock()
		done++
		progress(done, int64(len(parts)))
		return err
	})
}

// fetch downloads and verifies a part. It records the part's erasures and revocations, and where its
// commands reach the wanted time.
func (c *Choice) fetch(ctx context.Context, decoder *zstd.Decoder, p *fetched) error {
	location := c.target.Locate(p.name)
	r, err := c.target.open(ctx, p.name)
	var stored, commands []byte
	if err == nil {
		defer r.Close()
		stored, err = io.ReadAll(io.LimitReader(r, maxPartBytes))
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return fmt.Errorf("read %s: %w", location, err)
	}
	if p.partHeader, commands, err = p.decode(decoder, stored); errors.Is(err, errDamagedPart) {
		p.damage = fmt.Errorf("%s %w", location, err)
		return nil
	} else if err != nil {
		return fmt.Errorf("%s %w", location, err)
	}
	err = lineage.EachCommand(commands, func(index uint64, cmd []byte) error {
		at, entries := describe(cmd)
		if len(entries) > 0 { // so that they do not keep the whole part in memory
			_, entries = describe(slices.Clone(cmd))
		}
		for _, e := range entries {
			if e.ErasesOrRevokes() {
				p.entries = append(p.entries, indexedEntry{index, e})
			}
		}
		switch {
		case at.IsZero() || p.isCut:
		case c.isWanted(at):
			p.early, p.earlyAt = index, at
			if index < p.BlankFrom {
				p.beforeBlank = at
			}
		default:
			p.early, p.isCut = min(p.early, index-1), true
		}
		return nil
	})
	if err != nil {
		p.damage = fmt.Errorf("%s %w (%v)", location, errDamagedPart, err)
	} else if p.file != "" {
		return os.WriteFile(p.file, stored, 0o600)
	}
	return nil
}

func (c *Choice) isWanted(at time.Time) bool { return c.before.IsZero() || at.Before(c.before) }

// follow extends l with the parts of the lineage h, up to the index limit, at which the next lineage
// branches off. It reports whether the log ends in h, so that no later lineage may extend it.
func (c *Choice) follow(l *Log, h *history, parts []*fetched, limit uint64, hasBackup bool) (isEnded bool) {
	covers := func(p *fetched) bool { return p.after.index <= l.Index }
	// If the lineage has had two writers, only the log of the backup's own writer continues the backup.
	isPicky := hasBackup && slices.ContainsFunc(parts, func(p *fetched) bool { return covers(p) && p.writer == c.writer })
	var usable []part
	byName := make(map[string]*fetched)
	for _, p := range parts {
		if p.damage == nil && (!isPicky || !covers(p) || p.writer == c.writer) {
			usable, byName[p.name] = append(usable, p.part), p
		}
	}
	end := l.Index
	for _, next := range longestLine(usable, l.Index) {
		p := byName[next.name]
		l.parts, end = append(l.parts, p), min(p.Last, limit)
		p.usedUntil = end
		earlyAt := p.earlyAt
		if p.early > limit { // that command is not restored, so the time of the next lineage's restore counts
			earlyAt = c.line[slices.Index(c.line, h)+1].DataUntil
		}
		switch {
		case !p.isCut && c.isWanted(p.ReadAt) && !p.HasMore && p.Last <= limit:
			l.Index, l.Until = p.Last, maxTime(l.Until, p.ReadAt)
		case !p.isCut && c.isWanted(p.ReadAt), p.early >= limit:
			l.Index, l.Until = end, maxTime(l.Until, earlyAt)
		case p.early > l.Index: // a command without a time is included only if a wanted command follows it
			l.Index, l.Until = p.early, maxTime(l.Until, p.earlyAt)
		}
		wasReadLater := !p.HasMore && !c.isWanted(p.ReadAt) && p.Last <= limit
		if l.Index < limit && (p.isCut || wasReadLater) {
			l.Until = maxTime(l.Until, c.before.Add(-time.Millisecond))
			return true
		}
	}
	wanted, confirmed := limit, limit
	if limit == math.MaxUint64 {
		confirmed = h.confirmedIndex(parts)
		wanted = max(confirmed, h.lastIndex())
	}
	if end >= wanted {
		if limit != math.MaxUint64 {
			l.Index = max(l.Index, limit)
		}
		return false
	}
	l.Gap = fmt.Sprintf("%s lacks the entries after %d, although it should reach %d", c.target.Locate(path.Join(h.series.folder, logFolder)), end, wanted)
	if i := slices.IndexFunc(parts, func(p *fetched) bool { return p.damage != nil && p.after.index <= end && p.last.index > end }); i >= 0 {
		l.Gap = parts[i].damage.Error()
	}
	isNeeded := c.isWanted(h.DataUntil.Add(time.Millisecond)) // up to then, the parent lineage has the data
	isExpired := hasBackup && end == l.backupIndex && c.isBeforeKeptLog()
	l.IsIncomplete = end < confirmed && isNeeded && !isExpired
	return true
}

// confirmedIndex returns the index that a lineage is known to have reached in the target. A damaged
// part does not confirm its own entries, because a crash may have torn the last one.
func (h *history) confirmedIndex(parts []*fetched) uint64 {
	index := h.backupIndex
	for _, b := range h.beats {
		index = max(index, b.shipped.index)
	}
	for _, p := range parts {
		index = max(index, p.after.index)
		if p.damage == nil {
			index = max(index, p.last.index)
		}
	}
	return index
}

// isBeforeKeptLog reports whether the wanted time lies between two backups whose log retention has
// deleted, or that never had one. Retention may spare one older part; see pruneLog.
func (c *Choice) isBeforeKeptLog() bool {
	h := c.line[0]
	next := len(h.series.entries) - len(c.entries) - 1
	return !c.before.IsZero() && next >= 0 && (len(h.parts) < 2 || !h.parts[1].time.Before(h.series.entries[next].time))
}

func maxTime(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// retreat moves the end of the log back if it lies in a range with blanked content. Content that was
// erased before it was shipped is overwritten with zeros, and the data is consistent again only at the
// entry that erased it. So the log must either reach that entry, or end before the blanked content.
func (l *Log) retreat() {
	for i, p := range slices.Backward(l.parts) {
		if p.BlankFrom == 0 || l.Index < p.BlankFrom || l.Index >= p.BlankUntil {
			continue
		}
		l.Index, l.Until = max(p.BlankFrom-1, l.backupIndex), maxTime(l.backupTime, p.beforeBlank)
		if i > 0 {
			l.Until = maxTime(l.Until, l.parts[i-1].earlyAt)
		}
		l.Gap = cmp.Or(l.Gap, "the next entries have content that was erased before it was backed up, so the log cannot end among them")
	}
}

// endAtBranch corrects the end of the log if the wanted time lies between two lineages: after the data
// that a lineage was restored with, and before its server became active.
func (c *Choice) endAtBranch(l *Log) {
	for i, h := range c.line[1:] {
		activeAt := h.BeganAt
		if len(h.parts) > 0 && h.parts[0].after.index <= h.Index { // a copy may have been activated much later
			activeAt = maxTime(activeAt, h.parts[0].time)
		}
		if !c.before.After(h.DataUntil.Add(time.Millisecond)) || c.before.After(activeAt) || l.Index < h.Index {
			continue
		}
		l.Until = maxTime(h.DataUntil, l.backupTime)
		l.Gap = fmt.Sprintf("the backup timeline %s was restored as of that time, and began to write only at %s", h.id, activeAt.UTC().Format(time.RFC3339))
		if parent := c.line[i]; parent.lastIndex() > h.Index {
			l.Gap += "; --lineage " + parent.id + " has the data after that time"
		}
		return
	}
}

// Each calls fn with the commands of the log in order, and deletes the copies of the parts. fn may keep cmd.
func (l *Log) Each(fn func(index uint64, cmd []byte) error) error {
	decoder := newDecoder()
	defer decoder.Close()
	done := l.backupIndex
	for _, p := range l.parts {
		stored, err := os.ReadFile(p.file)
		var commands []byte
		if err == nil {
			_, commands, err = p.decode(decoder, stored)
		}
		last := min(p.usedUntil, l.Index)
		if err == nil {
			err = lineage.EachCommand(commands, func(index uint64, cmd []byte) error {
				if index <= done || index > last {
					return nil
				}
				return fn(index, cmd)
			})
		}
		if err := errors.Join(err, os.Remove(p.file)); err != nil {
			return fmt.Errorf("replay the entries %d to %d: %w", p.After+1, p.Last, err)
		}
		done = max(done, last)
	}
	return nil
}
