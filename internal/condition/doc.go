// Package condition holds the one list of what is wrong with a server, or waits for a person.
//
// Each service registers a [Reporter] with the engine's [Board]. A reporter derives its conditions
// from stored data whenever it is asked, so a restart or a failover does not change the list. A
// stored list could disagree with the data after a crash, and would cost a write at each change.
// The routes, the metric and the operator's events only render the list; the command line, the
// console and the portal render the route.
//
// Every condition has an [Owner]. Some customers' endpoints are always dead, so their conditions are
// notices for the operator and the account, come last, and share no bound with the others.
//
// To add a kind, declare it in kinds.go, report it from its service, and describe it in
// docs/conditions.md. The package starts no goroutines.
package condition
