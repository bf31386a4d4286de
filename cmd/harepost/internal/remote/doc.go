// Package remote connects commands to a server. It declares the flags for the URL and credentials,
// and turns a failed call into advice and an exit status.
package remote
