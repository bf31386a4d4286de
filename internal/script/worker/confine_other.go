//go:build !linux || !(amd64 || arm64)

package worker

// confine does nothing here. The interpreter's own limits and the watchdog still apply.
func confine(bool) {}
