// Package messages accepts messages and resends, and watches the health of endpoints.
//
// A [Service] turns a message, a resend or a recovery into log commands. The deliveries that those
// create take the ordinary path of package dispatch, which reports each attempt to a [Monitor]. The
// monitor disables failing endpoints and creates operational webhooks, which are messages too.
//
// The package starts no goroutines, and none of its code runs on the applier.
package messages
