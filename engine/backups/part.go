package backups

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/harepost/harepost/engine/lineage"
)

// logFolder is the subfolder of a lineage that contains the parts of its shipped log.
const logFolder = "log"

// A point is a position in the log: an index, with the checksum of the entry at that index, or 0 if the
// checksum is not known. The checksum distinguishes two servers whose logs have diverged.
type point struct {
	index uint64
	sum   uint32
}

const pointPattern = `(\d{12,19})\.([0-9a-f]{8})`

func (p point) String() string { return fmt.Sprintf("%012d.%08x", p.index, p.sum) }

// parsePoint converts the two groups of pointPattern.
func parsePoint(groups []string) point {
	index, _ := strconv.ParseUint(groups[0], 10, 64)
	sum, _ := strconv.ParseUint(groups[1], 16, 32)
	return point{index, uint32(sum)}
}

// A part is one file of the shipped log. It contains the log entries after one point, up to and
// including a second point. Its name consists of the two points, the time, the writer's id, and the
// writer's sequence number for the file:
//
//	000000004211.3f9a61c0-000000009870.9c01d2e3-20270104T030005Z-7b6a5f40-17.zst
//
// A part continues the part whose last point equals its own first point. So the names alone reveal
// gaps, and distinguish the parts of two logs that have diverged. The file is one zstd frame that
// contains a line with a partHeader as JSON, followed by the commands.
type part struct {
	name        string // with its folder
	after, last point
	time        time.Time
	writer      string
	bytes       int64
}

var partName = regexp.MustCompile(`^` + pointPattern + `-` + pointPattern + `-(\d{8}T\d{6}Z)-([0-9a-f]{8})-\d+\.zst$`)

// A partHeader describes a part. See lineage.Batch for its last fields.
type partHeader struct {
	Format     int       `json:"format"`
	After      uint64    `json:"after"`
	Last       uint64    `json:"last"`
	ReadAt     time.Time `json:"read_at"`
	HasMore    bool      `json:"has_more,omitzero"`
	BlankFrom  uint64    `json:"blank_from,omitzero"`
	BlankUntil uint64    `json:"blank_until,omitzero"`
}

const (
	partFormat = 1

	// partBytes is the approximate size of the uncompressed commands in a full part.
	partBytes = 8 << 20

	// maxPartBytes limits the size of a part when it is read. It is far above partBytes, because the
	// last entry of a part can have 32 MiB.
	maxPartBytes = 128 << 20
)

// writePart compresses a batch.
func writePart(w io.Writer, encoder *zstd.Encoder, after uint64, b *lineage.Batch, readAt time.Time) error {
	encoder.Reset(w)
	err := json.NewEncoder(encoder).Encode(partHeader{partFormat, after, b.Last, readAt, b.HasMore, b.BlankFrom, b.BlankUntil})
	if err == nil {
		_, err = encoder.Write(b.Commands)
	}
	return errors.Join(err, encoder.Close())
}

var errDamagedPart = errors.New("is damaged")

// decode verifies the content of a part's file, and returns its commands.
func (p *part) decode(decoder *zstd.Decoder, stored []byte) (h partHeader, commands []byte, _ error) {
	plain, err := decoder.DecodeAll(stored, nil)
	line, commands, _ := bytes.Cut(plain, []byte("\n"))
	if err == nil {
		err = json.Unmarshal(line, &h)
	}
	switch {
	case err != nil:
		return h, nil, fmt.Errorf("%w (%v)", errDamagedPart, err)
	case h.Format != partFormat:
		return h, nil, fmt.Errorf("has format %d, this harepost reads %d: use the version that wrote it or a later one", h.Format, partFormat)
	case h.After != p.after.index || h.Last != p.last.index:
		return h, nil, fmt.Errorf("%w (it has the entries %d to %d)", errDamagedPart, h.After+1, h.Last)
	}
	return h, commands, nil
}

// A pager lists the parts of a lineage a page at a time, in the order of their first entries. A week's
// log has over 100,000 parts, whose names a server must not hold all at once.
type pager struct {
	target Target
	folder string // the lineage's log folder
	after  string // the next page begins after this name
	isDone bool
}

// bulkFiles is the size of a page for a reader that needs all parts. A directory is read whole for each page.
const bulkFiles = 10 * pageFiles

// newPager returns a pager whose first part begins at the log index from, or later.
func newPager(t Target, lineageFolder string, from uint64) pager {
	return pager{target: t, folder: path.Join(lineageFolder, logFolder), after: fmt.Sprintf("%012d", from)}
}

// next returns the parts among the next limit files, or among all remaining files if limit is 0.
func (p *pager) next(ctx context.Context, limit int) (parts []part, _ error) {
	files, err := p.target.list(ctx, p.folder, span{after: p.after, limit: limit})
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", p.target.Locate(p.folder), err)
	}
	for _, f := range files {
		p.after = max(p.after, f.name)
		if m := partName.FindStringSubmatch(f.name); m != nil && !f.isFolder {
			at, _ := time.Parse(timeLayout, m[5]) // it is only shown
			parts = append(parts, part{path.Join(p.folder, f.name), parsePoint(m[1:]), parsePoint(m[3:]), at, m[6], f.bytes})
		}
	}
	p.isDone = limit == 0 || len(files) < limit
	return parts, nil
}

// readParts lists all parts of a lineage, sorted by byEnd.
func readParts(ctx context.Context, t Target, lineageFolder string) ([]part, error) {
	all := newPager(t, lineageFolder, 0)
	parts, err := all.next(ctx, 0)
	slices.SortFunc(parts, byEnd)
	return parts, err
}

// byEnd orders parts by the index of their last entry.
func byEnd(a, b part) int {
	return cmp.Or(cmp.Compare(a.last.index, b.last.index), cmp.Compare(a.after.index, b.after.index), a.time.Compare(b.time))
}

// longestLine returns the chain of consecutive parts that reaches furthest from a backup's log index.
//
// Parts can overlap: a deposed leader's last upload may arrive late, and an upload that timed out may
// have been stored nevertheless.
func longestLine(parts []part, index uint64) (line []part) {
	const start = -1
	reachedBy, previous, end := make(map[point]int), make([]int, len(parts)), start
	for i, p := range parts {
		before, follows := reachedBy[p.after]
		if p.after.index <= index {
			before, follows = start, p.last.index > index
		}
		if follows && p.last != p.after {
			reachedBy[p.last], previous[i], end = i, before, i
		}
	}
	for i := end; i != start; i = previous[i] {
		line = append(line, parts[i])
	}
	slices.Reverse(line)
	return line
}
