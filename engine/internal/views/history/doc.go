// Package history serves the stored messages and attempts of applications.
//
// It checks that a message belongs to its application, decrypts payloads and responses, and
// proposes expunges. The state stores and searches the data. The package starts no goroutines.
//
// A search is a bounded scan, because an index of payloads would escape encryption and erasure. It
// may therefore take several requests, unless the endpoints' indexes narrow it to failed or pending
// messages.
package history
