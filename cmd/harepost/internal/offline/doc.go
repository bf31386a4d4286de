// Package offline implements the commands that work on files without a running server: check,
// restore, salvage, encryption-key, and cluster certs, detach and recover.
//
// A command locks the data directory while it works. Check and salvage do not modify their input.
// Restore and salvage build the new directory in a staging area, so a server never starts on a
// partial result.
package offline
