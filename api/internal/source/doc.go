// Package source reads sends and messages from PostgreSQL tables and NATS JetStream, and passes them
// in batches to the intake of the API, with its validation, limits and guard.
//
// # Exactly once
//
// The leader reads a source in sessions, each with one connection and one [engine.Inlet]. A session
// first removes the requests whose receipts the engine holds. It then repeats three steps: read a
// batch, accept it durably with its receipts, and remove it from the source. Any failure ends the
// session, so no batch is read while an accepted request may still be at the source. The inlet's term
// keeps a former leader from accepting what it has read.
//
// A receipt is attached to its accept, in a slot that is reused. An idempotency key would not do:
// it expires, and a source can be down for longer. The slots need no lookup, no deletion and no
// further command. The price is one batch in flight for each source.
//
// # Goroutines
//
// A [Set] has one goroutine for each source, from Start to Stop. Its other methods may be called
// concurrently. The reader of a table with several hosts has another, which watches the other hosts.
package source
