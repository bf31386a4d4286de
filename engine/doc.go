// Package engine accepts sends, makes them durable, and delivers them.
//
// [Open] starts an engine in a directory, and [Engine.Close] stops it. [Engine.Send] returns when
// the send is durable; it then survives any crash. Packages state and wal describe the storage.
//
// # The path of a delivery
//
//  1. Send checks the request, assigns an id, appends a command to the log, and waits.
//  2. The log writes the queued commands as one frame and syncs it.
//  3. The applier adds the deliveries to the state's memory and to the scheduler. Send returns.
//  4. A worker takes the delivery from the scheduler and makes the attempt.
//  5. The worker appends the attempt's record to the log, without waiting for it.
//  6. The applier writes the delivery's row, and schedules a retry if one is needed.
//
// This package implements the acceptance of sends, the commits, startup, shutdown and backups. Steps
// 4 and 5 are in internal/delivery/dispatch, for sends and messages alike. The other features are
// services in the internal directory, which wiring.go connects. Each has one accessor, such
// as [Engine.Catalog].
//
// Programs may rely on the names that docs/embedding.md shows. All others may change in any release.
//
// # Goroutines
//
//	log writer        passes committed batches to the applier, through Machine.Commit
//	applier           is the only goroutine that changes the state
//	workers           make attempts and read disk queues; started on demand
//	dispatch timer    wakes the scheduler at its next deadline
//	tasks             do all background work, one goroutine each; background.go lists them
//
// All these goroutines exit before Close returns. The tasks share a context, which is canceled when
// the engine is closed or fails.
//
// # Overload and failure
//
// Send returns [ErrOverloaded] if the log's queue or the disk is full, if too many sends are waiting,
// or if the send has waited for a second. A batch waits longer, and is refused whole. The refused send is not stored, and accepted deliveries
// continue. After the log or the state has failed, methods that change data return [ErrUnknown] and
// [Options.Failed] is called. The process should then exit.
package engine
