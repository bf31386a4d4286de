// Package events reports problems to the operator: open breakers, failing destinations, lagging
// deliveries, bursts of dead letters, and outages on the server's side.
//
// [Reporter.Run] polls the scheduler once a second on the leader. No send or attempt waits for it.
package events
