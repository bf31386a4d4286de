//go:build !unix

package tcp

// OpenFileLimit reports that this system has no limit of open files to plan for.
func OpenFileLimit() (files uint64, known bool) { return 0, false }
