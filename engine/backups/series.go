package backups

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The components of the file and folder names in a target.
const (
	storePrefix   = "store-"
	backupPrefix  = "harepost-"
	backupSuffix  = ".tar"
	checkedSuffix = ".checked"
	timeLayout    = "20060102T150405Z"
)

var backupName = regexp.MustCompile(`^` + backupPrefix + `(\d{6,18})-(\d{8}T\d{6}Z)\` + backupSuffix + `$`)

// An entry is one full backup in a target. It is checked if it has a mark; see the type mark.
type entry struct {
	name    string // with its folder
	number  int64
	time    time.Time
	bytes   int64
	checked bool
}

func newEntry(folder string, number int64, at time.Time) entry {
	at = at.UTC().Truncate(time.Second)
	name := fmt.Sprintf("%s%06d-%s%s", backupPrefix, number, at.Format(timeLayout), backupSuffix)
	return entry{name: path.Join(folder, name), number: number, time: at}
}

// A series lists the full backups in one lineage's folder.
type series struct {
	folder  string
	entries []entry  // newest first
	orphans []string // marks whose backups are gone
}

// readSeries lists the backups in a folder. It ignores files whose names a Scheduler would not create.
func readSeries(ctx context.Context, t Target, folder string) (series, error) {
	s := series{folder: folder}
	files, err := t.list(ctx, folder, span{prefix: backupPrefix})
	if err != nil {
		return s, fmt.Errorf("list %s: %w", t.Locate(folder), err)
	}
	exists := make(map[string]bool, len(files))
	for _, f := range files {
		exists[f.name] = !f.isFolder
	}
	for _, f := range files {
		name, isMark := strings.CutSuffix(f.name, checkedSuffix)
		parts := backupName.FindStringSubmatch(name)
		if parts == nil || f.isFolder {
			continue
		}
		number, _ := strconv.ParseInt(parts[1], 10, 64) // it has at most 18 digits
		if at, err := time.Parse(timeLayout, parts[2]); err == nil && !isMark {
			s.entries = append(s.entries, entry{path.Join(folder, name), number, at, f.bytes, exists[name+checkedSuffix]})
		} else if isMark && !exists[name] {
			s.orphans = append(s.orphans, path.Join(folder, f.name))
		}
	}
	slices.SortFunc(s.entries, func(a, b entry) int { return cmp.Or(cmp.Compare(b.number, a.number), b.time.Compare(a.time)) })
	return s, nil
}

// checked returns the backups that have been read back, newest first.
func (s *series) checked() []entry {
	return slices.DeleteFunc(slices.Clone(s.entries), func(e entry) bool { return !e.checked })
}

// names returns the set of the backups' names.
func (s *series) names() map[string]bool {
	names := make(map[string]bool, len(s.entries))
	for _, e := range s.entries {
		names[e.name] = true
	}
	return names
}

// nextNumber returns the number for a new backup.
func (s *series) nextNumber() int64 {
	if len(s.entries) == 0 {
		return 1
	}
	return s.entries[0].number + 1
}
