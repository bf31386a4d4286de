package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/lineage"
)

const (
	lineagePrefix  = "lineage-"
	descriptorName = "lineage.json"

	// firstID is the name of a store's first lineage, whose id in the server's data is empty.
	firstID   = "first"
	idPattern = firstID + `|[0-9a-f]{16}`
)

var lineageName = regexp.MustCompile(`^` + lineagePrefix + `([0-9a-f]{16})$`)

// idOf converts a lineage id from the server's data to the name that the target and users see.
func idOf(stored string) string { return cmp.Or(stored, firstID) }

func lineageFolder(storeFolder, id string) string {
	if id == firstID {
		return storeFolder
	}
	return path.Join(storeFolder, lineagePrefix+id)
}

// A descriptor is the content of a lineage's lineage.json, and records how the lineage began. It is
// zero for a store's first lineage, and if the file is missing or malformed.
type descriptor struct {
	lineage.Lineage
	ParentBeats []string `json:"parent_heartbeats,omitempty"` // when the lineage first wrote
	// TookOver means that the restored server became active by itself, because its original was silent.
	TookOver bool `json:"took_over,omitzero"`
}

// A mark records that a backup is checked, which means that the server has read it back from the target
// and verified it. The mark is stored as JSON under the backup's name with checkedSuffix appended. It
// contains the backup's manifest and the id of the writer that checked the backup.
type mark struct {
	backup.Manifest
	Writer string `json:"writer,omitempty"`
}

// readJSON reads a small file into v. A missing or malformed file leaves v empty, and is not an error.
func readJSON(ctx context.Context, t Target, name string, v any) error {
	r, err := t.open(ctx, name)
	var text []byte
	if err == nil {
		defer r.Close()
		text, err = io.ReadAll(io.LimitReader(r, 1<<20))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w", t.Locate(name), err)
	}
	_ = json.Unmarshal(text, v)
	return nil
}

func readDescriptor(ctx context.Context, t Target, storeFolder, id string) (d descriptor, err error) {
	if id != firstID {
		err = readJSON(ctx, t, path.Join(lineageFolder(storeFolder, id), descriptorName), &d)
	}
	return d, err
}

// putDescriptor stores d, together with the names of the parent lineage's current heartbeats. It does
// nothing if the lineage already has a descriptor.
func putDescriptor(ctx context.Context, t Target, storeFolder string, d descriptor, beats []beat) error {
	for _, b := range beatsOf(beats, idOf(d.Parent)) {
		d.ParentBeats = append(d.ParentBeats, path.Base(b.name))
	}
	name := path.Join(lineageFolder(storeFolder, d.ID), descriptorName)
	err := t.put(ctx, name, 0, func(out io.Writer) error { return json.NewEncoder(out).Encode(d) })
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("write %s: %w", t.Locate(name), err)
	}
	return nil
}

func readMark(ctx context.Context, t Target, e entry) (m mark, err error) {
	if e.checked {
		err = readJSON(ctx, t, e.name+checkedSuffix, &m)
	}
	return m, err
}

// A history describes the files of one lineage in a target. A lineage is one backup timeline of a
// store.
type history struct {
	id string
	descriptor
	series series
	beats  []beat

	// These are set by readEnd.
	parts       []part
	backupIndex uint64 // the log index of the newest checked backup
}

// readEnd lists the lineage's parts and reads the log index of its newest checked backup. Together they
// show where the lineage's data ends.
func (h *history) readEnd(ctx context.Context, t Target) (err error) {
	if h.parts, err = readParts(ctx, t, h.series.folder); err == nil {
		h.backupIndex, err = readLastIndex(ctx, t, h.series)
	}
	return err
}

// readLastIndex returns the log index of the newest checked backup, or 0 if there is none.
func readLastIndex(ctx context.Context, t Target, s series) (uint64, error) {
	if len(s.checked()) == 0 {
		return 0, nil
	}
	m, err := readMark(ctx, t, s.checked()[0])
	return m.Index, err
}

// tip returns the end of the shipped log.
func (h *history) tip() point {
	if len(h.parts) == 0 {
		return point{}
	}
	return h.parts[len(h.parts)-1].last
}

func (h *history) lastIndex() uint64 { return max(h.tip().index, h.backupIndex) }

func (h *history) hasData() bool { return len(h.series.entries)+len(h.parts) > 0 }

// lastWrite returns the time of the lineage's newest file, by its writer's clock.
func (h *history) lastWrite() time.Time {
	times := []time.Time{h.BeganAt}
	for _, e := range h.series.entries {
		times = append(times, e.time)
	}
	for _, b := range h.beats {
		times = append(times, b.time)
	}
	for _, p := range h.parts {
		times = append(times, p.time)
	}
	return slices.MaxFunc(times, time.Time.Compare).UTC().Truncate(time.Second)
}

// ranBeside reports whether the parent lineage has a heartbeat that it lacked when d was stored. If so,
// the parent's server has run since this lineage began to write.
func (d *descriptor) ranBeside(beats []beat) bool {
	return slices.ContainsFunc(beatsOf(beats, idOf(d.Parent)), func(b beat) bool { return !slices.Contains(d.ParentBeats, path.Base(b.name)) })
}

// A store describes the backups of one server or cluster: their folder in the target, and the lineages
// in that folder, oldest first.
type store struct {
	folder   string
	lineages []*history
}

// readStore reads the lineages in a store's folder. It does not list their shipped logs; readEnds does.
func readStore(ctx context.Context, t Target, folder string) (*store, error) {
	files, err := t.list(ctx, folder, span{prefix: lineagePrefix})
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", t.Locate(folder), err)
	}
	beats, err := readBeats(ctx, t, folder)
	s := &store{folder: folder, lineages: []*history{{id: firstID}}}
	for _, f := range files {
		if m := lineageName.FindStringSubmatch(f.name); m != nil && f.isFolder {
			s.lineages = append(s.lineages, &history{id: m[1]})
		}
	}
	for _, h := range s.lineages {
		h.beats = beatsOf(beats, h.id)
		if err == nil {
			h.series, err = readSeries(ctx, t, lineageFolder(folder, h.id))
		}
		if err == nil {
			h.descriptor, err = readDescriptor(ctx, t, folder, h.id)
		}
	}
	slices.SortStableFunc(s.lineages, func(a, b *history) int { return a.BeganAt.Compare(b.BeganAt) })
	return s, err
}

// readEnds calls readEnd for each lineage.
func (s *store) readEnds(ctx context.Context, t Target) error {
	for _, h := range s.lineages {
		if err := h.readEnd(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// find returns the lineage with an id, or nil.
func (s *store) find(id string) *history {
	if i := slices.IndexFunc(s.lineages, func(h *history) bool { return h.id == id }); i >= 0 {
		return s.lineages[i]
	}
	return nil
}

// ancestry returns h followed by its ancestors in the target, nearest first. It stops at the first pair
// of child and parent for which follows returns false.
func (s *store) ancestry(h *history, follows func(child, parent *history) bool) []*history {
	line := []*history{h}
	for h.ID != "" { // it has a descriptor
		parent := s.find(idOf(h.Parent))
		if parent == nil || slices.Contains(line, parent) || !follows(h, parent) {
			break
		}
		h, line = parent, append(line, parent)
	}
	return line
}

// heads returns the lineages that have data and that no other lineage continues. A child continues its
// parent if it was restored with all of the parent's data, and the parent's server has not run since. A
// store with more than one head has a fork.
func (s *store) heads() []*history {
	heads := slices.DeleteFunc(slices.Clone(s.lineages), func(h *history) bool { return !h.hasData() })
	for _, h := range slices.Clone(heads) {
		line := s.ancestry(h, func(child, parent *history) bool {
			return !child.IsSplit && child.Index >= parent.lastIndex() && !child.ranBeside(parent.beats)
		})
		heads = slices.DeleteFunc(heads, func(other *history) bool { return slices.Contains(line[1:], other) })
	}
	return heads
}

// backups returns the backups of all lineages, with the latest date first.
func (s *store) backups() (all []entry) {
	for _, h := range s.lineages {
		all = append(all, h.series.entries...)
	}
	slices.SortStableFunc(all, func(a, b entry) int { return b.time.Compare(a.time) })
	return all
}

// readStores returns the stores that have backups. If the target is itself a store's folder, the result
// includes that store.
func readStores(ctx context.Context, t Target) (stores []*store, _ error) {
	files, err := t.list(ctx, "", span{prefix: storePrefix})
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", t.Locate(""), err)
	}
	for _, f := range append(files, file{isFolder: true}) {
		if !f.isFolder {
			continue
		}
		s, err := readStore(ctx, t, f.name)
		if err != nil {
			return nil, err
		}
		if len(s.backups()) > 0 {
			stores = append(stores, s)
		}
	}
	return stores, nil
}
