// Package events tells the operator of changes in the list of conditions, and of three rates that
// have flags of their own: failures that open a breaker, lag, and dead letters within an hour.
//
// An event is an ordinary delivery of a reserved account, so it is durable, signed and retried
// without a second outbound path to secure. Conditions are not stored, so a new leader reads from
// those deliveries which ones were raised.
//
// [Reporter.Task] polls once a second on the leader. No send or attempt waits for it.
package events
