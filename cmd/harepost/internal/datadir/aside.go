package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/localdir"
)

// A restore keeps the data that it replaces in a folder of the data directory, because that may be
// the root of a volume. The folder is named replacing until it is complete.
const (
	replacing      = ".replacing"
	replacedPrefix = "replaced-"
)

// ReplacedPattern returns the pattern of the folders that SetAside has completed.
func ReplacedPattern(dir string) string { return filepath.Join(dir, replacedPrefix+"*") }

// HasData reports whether dir holds a server's data, or did before a call of SetAside.
func HasData(dir string) bool {
	return WasReplaced(dir) || slices.ContainsFunc(stores, func(name string) bool { return Has(dir, name) })
}

// WasReplaced reports whether SetAside has begun in dir.
func WasReplaced(dir string) bool {
	entries, _ := os.ReadDir(dir) // the callers report an unreadable directory
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.Name() == replacing || strings.HasPrefix(e.Name(), replacedPrefix)
	})
}

// SetAside moves a server's files into a new folder of dir, which is then a data directory itself.
// It returns that folder, or "" if there was nothing to move. After a crash, a second call completes
// the same folder, and no server starts until then.
func SetAside(dir string, now time.Time) (string, error) {
	folder := filepath.Join(dir, replacing)
	// The log goes first: a log without a state would look like the remains of a restore.
	names := slices.DeleteFunc(slices.Concat(stores, byProducts), func(name string) bool { return !Has(dir, name) })
	if !Has(dir, replacing) {
		if len(names) == 0 {
			return "", nil
		}
		if err := localdir.Make(folder); err != nil {
			return "", err
		}
	}
	for _, name := range names {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(folder, name)); err != nil {
			return "", err
		}
		if err := errors.Join(localdir.Sync(folder), localdir.Sync(dir)); err != nil {
			return "", err
		}
	}
	kept := filepath.Join(dir, replacedPrefix+now.UTC().Format("20060102T150405.000Z"))
	if err := os.Rename(folder, kept); err != nil {
		return "", err
	}
	return kept, localdir.Sync(dir)
}
