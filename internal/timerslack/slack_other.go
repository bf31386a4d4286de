//go:build !linux

package timerslack

// Start does nothing on this system.
func Start() (stop func()) { return func() {} }
