package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/internal/phrase"
)

// ErrNone means that a target has no backups.
var ErrNone = errors.New("there is no scheduled backup")

// A Want narrows the choice of Find. Its zero value asks for the newest data.
type Want struct {
	Lineage string
	Before  time.Time
}

// A Choice is the backup that Find has chosen. Its exported fields are paths or URLs. It must be
// closed.
type Choice struct {
	Location  string
	Previous  string // the backup to try if this one is damaged, or empty
	Unchecked string // a newer backup that its server has not read back, or empty

	target  Target
	before  time.Time
	line    []*history // from the backup's lineage down to the wanted one; nil if a URL named the backup
	entries []entry    // the backup, followed by the older backups of its lineage
	writer  string     // the id of the backup's writer, if its lineage has had two writers
}

// Find returns the newest checked backup in a target, or in the folder of a store or a lineage. If no
// backup is checked, it returns the newest backup. A URL that ends with .tar names one backup directly.
// If there are several stores, or several lineages that no other lineage continues (a fork), the error
// lists them.
func Find(ctx context.Context, text string, want Want) (_ *Choice, err error) {
	t, err := ParseTarget(text)
	if err != nil {
		return nil, choiceErrorf("the location of the backup: %w", err)
	}
	if b, ok := t.(*bucket); ok && path.Ext(b.prefix) == backupSuffix {
		return &Choice{Location: t.Locate(""), target: t, entries: []entry{{}}}, nil
	}
	defer func() {
		if err != nil {
			t.close()
		}
	}()
	t, s, named, err := openStore(ctx, t)
	if err != nil {
		return nil, err
	}
	if named != "" && want.Lineage != "" && named != want.Lineage {
		return nil, choiceErrorf("the location names the backup timeline %s, but --lineage names %.40q: give only one", named, want.Lineage)
	}
	head, err := s.choose(t, cmp.Or(want.Lineage, named))
	if err != nil {
		return nil, err
	}
	return s.chooseBackup(ctx, t, head, want.Before)
}

// openStore reads the only store in a target. If t is the folder of a lineage, openStore returns the
// store's folder as the target instead, and the lineage's id as named.
func openStore(ctx context.Context, t Target) (_ Target, _ *store, named string, _ error) {
	if parent, name := parentOf(t); lineageName.MatchString(name) {
		t, named = parent, strings.TrimPrefix(name, lineagePrefix)
	}
	stores, err := readStores(ctx, t)
	switch {
	case err != nil:
		return t, nil, "", err
	case len(stores) == 0:
		return t, nil, "", fmt.Errorf("%w in %s: give the server's --backup-to, or one backup's name with %s", ErrNone, t.Locate(""), backupSuffix)
	case len(stores) > 1:
		return t, nil, "", severalStoresError(t, stores)
	}
	return t, stores[0], named, stores[0].readEnds(ctx, t)
}

func severalStoresError(t Target, stores []*store) error {
	slices.SortFunc(stores, func(a, b *store) int { return a.backups()[0].time.Compare(b.backups()[0].time) })
	var lines strings.Builder
	for _, s := range stores {
		all, name := s.backups(), s.folder
		if name == "" { // the store is the target itself, whose location would cause this error again
			name = all[0].name
		}
		fmt.Fprintf(&lines, "\n  %s  %s; the newest is of %s, with %s", phrase.Word(t.Locate(name)),
			phrase.Plural(len(all), "backup", "backups"), all[0].time.Format(time.RFC3339), phrase.Bytes(all[0].bytes))
	}
	return choiceErrorf("%s has the backups of %d stores. A server that starts on an empty disk begins a new one, so the latest may be empty. Name one:%s",
		t.Locate(""), len(stores), lines.String())
}

// choose returns the lineage with the given id. If id is empty, it returns the store's only head; see
// heads.
func (s *store) choose(t Target, id string) (*history, error) {
	choices := s.heads()
	if id == "" && len(choices) == 1 {
		return choices[0], nil
	}
	problem := fmt.Sprintf("the history in %s has a fork, as after a copy was activated or a server went back in time", t.Locate(s.folder))
	if id != "" {
		if h := s.find(id); h != nil && h.hasData() {
			return h, nil
		}
		problem = fmt.Sprintf("%s has no data of the backup timeline %.40q", t.Locate(s.folder), id)
		choices = slices.DeleteFunc(slices.Clone(s.lineages), func(h *history) bool { return !h.hasData() })
	}
	var lines strings.Builder
	for _, h := range choices {
		l := h.summary()
		fmt.Fprintf(&lines, "\n  --lineage %-16s  last written %s, %s; %s", l.ID, l.LastWrite.Format(time.RFC3339), phrase.Plural(l.Backups, "backup", "backups"), l.Origin)
	}
	return nil, choiceErrorf("%s. Choose one:%s", problem, lines.String())
}

// chooseBackup returns the newest backup that was taken before the given time. It searches the lineage
// head first, and then the lineage's ancestors, nearest first.
func (s *store) chooseBackup(ctx context.Context, t Target, head *history, before time.Time) (*Choice, error) {
	line := s.ancestry(head, func(child, _ *history) bool { return !child.IsSplit })
	var unchecked *Choice
	for n, h := range line {
		for i, e := range h.series.entries {
			m, err := readMark(ctx, t, e)
			if err != nil {
				return nil, err
			}
			// Without a mark, only the file name gives the backup's time, truncated to a second.
			isTooLate := !before.IsZero() && !cmp.Or(m.CreatedAt, e.time.Add(time.Second)).Before(before)
			if isTooLate || n > 0 && (m.Index == 0 || m.Index > slices.MinFunc(line[:n], byIndex).Index) {
				continue
			}
			c := &Choice{Location: t.Locate(e.name), target: t, before: before, line: slices.Clone(line[:n+1]), entries: h.series.entries[i:]}
			slices.Reverse(c.line)
			if len(c.entries) > 1 {
				c.Previous = t.Locate(c.entries[1].name)
			}
			if slices.ContainsFunc(s.lineages, func(other *history) bool { return other.IsSplit && idOf(other.Parent) == h.id }) {
				c.writer = m.Writer
			}
			if !e.checked {
				unchecked = cmp.Or(unchecked, c)
				continue
			}
			if unchecked != nil {
				c.Unchecked = unchecked.Location
			}
			return c, nil
		}
	}
	if unchecked != nil {
		return unchecked, nil
	}
	problem := fmt.Sprintf("the backup timeline %s in %s has no backup", head.id, t.Locate(s.folder))
	if !before.IsZero() {
		all := s.backups()
		problem += fmt.Sprintf(" from before %s; the store's oldest is of %s", before.UTC().Format(time.RFC3339), all[len(all)-1].time.Format(time.RFC3339))
	}
	if head.IsSplit {
		problem += "; earlier ones are in --lineage " + idOf(head.Parent)
	}
	return nil, errors.New(problem)
}

func byIndex(a, b *history) int { return cmp.Compare(a.Index, b.Index) }

// Open reads the backup.
func (c *Choice) Open(ctx context.Context) (io.ReadCloser, error) {
	r, err := c.target.open(ctx, c.entries[0].name)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", c.Location, err)
	}
	return r, nil
}

// Bytes returns the size of the backup, or 0 if it is not known.
func (c *Choice) Bytes() int64 { return c.entries[0].bytes }

// LogAfter checks whether shipped log follows a scheduled backup that the user has named by its path or
// URL. It returns the backup's folder, and the time up to which the log in that folder reaches. The
// returned folder is empty unless the log continues the backup.
func LogAfter(ctx context.Context, location string, m backup.Manifest) (folder string, until time.Time) {
	named, err := ParseTarget(location)
	if err != nil {
		return "", until
	}
	defer named.close()
	t, name := parentOf(named)
	if !backupName.MatchString(name) {
		return "", until
	}
	parts, _ := readParts(ctx, t, "") // the credentials may allow only the backup to be read
	line := longestLine(parts, m.Index)
	if len(line) == 0 {
		return "", until
	}
	return t.Locate(""), line[len(line)-1].time
}

// LastBeat returns the time of the wanted lineage's last heartbeat, by its writer's clock, or zero.
func (c *Choice) LastBeat() (last time.Time) {
	if !c.HasLog() {
		return last
	}
	for _, b := range c.line[len(c.line)-1].beats {
		if b.time.After(last) {
			last = b.time
		}
	}
	return last
}

// HasLog reports whether the backup was chosen from a target, and so is followed by its shipped log.
func (c *Choice) HasLog() bool { return c.line != nil }

// Fallback returns the previous backup, for use if this backup is damaged. It returns nil unless the
// shipped log reaches from the previous backup at least to the log index of this backup.
func (c *Choice) Fallback(ctx context.Context) *Choice {
	if len(c.entries) < 2 {
		return nil
	}
	own, err1 := readMark(ctx, c.target, c.entries[0])
	older, err2 := readMark(ctx, c.target, c.entries[1])
	if err1 != nil || err2 != nil || own.Index == 0 || older.Index == 0 || ignoresShippedLog(own.Manifest) {
		return nil
	}
	if line := longestLine(c.line[0].parts, older.Index); older.Index < own.Index && (len(line) == 0 || line[len(line)-1].last.index < own.Index) {
		return nil
	}
	next := *c
	if next.Location, next.Previous, next.entries = c.Previous, "", c.entries[1:]; len(next.entries) > 1 {
		next.Previous = c.target.Locate(next.entries[1].name)
	}
	return &next
}

// Close closes the idle connections.
func (c *Choice) Close() { c.target.close() }

// A ChoiceError means that the caller's location or timeline names no backup, or more than one.
type ChoiceError struct{ error }

func (e *ChoiceError) Unwrap() error { return e.error }

func choiceErrorf(format string, args ...any) error { return &ChoiceError{fmt.Errorf(format, args...)} }
