// Package events tells the operator of changes in the list of conditions, and of three rates that
// have flags of their own: failures that open a breaker, lag, and dead letters within an hour.
//
// [Reporter.Task] polls once a second on the leader. No send or attempt waits for it.
package events
