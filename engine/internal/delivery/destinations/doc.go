// Package destinations lists and configures the destinations of accounts.
//
// A destination, called a lane internally, is an account's traffic to one host or with one flow
// key. Its description combines the scheduler's live view, the backlog and settings in the state,
// and a cache of names and errors.
package destinations
