// Package messages accepts messages and resends, and watches the health of endpoints.
//
// A [Service] turns a message or a resend into log commands. The resulting deliveries take the
// ordinary path through package dispatch, which reports each attempt to a [Monitor]. The monitor
// disables failing endpoints and creates operational webhooks, which are messages too.
//
// A message is one command, which holds one copy of the payload, the idempotency key and the selected
// endpoints. So a crash cannot store a message without its deliveries. Endpoint filters are evaluated
// before the command is appended, and no delivery is created for an endpoint whose filter rejects the
// message. If a filter needs more work than is allowed during acceptance, the message lists the
// endpoint as skipped, and the endpoint also gets a delivery. The first attempt of that delivery
// finishes evaluating the filter.
//
// An operational webhook is a message to a hidden application. So it is durable, signed and retried
// like any message, and there is no second outbound path to secure. The webhook is appended to the
// log just before the command that causes it, so a crash cannot lose the webhook.
//
// The package starts no goroutines, and none of its code runs on the applier.
//
// Most of its tests are in engine/messages*_test.go.
package messages
