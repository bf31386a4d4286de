// Package state holds the result of applying the engine's log, in Pebble and in bounded memory.
//
// After [Open], feed the state the log entries from [State.Low] on: entries up to [State.Applied]
// with [State.Rebuild], and later entries with [State.Apply]. One goroutine, the applier, applies
// entries, and any number of goroutines may read. Besides Pebble's goroutines, the state runs one
// goroutine for each of these jobs:
//
//   - calling [Options.Durable];
//   - committing buffered batches;
//   - deciding when Pebble may start a compaction;
//   - building the Bloom filters for duplicate detection;
//   - dropping the bodies of finished deliveries from the page cache;
//   - after Open, counting a large backlog of deliveries that wait in orders.
//
// # In-memory deliveries
//
// Most deliveries finish with their first attempt, well within a second. Storing such a delivery on
// acceptance, indexing it by due time and moving it afterwards would take five writes instead of one.
// So an accepted delivery is at first only in the log and in memory (see [InMemory]), and is written
// to Pebble when its first attempt ends. It enters the disk queue of its lane only if that attempt
// fails, or if it is evicted from memory. Eviction enforces limits on the number of in-memory
// deliveries, on their bytes, and on how far back in the log the oldest one is. The engine also
// evicts a backlog, through SettleStep.
//
// The in-memory deliveries can be rebuilt from the log. Every batch stores Applied, the last applied
// index, and Low, the index of the oldest in-memory delivery. Eviction is strictly in log order, and
// a cancellation evicts all earlier deliveries too. So the in-memory deliveries are exactly the
// deliveries accepted in [Low, Applied] without a first attempt in that range. Rebuild collects them
// without reading Pebble. The log must therefore keep all entries from Low on.
//
// How the entries are grouped into batches affects when a delivery is written to Pebble, but not
// under which keys. Reads show in-memory deliveries as queued, so two states that have applied the
// same log return the same results.
//
// # Messages
//
// A message is written to the history when it is applied, and creates an in-memory delivery for each
// endpoint. The rows of these deliveries have an empty body. The deliveries share the payload of the
// command while they are in memory, and read the payload from the history afterwards; see
// [State.Payload].
//
// From protocol 4 on, a message has only one delivery for each endpoint, and the history keeps a copy
// of that delivery's status. The two statuses cannot differ, because one batch writes both.
//
// A resend sets that delivery to retrying and makes it due, or creates the delivery if it is missing;
// see [delivery.Resends]. A resend is a manual attempt. During that attempt, the row keeps the time
// of any automatic retry that was already scheduled.
//
// # Changes
//
// A change rewrites the row of a pending delivery. The same batch moves the delivery's key in the
// disk queue, or its turn (see "Ordering keys and named queues"). An in-memory delivery is written to
// Pebble before it is changed. An attempt in flight keeps its attempt number, so the attempt's record
// is applied to the changed row; see settleOvertaken.
//
// A change that keeps the retries gives any pending delivery a manual attempt, as a resend does.
//
// A change does not wait for an attempt in flight, which may take hours. Instead, the row has a
// revision number that counts its changes, and an attempt's record stores the revision that the
// attempt has read. The applier thus recognizes an attempt whose delivery was changed while it ran.
// Rescheduling after a wrong clock uses the same command as a change.
//
// # Durability
//
// Pebble runs without its own WAL. Every batch carries Applied, and memtables are flushed whole and
// in order. After a crash, Pebble therefore holds exactly the state as of some index, and replay of
// the log continues from there.
//
// A payload is compressed and written twice, once in the log and once in Pebble. The compression
// lowers the throughput with large payloads, but saves disk writes and space. Storing references into
// the log, or using Pebble's value separation, would gain little.
//
// With a large backlog, startup spends most of its time on two kinds of reads from Pebble: the rows
// for the attempts that the log replays, and the first queued attempt of each lane. Both kinds of
// reads use all CPUs, and compactions are delayed meanwhile; see [Options.CompactAfter].
//
// # Lists
//
// Lists of deliveries have no index of their own, because an index would add a write to every
// delivery. A list across all accounts seeks once into each key range of rows and merges the ranges,
// so its time grows with the number of accounts. A list for one application uses the history's index
// of the application's messages to skip other rows; see appGuide. A list by an idempotency key uses the
// entries that also recognize duplicates; see keyindex.go.
//
// # Ordering keys and named queues
//
// Ordering keys and named queues share one mechanism, called an order: an ordering key is a queue
// with a parallelism of 1. The deliveries of an order get sequence numbers in log order, and are
// written to Pebble immediately. The first deliveries of an order, as many as its parallelism, are
// its heads. Only the heads are in the disk queues of their lanes, so the scheduler does not know
// about orders. Each other delivery waits under a key that is called a turn. When a head finishes,
// the same batch makes the next waiting delivery a head. The order's row records that time as the new
// head's due time, which saves rewriting the delivery's row. A replayed delivery keeps its sequence
// number, and therefore its position among the waiting deliveries.
//
// An ordered delivery costs more writes than other deliveries. The parallelism needs an upper limit,
// because the order's row lists all heads. No row stores how many deliveries of a lane wait for
// their turn. That count is kept in memory; see turnCount.
//
// The row of a named queue also holds the queue's settings and its lag. While the queue is paused, no
// waiting delivery becomes a head, and the heads are removed from their lanes. An attempt that was in
// flight is still recorded. A lower parallelism takes effect as heads finish.
//
// If the head of an ordering key becomes a dead letter, it remains the head, unless it has
// SkipFailed or was delivered before a replay. The ordering key is then blocked until that delivery
// is replayed successfully or purged.
//
// Retention drops key ranges without reading them, and so may drop a dead letter that blocks an
// ordering key. [State.Abandoned] finds such ordering keys, so that a command can unblock them.
//
// # Deleted accounts
//
// Deleting an account immediately drops its row, API keys, domains, jobs and settings, and writes a
// tombstone row. The deletion also writes the account's in-memory deliveries to Pebble, so that every
// node has the same rows there. Later sends of the account are ignored. Sweep commands then remove
// the rest: each sweep counts and drops a bounded number of pending deliveries. The last sweep drops
// the remaining data, with one range tombstone per key space, and the tombstone row. The hashes of the
// account's messages are dropped later, when their time bucket expires.
//
// # SingleDelete
//
// Queue keys, turns, pending bodies and queued rows are set only once before each deletion, so
// Pebble's SingleDelete can drop them within the memtable. The replay of a delivery preserves this
// invariant: the new queue key has the next attempt number, the pending body is set only after the
// previous body was deleted, and the status is retrying, never queued.
//
// # Structure
//
// Package internal/keys defines the layout of the keys, and internal/pebbledb configures Pebble.
// Package internal/keyfilter avoids Pebble lookups of absent keys. It must see every key, so every
// batch must be committed through it.
//
// # Not for other programs
//
// This package is internal to the server, and its names may change in any release.
// Other programs should use only the packages that docs/embedding.md lists,
// and [Options].
package state
