// Package messages accepts messages and resends, and watches the health of endpoints.
//
// A [Service] turns a message or a resend into log commands. The deliveries that those
// create take the ordinary path of package dispatch, which reports each attempt to a [Monitor]. The
// monitor disables failing endpoints and creates operational webhooks, which are messages too.
//
// A message is one command, with the payload once, the idempotency key and the chosen endpoints. So
// a crash cannot separate it from its deliveries. Filters decide before the log, and an endpoint
// that they drop costs no delivery. If a filter needs more work than an acceptance may do, the
// message lists the endpoint as skipped and gives it a delivery too, whose first attempt decides.
//
// An operational webhook is a message to a hidden application, so it is durable, signed and retried
// without a second outbound path to secure. It enters the log just before its cause, so a crash
// cannot lose it.
//
// The package starts no goroutines, and none of its code runs on the applier.
package messages
