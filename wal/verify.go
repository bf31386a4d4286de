package wal

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/internal/osfile"
)

// A Report is the result of Verify.
type Report struct {
	Identity  [16]byte
	Segments  []SegmentReport
	Frames    int64
	Entries   int64 // including truncated entries
	First     Index // oldest live entry, 0 when there is none
	Last      Index // last entry, including the unproven tail; 0 when there is none
	TornTail  bool  // an unfinished write follows the last frame; Open will drop it
	Unproven  int64 // entries of the last write, which Open will copy to a new segment
	Failure   string
	Leftovers []string // files that Open will remove
	Findings  []error  // usually of type *CorruptionError; if empty, Open accepts the directory
}

// A SegmentReport describes one file of the log.
type SegmentReport struct {
	Number  uint32
	Name    string
	First   Index // live entries; Last < First when there are none
	Last    Index
	Frames  int64
	Entries int64
	Bytes   int64 // file size
	Used    int64 // bytes taken by the header and frames
}

// Verify reads a closed log and decodes every entry, without changing anything. If fs is nil, it
// uses the OS file system. Damage is listed in the report. An error means that the directory is
// unreadable or in use (ErrLocked).
func Verify(fs vfs.FS, dir string) (Report, error) {
	fs = cmp.Or(fs, osfile.FS)
	d := directory{fs: fs, dir: dir}
	if !exists(fs, dir) {
		return Report{}, fmt.Errorf("wal: %s does not exist", dir)
	}
	// Do not create a lock file in a directory that never held a log.
	if exists(fs, d.path(lockName)) {
		lock, err := lockDirectory(d)
		if err != nil {
			return Report{}, err
		}
		r, err := verify(d)
		return r, errors.Join(err, lock.Close())
	}
	return verify(d)
}

func verify(d directory) (Report, error) {
	v := verifier{perSegment: map[uint32]*SegmentReport{}}
	p := &inspection{d: d, collect: true, visit: v.visit}
	if err := p.run(); err != nil {
		return Report{}, err
	}
	r := Report{Identity: p.meta.identity, Frames: p.frames, Entries: p.entries, Findings: p.findings, Failure: readFailureMarker(d), Leftovers: p.garbage()}
	for _, s := range p.segments {
		g := v.reportFor(s.number)
		g.Name, g.First, g.Last, g.Bytes, g.Used = s.name, s.start, s.last, s.bytes, s.end
		r.Segments = append(r.Segments, *g)
		if r.First == 0 && !s.empty() {
			r.First = s.start
		}
	}
	if p.last != nil {
		r.TornTail = p.last.torn
		r.Unproven = int64(p.last.end()) - int64(p.last.proven.next)
		if r.First == 0 && r.Unproven > 0 {
			r.First = p.last.proven.next
		}
		if r.First > 0 {
			r.Last = p.next() - 1
		}
	}
	return r, nil
}

// A verifier decodes every frame, whereas Open only verifies checksums.
type verifier struct {
	d          decoder
	perSegment map[uint32]*SegmentReport
}

func (v *verifier) reportFor(number uint32) *SegmentReport {
	if v.perSegment[number] == nil {
		v.perSegment[number] = &SegmentReport{Number: number}
	}
	return v.perSegment[number]
}

func (v *verifier) visit(s *segmentScan, f *frame) error {
	g := v.reportFor(s.number)
	g.Frames++
	g.Entries += int64(f.count)
	if f.kind != kindEntries {
		return nil
	}
	next := f.first
	all := source{first: f.first, last: f.first + Index(f.count) - 1}
	bad, err := v.d.frame(f, &all, &next, func(Entry) error { return nil })
	if err == nil && bad != "" {
		err = s.corrupt(f.off, bad)
	}
	return err
}
