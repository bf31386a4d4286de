// Package condition builds the server's single list of conditions. A condition is a current problem, or
// a situation that needs a person's action.
//
// Each service registers a [Reporter] with the engine's [Board]. A reporter derives its conditions from
// stored data whenever it is called, so a restart or a failover does not change the list. The list
// itself is not stored, because a stored list could disagree with the data after a crash, and would
// cost a write at each change. The API routes, the metric and the operator's events only present this
// list. The command line, the console and the portal present the API's response.
//
// Every condition has an [Owner]: the server, the company that owns an account, or one of the company's
// customers. At any time, some customers have endpoints that are down. So in the lists for the operator
// and for the account, customers' conditions have only the severity "notice" and come last. They also
// have a separate limit on their number, so they cannot displace other conditions.
//
// To add a kind, declare it in kinds.go, report it from its service, and describe it in
// docs/conditions.md. The package starts no goroutines.
package condition
