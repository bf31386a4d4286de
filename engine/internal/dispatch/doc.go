// Package dispatch makes the attempts of all deliveries, whether of a send or of a message.
//
// A [Dispatcher] runs the scheduler and the workers for one term. Every attempt takes the same
// steps:
//
//  1. Resolve the request: from the record of a send, or from the current endpoint of a message.
//     A delivery that may not be sent ends here, with the reason as its last attempt. One that must
//     wait for memory, or for a slot of its application, goes back to the scheduler.
//  2. Commit its use of any quota, and send it through the transport. If the server's own proxy,
//     resolver or sockets have failed, the delivery goes back to the scheduler too.
//  3. Classify the result, for the delivery and for its destination.
//  4. Ask the retry policy when to try again.
//  5. Append the record to the log, with the send's callbacks. The applier gives the delivery its status.
//
// The applier calls the methods that say so. The others are safe for concurrent use.
package dispatch
