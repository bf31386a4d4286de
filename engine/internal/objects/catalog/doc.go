// Package catalog keeps the applications, endpoints and event types of accounts. It also links
// organizations to accounts, and stores the token secret and the responses to idempotent requests.
// [Objects] stores and reads any other kind of object that package record declares. The package
// starts no goroutine.
//
// # Changes
//
// The leader validates each change before it appends the change to the log. It locks the application
// or the name, reads the term, reads the records, and commits one command.Records. It holds the lock
// until the result is known, even if the caller's context ends. A command of an earlier term is never
// applied, so the records cannot change between the validation and the application of the command.
// Changes to different applications run concurrently and share disk syncs.
//
// The lock order is: an application's lock, a name's lock, a tally's lock. (A tally counts objects
// against their limit.) A goroutine holds at most one application's lock and one name's lock.
//
// While the disk is full or the data limit is reached, a change is accepted only if it makes no
// record larger.
//
// # Reads
//
// Startup loads no applications, and reads only the endpoints' rate limits. A bounded cache holds a
// [View] of each recently used application, and any other application costs a read from Pebble. Small
// views are cached in encoded form, and are decoded only while they are in use. The applier updates a
// cache entry, one endpoint at a time, before the change is acknowledged. A cache miss calls
// core.Read, so no method may be called inside another core.Read.
//
// A ref is a string that names an object by its id or by its user-assigned uid. Views and snapshots
// are shared. All other results belong to the caller.
package catalog
