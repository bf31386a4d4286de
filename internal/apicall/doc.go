// Package apicall makes HTTP calls to a JSON API, retries them and walks their pages.
//
// It is the request loop of package client and of the command line's client for /api/v1. Each
// supplies what differs between the APIs: how an error body is read, and which failures are
// retried. It needs no other module, as client promises, and starts no goroutines.
package apicall
