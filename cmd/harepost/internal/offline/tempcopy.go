package offline

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/harepost/harepost/internal/localdir"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/phrase"
)

// A tempPlace is a directory for the copy of a backup that cannot be read in place.
type tempPlace struct {
	dir      string
	isShared bool // with a server, which needs spare space
}

// tempPlaces returns the places in the order in which to try them. A container often has only its
// data volume to write to, or a /tmp whose files count against its memory limit.
func tempPlaces(dataDir string) []tempPlace {
	places := []tempPlace{{dir: os.TempDir()}}
	if dataDir == "" {
		return places
	}
	if _, err := os.Stat(dataDir); errors.Is(err, fs.ErrNotExist) { // a new volume
		dataDir = filepath.Dir(filepath.Clean(dataDir))
	}
	places = append(places, tempPlace{dataDir, true})
	if os.Getenv("TMPDIR") == "" && osfile.IsInMemory(os.TempDir()) {
		slices.Reverse(places)
	}
	return places
}

func (p tempPlace) checkSpace(bytes int64) error {
	free, spare, known := localdir.Space(p.dir)
	if p.isShared {
		bytes += spare
	}
	if known && free < bytes {
		return fmt.Errorf("%s has %s free, but needs %s", p.dir, phrase.Bytes(free), phrase.Bytes(bytes))
	}
	return nil
}

// A tempCopy is a file that disappears when it is closed.
type tempCopy struct {
	*os.File
	place tempPlace
}

// copyToTemp copies from, of that size or 0 if it is unknown, to the first place that can take it.
func copyToTemp(from io.Reader, size int64, places []tempPlace) (*tempCopy, error) {
	const advice = "set TMPDIR to a writable directory with space for the backup, or check it as a file"
	var reasons []string
	for _, p := range places {
		c, err := &tempCopy{place: p}, p.checkSpace(size)
		if err == nil {
			c.File, err = os.CreateTemp(p.dir, "harepost-check-")
		}
		if err != nil {
			reasons = append(reasons, err.Error())
			continue
		}
		_ = os.Remove(c.Name()) // so that a killed process leaves nothing; Windows refuses it until Close
		if _, err := io.CopyBuffer(struct{ io.Writer }{c}, from, make([]byte, 1<<20)); err != nil {
			_ = c.Close() // the copy is of no use
			if _, isLocal := errors.AsType[*fs.PathError](err); isLocal {
				return nil, fmt.Errorf("%w: %s", err, advice)
			}
			return nil, err
		}
		return c, nil
	}
	return nil, fmt.Errorf("%s: %s", strings.Join(reasons, "; "), advice)
}

// Write appends to the file, unless that would take the space of a server.
func (c *tempCopy) Write(p []byte) (int, error) {
	if err := c.place.checkSpace(int64(len(p))); err != nil {
		return 0, &fs.PathError{Op: "write", Path: c.Name(), Err: err}
	}
	return c.File.Write(p)
}

// Close closes and removes the file.
func (c *tempCopy) Close() error {
	defer os.Remove(c.Name())
	return c.File.Close()
}
