// Package history serves the stored messages and attempts of applications.
//
// It checks that a message belongs to its application, decrypts payloads and responses, and
// proposes expunges. The state stores and searches the data. The package starts no goroutines.
package history
