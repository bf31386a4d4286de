// Package server implements "harepost serve". It validates the flags and connects the engine, API,
// transport and cluster. [Cmd.Load] turns flags into a [Config], and [Open] turns that into a
// [Server].
//
// # Startup
//
// The server binds its listeners before it locks and recovers the data directory, because binding
// is cheap and fails most often. Connections that arrive during recovery wait in the kernel's
// backlog. A cluster node also waits until it belongs to a cluster, which provides the engine's
// log.
//
// # Memory
//
// One goroutine periodically recomputes the memory budget. The budget determines Go's soft memory
// limit, and the memory available to the child processes that run scripts.
//
// # Shutdown
//
// On SIGTERM or SIGINT the server reports not ready, waits --drain-delay, stops accepting
// connections, finishes requests and attempts, flushes its state and unlocks the directory.
// Attempts that outlast --drain-timeout are repeated after the next start. A second signal exits
// immediately, which is safe because sends are synced before they are acknowledged.
//
// A leader first waits for its attempts and transfers leadership, which takes up to five seconds of
// --drain-timeout. It then stays as a follower for two election timeouts, and forwards the remaining
// requests to the new leader.
//
// After a failed write or sync, the process exits with status 3 without draining. Its state in memory
// may include changes that never reached the disk, and only the recovery at the next start can
// determine what was stored.
//
// # Goroutines
//
// [Server.Run] owns the API's accept loops, the node monitor and the scheduled backups.
// [Server.Close] stops the profiler, the engine, the cluster and the exporter of traces.
package server
