// Package remote connects commands to a server. It declares the flags for the URL and credentials,
// makes requests, and turns a failed one into advice and an exit status.
//
// [API.Do] sends a request to any route of /v1 or /api/v1. A command reaches it through the [Session]
// that its flags provide, mostly by way of package view.
package remote
