//go:build !unix

package main

// openFileLimit reports that this system has no limit of open files to plan for.
func openFileLimit() (files uint64, known bool) { return 0, false }
