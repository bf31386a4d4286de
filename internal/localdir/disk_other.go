//go:build !unix

package localdir

import (
	"path/filepath"
	"strings"
)

// ShareFileSystem reports whether two directories are known to be on one drive.
func ShareFileSystem(a, b string) bool {
	x, errA := filepath.Abs(a)
	y, errB := filepath.Abs(b)
	return errA == nil && errB == nil && strings.EqualFold(filepath.VolumeName(x), filepath.VolumeName(y))
}
