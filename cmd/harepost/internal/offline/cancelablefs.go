package offline

import (
	"context"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A cancelableFS fails all reads once ctx is canceled. Verifying a large log or state takes minutes
// and has no context of its own.
type cancelableFS struct {
	vfs.FS
	ctx context.Context
}

// Open opens a file for reading.
func (fs cancelableFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	return cancelableFile{f, fs.ctx}, nil
}

type cancelableFile struct {
	vfs.File
	ctx context.Context
}

// Read implements io.Reader.
func (f cancelableFile) Read(p []byte) (int, error) {
	if err := f.ctx.Err(); err != nil {
		return 0, err
	}
	return f.File.Read(p)
}

// ReadAt implements io.ReaderAt.
func (f cancelableFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.ctx.Err(); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, off)
}
