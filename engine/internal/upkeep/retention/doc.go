// Package retention drops data that the engine no longer has to keep.
//
// A [Service] drops expired data and the data of deleted accounts. When the data reaches its size
// limit, a [Quota] drops the oldest finished deliveries of the largest accounts. Both types use
// commands of bounded size, so sends are never blocked for long, and both continue with the other
// accounts after an error. They start no goroutine; each kind of work is a task of the engine's
// runner.
//
// Ids begin with a timestamp, and rows are keyed by account, status and id. One range tombstone thus
// drops an account's expired rows of one status without reading them. At the size limit, each account
// gets its own cutoff times, computed from Pebble's size estimates. The applications of an account
// share the account's key ranges, and therefore share its cutoffs.
//
// The dead letters of sends and of messages share their key ranges too, and by default only the latter
// expire. So these are purged one by one, just before their messages are dropped. That reads only the
// dead letters that are as old as those messages.
package retention
