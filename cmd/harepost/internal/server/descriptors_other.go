//go:build !unix

package server

// openFileLimit reports that this system has no limit of open files to plan for.
func openFileLimit() (files uint64, known bool) { return 0, false }
