//go:build windows || portable

package osfile

import (
	"errors"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// FS is the real disk. Its files can be renamed and removed while they are open.
var FS vfs.FS = portableFS{vfs.Default}

// portableFS opens files with openShared. The log renames a segment while it is open,
// which Windows refuses for the files of vfs.Default.
type portableFS struct{ vfs.FS }

// Create replaces the file. It does not truncate the old one, which may have other links.
func (portableFS) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	if err := os.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return openPortable(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
}

// Open opens a file for reading. The options are hints for Linux, and are ignored.
func (portableFS) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	return openPortable(name, os.O_RDONLY)
}

// OpenReadWrite opens a file, and creates it if it is missing.
func (portableFS) OpenReadWrite(name string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	return openPortable(name, os.O_RDWR|os.O_CREATE)
}

func openPortable(name string, flag int) (vfs.File, error) {
	f, err := openShared(name, flag)
	if err != nil {
		return nil, err
	}
	return portableFile{f}, nil
}

// portableFile is a vfs.File that uses only the methods of os.File.
type portableFile struct{ *os.File }

// Preallocate does nothing: space is allocated when it is written.
func (portableFile) Preallocate(_, _ int64) error { return nil }

// Prefetch ignores the hint.
func (portableFile) Prefetch(_, _ int64) error { return nil }

// SyncData syncs data and metadata.
func (f portableFile) SyncData() error { return f.Sync() }

// SyncTo syncs the whole file.
func (f portableFile) SyncTo(int64) (fullSync bool, err error) {
	err = f.Sync()
	return err == nil, err
}

// Stat describes the file.
func (f portableFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil {
		return nil, err
	}
	return portableInfo{info}, nil
}

type portableInfo struct{ os.FileInfo }

// DeviceID returns the zero value, which stands for an unknown device.
func (portableInfo) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }
