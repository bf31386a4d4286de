// Package dispatch makes the attempts of all deliveries, whether of a send or of a message.
//
// A [Dispatcher] runs the scheduler and the workers for one term. Every attempt takes the same
// steps:
//
//  1. Resolve the request: from the record of a send, or from the current endpoint of a message.
//     A delivery that may not be sent ends here, with the reason as its last attempt. One that must
//     wait for memory, or for a slot of its application, goes back to the scheduler.
//  2. Prepare it: run the endpoint's script, add a certificate and a token, and sign it in the
//     account's own format. If one of these fails, the attempt does, without a request.
//  3. Commit its use of any quota, and send it through the transport. If the server's own proxy,
//     resolver or sockets have failed, the delivery goes back to the scheduler too.
//  4. Classify the result, for the delivery and for its destination.
//  5. Ask the retry policy when to try again.
//  6. Append the record to the log, with the send's callbacks. The applier gives the delivery its status.
//
// The applier calls the methods that say so. The others are safe for concurrent use.
package dispatch
