// Package shipping reads the committed log for the backup target.
//
// The [Feed] reads the log's own files, so shipping adds nothing to the path of a send. It delays
// their truncation, within a bound. For a scrub or a full disk it gives way immediately, and moves the
// unshipped end of the log into memory.
//
// A new leader's files have the entries that the last one left unshipped. The price of reading them
// is a second decompression and compression of each entry.
//
// What the feed returns has no content that the state has dropped meanwhile; see blank.go. So a
// restore cannot stop between a blanked command and its erasure.
//
// The package has no goroutines.
package shipping
