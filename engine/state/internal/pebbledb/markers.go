package pebbledb

import (
	"errors"
	"slices"
	"strings"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

var errNoMarker = errors.New("a marker file is missing: the tables need the empty files marker.manifest.* and " +
	"marker.format-version.*; if this directory is a copy, copy it again with its empty files")

// checkMarkers refuses a directory that has tables, but lacks one of Pebble's marker files. Without
// the manifest's marker, Pebble would create a new database and delete every table.
func checkMarkers(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil && !oserror.IsNotExist(err) {
		return err
	}
	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".sst") }) {
		return nil // a crash may have interrupted the creation of the database
	}
	found, err := pebble.Peek(dir, fs)
	if err != nil {
		return err
	}
	if !found.Exists || found.FormatMajorVersion == pebble.FormatDefault {
		return errNoMarker
	}
	return nil
}
