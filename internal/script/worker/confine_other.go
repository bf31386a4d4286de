//go:build !linux || !(amd64 || arm64)

package worker

import (
	"math"

	"github.com/harepost/harepost/internal/script"
)

// confine does nothing here. The interpreter's own limits and the watchdog still apply.
func confine(int64, bool) (spareBytes func() int64, missing script.Barriers) {
	return func() int64 { return math.MaxInt64 }, script.AllBarriers
}
