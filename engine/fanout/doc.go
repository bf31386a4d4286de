// Package fanout defines applications, endpoints, event types, messages and their attempts.
//
// An application stands for one customer of an account, and owns that customer's endpoints. A
// message is an event of one application. The engine creates one delivery for each endpoint that
// subscribes to the message.
//
// The engine and the API under /api/v1 share these values. The package has no I/O and no goroutines.
package fanout
