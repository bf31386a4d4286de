// Package overlayfs shows a directory or a tar file as a file system whose changes stay in memory.
//
// The original files are read in place and never written. They can be removed or replaced in the
// overlay, but not modified, renamed or linked, which is enough for Pebble. The package starts
// no goroutines, and its file systems are safe for concurrent use.
package overlayfs

import (
	"archive/tar"
	"errors"
	"io"
	"math"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// An overlay has an empty placeholder in memory for each original file.
type overlay struct {
	vfs.FS
	originals sync.Map // path to original
}

type original struct {
	size int64
	open func() (content io.ReaderAt, closeFile func() error, err error)
}

// OfDir returns an overlay that has the files of dir in a directory called as.
func OfDir(fs vfs.FS, dir, as string) (vfs.FS, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	o := &overlay{FS: vfs.NewMem()}
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		info, err := fs.Stat(path)
		if err != nil {
			return nil, err
		}
		err = o.add(o.PathJoin(as, name), original{info.Size(), func() (io.ReaderAt, func() error, error) {
			f, err := fs.Open(path)
			if err != nil {
				return nil, nil, err
			}
			return f, f.Close, nil
		}})
		if err != nil {
			return nil, err
		}
	}
	return o, nil
}

// OfTar returns an overlay of an archive of regular files. The archive must stay open.
func OfTar(archive io.ReaderAt) (vfs.FS, error) {
	o := &overlay{FS: vfs.NewMem()}
	position := io.NewSectionReader(archive, 0, math.MaxInt64)
	for r := tar.NewReader(position); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return o, nil
		}
		if err != nil {
			return nil, err
		}
		offset, err := position.Seek(0, io.SeekCurrent)
		if err != nil {
			return nil, err
		}
		err = o.add(h.Name, original{h.Size, func() (io.ReaderAt, func() error, error) {
			return io.NewSectionReader(archive, offset, h.Size), func() error { return nil }, nil
		}})
		if err != nil {
			return nil, err
		}
	}
}

func (o *overlay) add(path string, file original) error {
	if dir := o.PathDir(path); dir != "." {
		if err := o.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	placeholder, err := o.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	o.originals.Store(path, file)
	return placeholder.Close()
}

// Create creates a file in memory, which hides an original of the same name.
func (o *overlay) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	o.originals.Delete(path)
	return o.FS.Create(path, category)
}

// Rename renames a file in memory, which hides an original of the new name.
func (o *overlay) Rename(from, to string) error {
	o.originals.Delete(to)
	return o.FS.Rename(from, to)
}

// Open opens a file for reading.
func (o *overlay) Open(path string, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := o.FS.Open(path, options...)
	v, isOriginal := o.originals.Load(path)
	if err != nil || !isOriginal {
		return f, err
	}
	content, closeFile, err := v.(original).open()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &originalFile{f, io.NewSectionReader(content, 0, v.(original).size), closeFile}, nil
}

// Stat describes a file.
func (o *overlay) Stat(path string) (vfs.FileInfo, error) {
	info, err := o.FS.Stat(path)
	if v, isOriginal := o.originals.Load(path); err == nil && isOriginal {
		return sizedInfo{info, v.(original).size}, nil
	}
	return info, err
}

// An originalFile is an open placeholder with the content of its original.
type originalFile struct {
	vfs.File
	content   *io.SectionReader
	closeFile func() error
}

func (f *originalFile) Read(p []byte) (int, error)              { return f.content.Read(p) }
func (f *originalFile) ReadAt(p []byte, off int64) (int, error) { return f.content.ReadAt(p, off) }
func (f *originalFile) Close() error                            { return errors.Join(f.closeFile(), f.File.Close()) }

func (f *originalFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	return sizedInfo{info, f.content.Size()}, err
}

type sizedInfo struct {
	vfs.FileInfo
	size int64
}

func (i sizedInfo) Size() int64 { return i.size }
