// Package erasure removes erased payloads and responses from a node's disk.
//
// A command that erases data makes the data unreadable, but the bytes remain in the log and in
// Pebble's tables. A [Scrubber] rewrites or deletes those files. It does so automatically within
// [Delay], and on request before a backup or for the operator. Each node scrubs its own files,
// without a command in the log.
//
// A scrub does not track which keys were erased, so no list of erased keys is needed. The cost is
// extra compactions, and a snapshot transfer to any follower that is down while the scrub replaces
// the log's files.
//
// The Scrubber runs as a task of the engine's runner. Its tests are in engine/scrub_test.go.
package erasure
