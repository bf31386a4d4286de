//go:build !linux

package system

import "errors"

func filesystem(string) string { return "unknown" }

// FindDisk returns a disk without a name.
func FindDisk(dir string) Disk { return Disk{dir: dir} }

// Flush requires Linux.
func (Disk) Flush() error { return errors.ErrUnsupported }

// AllocatedBytes requires Linux.
func AllocatedBytes(string) (uint64, error) { return 0, errors.ErrUnsupported }
