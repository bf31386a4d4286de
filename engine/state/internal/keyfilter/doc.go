// Package keyfilter tells from memory that a key is not in Pebble.
//
// Every send or message with an idempotency key or an event id looks for a duplicate, and nearly
// always finds none. Pebble's own filters still leave a search of each memtable and each level.
//
// # Pages
//
// A [Filter] divides each of its key spaces into ranges, called pages. A page has a Bloom filter of
// all the keys in its range, or has none and is uncovered. A key in an uncovered page must be looked
// up in Pebble. Nothing is stored: a space starts as one uncovered page, so crashes, snapshots,
// backups and other releases need no code here. The price is a scan of the keys after each start.
//
// The applier commits its batches with [Filter.Commit], which adds their keys. One goroutine,
// [Filter.Run], builds the stale pages from Pebble, a bounded number of keys at a time. A page is
// stale if it is uncovered, if its keys have doubled, or if they were deleted. The filter thus
// starts, grows and shrinks by one mechanism, and takes one to two bytes for each key.
//
// # Budget
//
// Pages are built from the last key backwards, and take memory from the first pages when the budget
// is used up. Keys that sort by time are thus covered from the newest on, and the rest stays
// uncovered.
//
// # Exactness
//
// Commit adds a key before Pebble has it. A page that is being built gets the keys of its iterator,
// of the batch that is being committed when the build begins, and of all later batches. So a key
// that Pebble has is never reported as absent.
package keyfilter
