// Package apicall makes HTTP calls to a JSON API, retries them and walks their pages.
//
// Package client and the command line both make their requests through it. Each of them supplies how an
// error body is read, and which failures are retried. The package depends on no other module, because
// package client promises to use only the standard library. It starts no goroutines.
package apicall
