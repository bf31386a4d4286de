// Package dispatch makes the attempts of all deliveries, whether of a send or of a message.
//
// A [Dispatcher] runs the scheduler and the workers for one term. Every attempt takes the same
// steps:
//
//  1. Resolve the request: from the record of a send, or from the current endpoint of a message. A
//     delivery that may not be sent ends here, and the reason is recorded as its last attempt. A
//     delivery that must wait for memory, or for one of its application's concurrency slots, goes
//     back to the scheduler.
//  2. Prepare the request: run the endpoint's script, add a client certificate and an access token,
//     and sign the request in the account's custom format. If any of these fails, the attempt fails
//     and no request is sent.
//  3. Commit the attempt's use of any quota, and send the request through the transport. If the
//     server's own proxy, resolver or sockets have failed, the delivery goes back to the scheduler.
//  4. Classify the result, for the delivery and for its destination.
//  5. Ask the retry policy when to try again.
//  6. Append the attempt's record to the log, with the send's callbacks. The applier then sets the
//     delivery's status.
//
// Most of its tests are in package engine.
//
// # Endpoints
//
// The delivery of a message stores the id of its endpoint, and each attempt reads the endpoint again.
// A new URL or secret thus applies to a backlog without rewriting the backlog. The endpoint's id is
// the delivery's flow key, so each endpoint has its own lane, circuit breaker and rate limit.
//
// An endpoint's script runs at each attempt, and not when the message is accepted. A script may be
// slow or wrong, so it must not delay the 202 response, and a fixed script should apply to the
// backlog. If an endpoint's filter was not fully evaluated at acceptance, it is evaluated before the
// first attempt. If the message does not pass, the delivery is canceled and the history gets no
// attempt, so the message still lists the endpoint as skipped.
//
// A message that an inbox has received from a webhook provider is sent with the provider's headers,
// and is signed again in the provider's format; see forward.go.
//
// # Quotas
//
// A burst can use up a day's quota in a second, so saving the usage count periodically would not
// enforce the quota across a crash. If a quota's period is longer than a second, each attempt
// therefore waits until the new count is committed. The command carries the total count and not an
// increment, so the order of these commands does not matter.
//
// # Callbacks
//
// A callback is an ordinary accept command, embedded in the command that records the attempt. The
// applier stores the callback only if it records the attempt. This has two costs: a callback goes
// directly to the disk queue instead of starting in memory, and its body is truncated if the log
// entry or the disk lacks space.
//
// # Goroutines
//
// Some methods are documented as callable only by the applier. All other methods are safe for
// concurrent use. Each worker has a timer, whose function reports a slow stream to the scheduler.
package dispatch
