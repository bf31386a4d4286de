package pebbledb

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// closedWithout returns the options of a closed database that has lost the files with a prefix.
func closedWithout(t *testing.T, prefix string, keys int) Options {
	t.Helper()
	s := openScrubbed(t, keys)
	must(t, s.Flush())
	must(t, s.Close())
	for _, name := range sortedFiles(t, s.fs) {
		if strings.HasPrefix(name, prefix) {
			must(t, s.fs.Remove("state/"+name))
		}
	}
	return s.opts
}

func sortedFiles(t *testing.T, fs vfs.FS) []string {
	t.Helper()
	names, err := fs.List("state")
	must(t, err)
	slices.Sort(names)
	return names
}

func openAndClose(o Options) error {
	db, err := Open("state", o)
	if err != nil {
		return err
	}
	return db.Close()
}

func TestOpenRefusesTablesWithoutMarker(t *testing.T) {
	for _, prefix := range []string{"marker.", "marker.manifest.", "marker.format-version."} {
		t.Run(prefix, func(t *testing.T) {
			o := closedWithout(t, prefix, 10)
			before := sortedFiles(t, o.FS)
			if err := openAndClose(o); !errors.Is(err, errNoMarker) {
				t.Errorf("got %v, want the missing marker", err)
			}
			if after := sortedFiles(t, o.FS); !slices.Equal(after, before) {
				t.Errorf("the files %q became %q", before, after)
			}
		})
	}
}

func TestOpenNeedsNoMarkerWithoutTables(t *testing.T) {
	must(t, openAndClose(closedWithout(t, "marker.", 0)))
}

func TestOpenFailsIfItCannotLookForTables(t *testing.T) {
	o := closedWithout(t, "marker.", 10)
	firstCallFails := errorfs.ErrInjected.If(errorfs.OnIndex(0))
	o.FS = errorfs.Wrap(o.FS, firstCallFails)
	if err := openAndClose(o); err == nil || err.Error() != errorfs.ErrInjected.Error() {
		t.Errorf("got %v, want the injected error", err)
	}
}
