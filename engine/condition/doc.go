// Package condition builds the server's single list of conditions. A condition is a current problem, or
// a situation that needs a person's action.
//
// Each service registers a [Reporter] with the engine's [Board]. A reporter derives its conditions from
// stored data whenever it is called, so a restart or a failover rarely changes the list. The list
// itself is not stored, because a stored list could disagree with the data after a crash, and would
// cost a write at each change. The API routes, the metric and the operator's events only present this
// list. The command line, the console and the portal present the API's response.
//
// Some kinds depend on what the server has observed since it started or became the leader. After a
// restart or a failover, [DeliveriesOverdue], [ServerBehind], [DestinationBehind], [DestinationLimited],
// [RetriesWaiting], [TaskStalled], and [JobStalled] for a hanging job return only when the server has
// observed the problem again for some time. [InternalError], [MessagesRefused], [Overloaded],
// [BackupsVanished] and [BackupFailing] end, and the last returns if the next backup fails.
// [InboxRefusing] and [InboxLost] end when the node that refused the requests restarts.
//
// Every condition has an [Owner]: the server, the company that owns an account, or one of the company's
// customers. At any time, some customers have endpoints that are down. So in the lists for the operator
// and for the account, customers' conditions have only the severity "notice" and come last. They also
// have a separate limit on their number, so they cannot displace other conditions.
//
// To add a kind, declare it in kinds.go, and report it from its service. Its comment must begin with its
// name and "is raised when". make condition-docs copies the comment's first paragraph into
// docs/conditions.md, and turns a final "See docs/PAGE." into a link.
//
// The package starts no goroutines.
package condition
