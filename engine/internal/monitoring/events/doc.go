// Package events notifies the operator when a condition is raised or cleared. It also reports three
// measurements that have their own command-line flags: failures that open a circuit breaker, delivery
// lag, and the number of dead letters within an hour.
//
// An event is an ordinary delivery of a reserved account. So it is durable, signed and retried like
// any delivery, and there is no second outbound path to secure. Conditions are not stored, so a new
// leader reads the stored event deliveries to learn which conditions are raised.
//
// A failure to deliver events causes no further events. An event has an endpoint's URL without
// credentials and query. Its text and the log have only the host, because a path can be a secret.
//
// [Reporter.Task] polls once a second on the leader. No send or attempt waits for that task.
package events
