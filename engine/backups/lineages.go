package backups

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"
)

// A Summary describes a lineage for "harepost lineages".
type Summary struct {
	ID        string    `json:"id"`
	Location  string    `json:"location"`
	Parent    string    `json:"parent,omitzero"`
	Origin    string    `json:"origin"` // in words
	LastWrite time.Time `json:"last_write"`
	Backups   int       `json:"backups"`
	Bytes     int64     `json:"bytes"`   // with the shipped log
	IsHead    bool      `json:"is_head"` // no other lineage continues its data
}

func (h *history) summary() Summary {
	s := Summary{ID: h.id, Origin: "the store's first", LastWrite: h.lastWrite(), Backups: len(h.series.entries)}
	began := h.BeganAt.UTC().Format(time.RFC3339)
	switch {
	case h.IsSplit:
		s.Parent, s.Origin = idOf(h.Parent), fmt.Sprintf("split from %s at %s", idOf(h.Parent), began)
	case h.ID != "":
		s.Parent, s.Origin = idOf(h.Parent), fmt.Sprintf("restored at %s from %s, as of %s", began, idOf(h.Parent), h.DataUntil.UTC().Format(time.RFC3339))
	case h.id != firstID:
		s.Origin = "its " + descriptorName + " is missing or damaged"
	}
	for _, e := range h.series.entries {
		s.Bytes += e.bytes
	}
	for _, p := range h.parts {
		s.Bytes += p.bytes
	}
	return s
}

// A Store lets an operator's command list and delete the lineages of one store. It must be closed.
type Store struct {
	target Target
	store  *store
}

// OpenStore reads a store. text is the location of the store's folder, or of a target with only one
// store.
func OpenStore(ctx context.Context, text string) (*Store, error) {
	t, err := ParseTarget(text)
	if err != nil {
		return nil, choiceErrorf("the location of the backups: %w", err)
	}
	t, s, _, err := openStore(ctx, t)
	if err != nil {
		t.close()
		return nil, err
	}
	return &Store{t, s}, nil
}

// Close closes the idle connections.
func (s *Store) Close() { s.target.close() }

// Lineages returns the lineages that have files, oldest first.
func (s *Store) Lineages() []Summary {
	all, heads := []Summary{}, s.store.heads()
	for _, h := range s.store.lineages {
		if h.hasData() || len(h.beats) > 0 {
			l := h.summary()
			l.Location, l.IsHead = s.target.Locate(h.series.folder), slices.Contains(heads, h)
			all = append(all, l)
		}
	}
	return all
}

// CheckDeletable returns an error unless the lineage exists, and the store's other data does not need it.
func (s *Store) CheckDeletable(id string) (Summary, error) {
	all := s.Lineages()
	i := slices.IndexFunc(all, func(l Summary) bool { return l.ID == id })
	if i < 0 {
		return Summary{}, choiceErrorf("%s has no backup timeline %.40q: `harepost lineages list` shows them", s.target.Locate(s.store.folder), id)
	}
	hasOtherBackup := false
	for _, h := range s.store.lineages {
		hasBackup := len(h.series.checked()) > 0
		hasOtherBackup = hasOtherBackup || h.id != id && hasBackup
		if h.ID != "" && idOf(h.Parent) == id && h.hasData() && !hasBackup {
			return all[i], fmt.Errorf("the backup timeline %s has no backup of its own yet, and needs those of %s: try again later, or delete that one first", h.id, id)
		}
	}
	if !hasOtherBackup {
		return all[i], fmt.Errorf("the backup timeline %s has the store's only backups: to give them up, delete the store's folder yourself", id)
	}
	return all[i], nil
}

// Delete deletes a lineage, after watching the heartbeats to confirm that no server writes to it. It
// can be repeated after a failure. If versions is true, Delete also deletes the object versions that a
// versioned bucket would keep. If the bucket still keeps deleted files, advice explains that to the
// operator.
func (s *Store) Delete(ctx context.Context, id string, versions bool) (advice string, _ error) {
	t, h := s.target, s.store.find(id)
	if versions {
		DeleteVersions(t)
	}
	if len(h.beats) > 0 {
		timed, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		if _, isAlive, err := awaitBeat(timed, t, s.store.folder, func(b beat) bool { return b.lineage == id }); err != nil {
			return "", err
		} else if isAlive {
			return "", fmt.Errorf("a server still writes the backup timeline %s, so nothing was deleted: stop it first", id)
		}
	}
	logs := path.Join(h.series.folder, logFolder)
	var parts, marks, backups, rest []string
	for _, p := range h.parts {
		parts = append(parts, p.name)
	}
	for _, e := range h.series.entries {
		backups, marks = append(backups, e.name), append(marks, e.name+checkedSuffix)
	}
	for _, b := range h.beats {
		rest = append(rest, b.name)
	}
	// A descendant needs the descriptor to find its earlier ancestors.
	if id != firstID && !slices.ContainsFunc(s.store.lineages, func(other *history) bool { return other.Parent == id }) {
		rest = append(rest, path.Join(h.series.folder, descriptorName))
	}
	for _, names := range [][]string{parts, backups, append(marks, h.series.orphans...), rest} {
		if err := removeAll(ctx, t, names...); err != nil {
			return "", err
		}
	}
	for _, folder := range []string{logs, h.series.folder} {
		if err := cmp.Or(t.removeUnfinished(ctx, folder), t.removeVersions(ctx, folder)); err != nil {
			return "", fmt.Errorf("clear %s: %w", t.Locate(folder), err)
		}
		if folder != s.store.folder {
			_ = t.remove(ctx, folder) // it may have other files
		}
	}
	advice, _ = t.retainsDeleted(ctx, "") // the advice is usable despite an error
	return advice, nil
}
