// Package apicall makes HTTP calls to a JSON API, retries them and walks their pages.
//
// It is the request loop of package client and of the command line. Each supplies how an error
// body is read, and which failures are retried. It needs no other module, as client promises, and
// starts no goroutines.
package apicall
