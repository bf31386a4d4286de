// Package harness runs Harepost servers as processes and checks their
// deliveries. Tests, benchmarks, torture runs and the demo share it.
//
//   - [Process] is one run of a program: start, wait until it serves, stop, kill,
//     pause, and read its output.
//   - [Server] is one `harepost serve` over all its restarts, on one address and
//     data directory. [Cluster] is several of them that form a cluster.
//   - [Receiver] is the target of deliveries, an HTTP server that knows when a
//     killed server's last requests have been handled.
//   - [Ledger] records every send and every arrival by number. [SequenceSet]
//     finds the lost and repeated deliveries of benchmarks, which count tens of
//     millions in two processes.
//   - [NameServer] answers DNS for the names that a test makes up.
//
// Everything listens on loopback unless the caller gives another address. Nothing
// here knows the engine: servers are used through their public API, as a user does.
// Every type that starts goroutines or processes ends them, and waits for them, in
// its Close, Stop or Kill. Helpers that need a testing.TB are in package harnesstest.
package harness
