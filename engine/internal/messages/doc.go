// Package messages accepts messages, and holds the rules for delivering them to endpoints.
//
// A [Service] turns a message, a resend or a recovery into log commands. The deliveries that those
// create take the engine's ordinary path. Its workers build each request with a [Request], plan
// retries with a [Schedule], and report the result to a [Monitor]. The monitor disables failing
// endpoints and creates operational webhooks, which are messages too.
//
// The package starts no goroutines, and none of its code runs on the applier.
package messages
