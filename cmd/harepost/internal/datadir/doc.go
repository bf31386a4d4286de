// Package datadir defines the layout of a data directory. It creates and locks the directory for
// the server and the offline commands, and explains how to recover when it cannot be opened.
package datadir
