// Package vault manages the accounts' data keys, and encrypts and decrypts data with them.
//
// Data is sealed before it enters a command, so a node can apply the log without the keys. Without
// a keyring, data passes through unchanged.
package vault
