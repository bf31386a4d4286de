// Package retention drops data that the engine no longer has to keep.
//
// A [Service] drops expired data and the data of deleted accounts. A [Quota] drops the oldest
// finished deliveries of the largest accounts at a size limit. Both work through bounded commands,
// so sends are never blocked for long. They start no goroutine; the engine's maintenance loop calls
// them.
package retention
