// Package events reports problems to the operator: open breakers, failing destinations, lagging
// deliveries and bursts of dead letters.
//
// [Reporter.Run] polls the scheduler once a second on the leader. No send or attempt waits for it.
package events
