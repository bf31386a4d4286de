// Package retention drops data that the engine no longer has to keep.
//
// A [Service] drops expired data and the data of deleted accounts. A [Quota] drops the oldest
// finished deliveries of the largest accounts at a size limit. Both work through bounded commands,
// so sends are never blocked for long, and continue with the other accounts after an error. They
// start no goroutine; each kind of work is a task of the engine's runner.
package retention
