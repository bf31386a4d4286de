// Package state holds the result of applying the engine's log, in Pebble and in bounded memory.
//
// After [Open], feed it the log from [State.Low]: entries up to [State.Applied] with
// [State.Rebuild], later entries with [State.Apply]. One goroutine, the applier, applies entries,
// and any number may read. Besides Pebble's goroutines, the state runs one that calls
// [Options.Durable], one that commits buffered batches, one that grants compactions, one that
// builds the filter for duplicates, one that drops finished bodies from the page cache, and after
// Open one that counts a large backlog behind ordering keys.
//
// # In-memory deliveries
//
// Most deliveries finish with their first attempt, well within a second. Storing such a delivery on
// acceptance, indexing it by due time and moving it afterwards would take five writes instead of
// one. So an accepted delivery is at first only in the log and in memory (see [InMemory]), and is
// written to Pebble when its first attempt ends. It enters the disk queue of its lane only if that
// attempt fails, or if it is evicted by a limit on count, bytes or log distance.
//
// The in-memory deliveries can be rebuilt from the log. Every batch stores Applied, the last
// applied index, and Low, the index of the oldest in-memory delivery. Eviction is strictly in log
// order, and a cancellation evicts all earlier deliveries too. So the in-memory deliveries are
// exactly those accepted in [Low, Applied] without a first attempt in that range. Rebuild collects
// them without reading Pebble. The log must therefore keep all entries from Low on.
//
// Batch boundaries affect when a delivery is written, but not where. Reads show in-memory
// deliveries as queued, so two states that have applied the same log look the same.
//
// # Messages
//
// A message is written to the history when it is applied, and creates an in-memory delivery for
// each endpoint. Their rows have an empty body. They share the payload of the command while they
// are in memory, and read it from the history afterwards; see [State.Payload].
//
// From protocol 4 on, a message has one delivery at an endpoint, and the history mirrors its status.
// A resend makes that delivery retrying and due, or creates it; see [delivery.Resends].
//
// The two statuses cannot differ, because one batch writes both. A resend is a manual attempt,
// during which the row keeps the planned retry.
//
// # Changes
//
// A change rewrites the row of a pending delivery, and moves its queue key or its turn in the same
// batch. It stores an in-memory delivery first. An attempt in flight keeps its number, so its record
// finds the changed row; see settleOvertaken.
//
// A change does not wait for that attempt, which may take hours. The row counts its changes, and an
// attempt stores the count that it has read, so the applier recognizes an overtaken attempt. The
// repair after a wrong clock uses the same command.
//
// # Durability
//
// Pebble runs without its own WAL. Every batch carries Applied, and memtables are flushed whole and
// in order. After a crash, Pebble therefore holds exactly the state as of some index, and replay of
// the log continues from there.
//
// A payload is compressed and written twice, in the log and here. The compression costs rate with
// large payloads, but saves disk writes and space. References into the log, or Pebble's value
// separation, would gain little.
//
// With a large backlog, a start mostly reads Pebble: the rows of the replayed attempts, and the
// first queued attempt of each lane. Both reads use all CPUs, and compactions wait; see
// [Options.CompactAfter].
//
// # Lists
//
// Lists have no index of their own, which would cost every delivery a write. A list of all accounts
// seeks once into each range of rows and merges their heads, so its time grows with the number of
// accounts. A list of one application skips along the history's index; see appGuide.
//
// # Ordering keys and named queues
//
// Both are orders: an ordering key is a queue with a parallelism of 1. Their deliveries are numbered
// in log order and stored immediately. Only the heads, as many as the parallelism, are in the queues
// of their lanes, so the scheduler knows nothing of orders. The others wait as turns. When a head
// finishes, the same batch makes the next turn a head. The order's row records that time as the due
// time, which saves rewriting the delivery's row. A replayed delivery keeps its number, and with it
// its position among the turns.
//
// Orders cost more writes, and need a bound on the parallelism, because the order's row lists its
// heads. No row counts the turns of an ordering key. That count is in memory, by lane; see
// turnCount.
//
// The row of a named queue also has its settings and its lag. While the queue is paused, no turn
// becomes a head, and its heads are in no lane. An attempt that was in flight is still recorded. A
// lower parallelism takes effect as heads finish.
//
// The head of an ordering key remains the head as a dead letter, unless it has SkipFailed. The order
// is then held until that delivery is replayed successfully or purged.
//
// Retention drops ranges without reading them. [State.Abandoned] finds the orders whose dead letter
// was dropped that way, so that a command can release them.
//
// # Deleted accounts
//
// Deleting an account immediately drops its row, API keys, domains, jobs and settings, and writes a
// tombstone row. It also stores the account's in-memory deliveries, so that every node has the same
// rows in Pebble. Later sends are ignored. Each sweep command then counts and drops a bounded
// number of pending deliveries. The last sweep drops the remaining data, with one range tombstone
// per key space, and the tombstone row. Idempotency keys expire with their bucket.
//
// # SingleDelete
//
// Queue keys, turns, pending bodies and queued rows are set only once before each deletion, so
// SingleDelete can drop them within the memtable. A replay preserves this invariant: its queue key
// has the next attempt number, it sets the pending body only after the previous one was deleted,
// and its status is retrying, never queued.
//
// # Structure
//
// Package internal/keys defines the layout of the keys, and internal/pebbledb configures Pebble.
// Package internal/keyfilter spares lookups of absent keys, and must commit every batch.
//
// # Not for other programs
//
// This package is a part of the server that earlier releases exported. Its released names stay, but
// programs should use only the packages that docs/embedding.md offers, and [Options].
package state
