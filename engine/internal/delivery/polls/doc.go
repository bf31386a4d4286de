// Package polls serves polling endpoints. Consumers fetch the messages of such an endpoint, and the
// server sends no requests to it.
//
// The command of a message lists the message's polling endpoints. The applier appends an entry to
// each of these endpoints, in log order. The entry refers to the message by id, so the payload is
// stored once. A poll reads the entries after a position. Each consumer's position is stored as a
// record. When the consumer commits an offset, a log command moves the position forward.
//
// A poll writes to the log only to create its consumer, or to move the consumer past messages that
// the consumer cannot receive.
//
// A consumer can commit only an offset that exists at the endpoint. So an offset from a backup
// timeline that a restore has abandoned confirms no messages.
//
// A page that a consumer has received is leased to the consumer until it is confirmed. Leases are
// kept in the leader's memory and end with the leader's term. The next leader returns an unconfirmed
// page again, which at-least-once delivery allows. Any node can wait for a new message, so a waiting
// poll uses no resources on the leader.
//
// The package starts no goroutines. Only the applier may call [Service.Wake].
//
// Its tests are in cmd/harepost/internal/svixtest/poll*_test.go.
package polls
