//go:build !linux

package osfile

// IsInMemory reports false on this system.
func IsInMemory(string) bool { return false }
