// Package history serves the stored messages and attempts of applications.
//
// The package checks that a message belongs to its application, decrypts payloads and responses, and
// proposes the commands that expunge (erase) their content. The state stores and searches the data.
// The package starts no goroutines.
//
// A search of payloads is a bounded scan, because an index would hold payload content that is neither
// encrypted nor erased with the payload. A search may therefore take several requests, unless it is
// restricted to failed or pending messages, which the endpoints' indexes can list directly.
package history
