// Package marker searches raw files for a payload, to prove that it was erased.
//
// The log and Pebble compress their data. A marker is random text, which they cannot shorten, so its
// first copy in a block is stored almost literally. The search accepts any short piece of it.
package marker

import (
	"bytes"
	"crypto/rand"
	"io"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// The search looks for pieces of pieceBytes among the first searchedBytes of a marker, so that a
// prefix of the marker is found too.
const pieceBytes, searchedBytes = 16, 128

// New returns a marker of about 2 KiB that needs no escaping in JSON or a URL.
func New() (m string) {
	for len(m) < 2<<10 {
		m += rand.Text()
	}
	return m
}

// In reports whether data holds a piece of the marker.
func In(data []byte, marker string) bool {
	for i := 0; i < searchedBytes; i += pieceBytes {
		if bytes.Contains(data, []byte(marker[i:i+pieceBytes])) {
			return true
		}
	}
	return false
}

// Files returns the files under path that hold a piece of the marker. It skips those that are
// deleted meanwhile.
func Files(fs vfs.FS, path, marker string) (found []string, err error) {
	defer func() {
		if oserror.IsNotExist(err) {
			err = nil
		}
	}()
	info, err := fs.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		names, err := fs.List(path)
		for i := 0; i < len(names) && err == nil; i++ {
			var more []string
			more, err = Files(fs, fs.PathJoin(path, names[i]), marker)
			found = append(found, more...)
		}
		return found, err
	}
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(f)
	if In(data, marker) {
		found = []string{path}
	}
	return found, err
}
