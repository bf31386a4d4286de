//go:build !unix

package datadir

// KeepOwner does nothing here, where new files inherit the rights of their directory.
func KeepOwner(string) error { return nil }
