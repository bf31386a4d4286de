// Package destinations lists and configures the destinations of accounts.
//
// A destination, called a lane internally, is an account's traffic to one host or with one flow
// key. Its description combines the scheduler's live view, the backlog and settings in the state,
// and a cache of names and errors.
//
// A limit that is too low is reported, not raised, because only the user knows what a receiver can
// bear. The periodic scan of all lanes compares three samples of each full lane, so an attempt
// costs only one increment; see behind.go.
package destinations
