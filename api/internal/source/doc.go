// Package source reads sends and messages from sources, which are PostgreSQL outbox tables and NATS
// JetStream streams. It submits these requests in batches, with the same validation, limits and SSRF
// protection as the HTTP API. The tests with real PostgreSQL and NATS servers are in test/e2e/sources.
//
// # Exactly once
//
// The leader reads a source in sessions. Each session has one connection and one [engine.Inlet],
// through which the engine accepts the requests. With each accepted request, the engine stores a
// receipt: the data that is needed to remove the request from the source.
//
// A session first removes from the source all requests for which the engine has a receipt. It then
// repeats three steps: read a batch, have the engine store the batch durably with its receipts, and
// remove the batch from the source. Any failure ends the session, so no batch is read while an accepted
// request may still be in the source. An inlet is valid for only one leadership term, so a former
// leader cannot accept the requests that it has read.
//
// The log command that accepts a request also stores the request's receipt, in a numbered slot that a
// later batch overwrites. An idempotency key could not replace the receipt, because keys expire and a
// source can be down for longer than a key lasts. The slots need no lookup, no deletion and no
// additional log command. The drawback is that each source can have only one batch in flight.
//
// # Goroutines
//
// A [Set] has one goroutine for each source, from Start to Stop. Its other methods may be called
// concurrently. If a PostgreSQL URL lists several hosts, the table's reader has one more goroutine,
// which checks whether another of those hosts has become writable too.
package source
