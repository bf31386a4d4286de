// Package keyfilter uses in-memory Bloom filters to tell that a key is not in Pebble.
//
// Every send or message with an idempotency key or an event id is checked for a duplicate, and the
// check nearly always finds none. Even with Pebble's own Bloom filters, such a lookup would search
// each memtable and each level.
//
// # Pages
//
// A [Filter] divides each of its key spaces into ranges, called pages. A page either has a Bloom
// filter of all the keys in its range, or has no filter and is called uncovered. A key in an
// uncovered page must be looked up in Pebble. The filters are never written to disk: each key space
// starts as one uncovered page. So this package needs no code for crashes, snapshots, backups or
// other releases. The cost is a scan of the keys after each start.
//
// The applier commits its batches with [Filter.Commit], which adds their keys to the filters. One
// goroutine, [Filter.Run], rebuilds the stale pages from Pebble, a bounded number of keys at a time.
// A page is stale if it is uncovered, if its number of keys has doubled, or if its keys were deleted.
// This one mechanism builds the filters at startup, grows them and shrinks them. The filters take one
// to two bytes for each key.
//
// # Memory budget
//
// Pages are built from the highest key downwards. When the memory budget is used up, all pages are
// rebuilt with fewer bits for each key, down to four. After that, a new page takes the memory of the
// pages with the lowest keys. Where keys sort by time, the oldest keys then stay uncovered.
//
// # No false negatives
//
// Commit adds a key to the filter before Pebble has the key. A page that is being built gets the keys
// from its Pebble iterator, from the batch that is being committed when the build begins, and from
// all later batches. So a key that Pebble has is never reported as absent.
package keyfilter
