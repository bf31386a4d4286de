// Package erasure removes erased payloads and responses from a node's disk.
//
// A command that erases data makes it unreadable, but its bytes stay in the log and in Pebble's
// tables. A [Scrubber] rewrites or deletes those files: by itself within [Delay], and on request for
// a backup or the operator. Each node scrubs its own files, without a command in the log.
//
// Erased data is scrubbed, not tracked, so no list of erased keys is needed. The price is
// compactions, and a snapshot for a follower that is down while the log starts a new file.
//
// It has a task in the engine's runner.
package erasure
