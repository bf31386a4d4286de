//go:build unix && portable

package osfile

import "os"

// openShared opens a file that can be renamed and removed while it is open.
func openShared(name string, flag int) (*os.File, error) { return os.OpenFile(name, flag, 0o666) }
