// Package fanout defines applications, endpoints, event types, messages and their attempts.
//
// An application stands for one customer of an account, and owns that customer's endpoints. A
// message is an event of one application. The engine creates one delivery for each endpoint that
// subscribes to the message.
//
// An application with an [Inbox] receives a provider's webhooks as its messages.
//
// The server sends no requests to a polling endpoint; clients fetch its messages through the API. Each
// such message gets an offset in its endpoint. Offsets increase in the order of the log, may have gaps,
// and stay below 2^53. A [Consumer] is a named reader whose position the server stores.
//
// Package engine/internal/monitoring/customers computes an endpoint's [Health] and the rankings of [Top].
//
// The engine and the API under /api/v1 share these values. The package has no I/O and no goroutines.
package fanout
