//go:build !windows && !portable

package osfile

import "github.com/cockroachdb/pebble/v2/vfs"

// FS is the real disk. Its files can be renamed and removed while they are open.
var FS vfs.FS = vfs.Default
