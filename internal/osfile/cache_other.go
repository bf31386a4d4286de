//go:build !linux || portable

package osfile

import "github.com/cockroachdb/pebble/v2/vfs"

// DropCache does nothing on this system.
func DropCache(vfs.File) {}
