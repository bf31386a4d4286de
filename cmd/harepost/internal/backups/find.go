package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// ErrNone means that a target has no backups.
var ErrNone = errors.New("there is no scheduled backup")

// A Choice is the backup that Find has chosen. Its texts are paths or URLs.
type Choice struct {
	Location  string
	Previous  string // the backup to try if this one is damaged, or empty
	Unchecked string // a newer backup that its server has not read back, or empty

	target Target
	name   string
}

// Find returns the newest checked backup in a target, or in a store's folder. If none is checked, it
// returns the newest. A URL that ends with .tar names a backup itself. If there are several stores, the
// error lists them.
func Find(ctx context.Context, text string) (*Choice, error) {
	t, err := ParseTarget(text)
	if err != nil {
		return nil, exit.Usagef("the location of the backup: %w", err)
	}
	if b, ok := t.(*bucket); ok && path.Ext(b.prefix) == backupSuffix {
		return &Choice{Location: t.Locate(""), target: t}, nil
	}
	stores, err := readStores(ctx, t)
	switch {
	case err != nil:
		return nil, err
	case len(stores) == 0:
		return nil, fmt.Errorf("%w in %s: give the server's --backup-to, or one backup's name with %s", ErrNone, t.Locate(""), backupSuffix)
	case len(stores) > 1:
		return nil, severalStoresError(t, stores)
	}
	entries := stores[0].entries
	i := max(slices.IndexFunc(entries, func(e entry) bool { return e.checked }), 0)
	c := &Choice{Location: t.Locate(entries[i].name), target: t, name: entries[i].name}
	if i > 0 {
		c.Unchecked = t.Locate(entries[0].name)
	}
	if i+1 < len(entries) {
		c.Previous = t.Locate(entries[i+1].name)
	}
	return c, nil
}

func severalStoresError(t Target, stores []series) error {
	slices.SortFunc(stores, func(a, b series) int { return a.entries[0].time.Compare(b.entries[0].time) })
	var lines strings.Builder
	for _, s := range stores {
		newest, name := s.entries[0], s.folder
		if name == "" { // the target's own location would be refused again
			name = newest.name
		}
		fmt.Fprintf(&lines, "\n  %s  %s; the newest is of %s, with %s", terminal.Word(t.Locate(name)),
			terminal.Plural(len(s.entries), "backup", "backups"), newest.time.Format(time.RFC3339), terminal.BytesText(newest.bytes))
	}
	return exit.Usagef("%s has the backups of %d stores. A server that starts on an empty disk begins a new one, so the latest may be empty. Name one:%s",
		t.Locate(""), len(stores), lines.String())
}

// Open reads the backup.
func (c *Choice) Open(ctx context.Context) (io.ReadCloser, error) {
	r, err := c.target.open(ctx, c.name)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", c.Location, err)
	}
	return r, nil
}
