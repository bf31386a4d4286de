// Package shipping reads the committed log for the backup target.
//
// The [Feed] reads the log's own files, so shipping adds nothing to the path of a send. It delays
// their truncation, within a bound. For a scrub or a full disk it gives way immediately, and moves the
// unshipped end of the log into memory.
//
// What it returns has no content that the state has dropped meanwhile: see blank.go. It has no goroutines.
package shipping
