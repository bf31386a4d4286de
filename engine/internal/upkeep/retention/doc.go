// Package retention drops data that the engine no longer has to keep.
//
// A [Service] drops expired data and the data of deleted accounts. A [Quota] drops the oldest
// finished deliveries of the largest accounts at a size limit. Both work through bounded commands,
// so sends are never blocked for long, and continue with the other accounts after an error. They
// start no goroutine; each kind of work is a task of the engine's runner.
//
// Ids begin with the time, and rows are keyed by account, status and id. One range tombstone thus
// drops an account's expired rows of one status without reading them. At the size limit each
// account gets its own cutoff, from Pebble's estimates. Applications share their account's ranges,
// and so its cutoff.
package retention
