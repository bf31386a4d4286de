// Package destinations lists and configures the destinations of accounts.
//
// A destination, called a lane internally, is an account's traffic to one host or with one flow key.
// The description of a destination combines the scheduler's live view, the backlog and settings in
// the state, and a cache of names and errors.
//
// If a destination falls behind because its concurrency limit is too low, the package reports the
// limit and does not raise it, because only the user knows how much load a receiver can handle. To
// detect such a destination, a periodic scan of all lanes compares the last three samples of each
// lane that is at its limit. The detection thus costs an attempt only one counter increment; see
// behind.go.
//
// Whatever delays a delivery, a second scan reports it once it is late; late.go has the rule. That scan
// reads the keys of the state, so it also finds deliveries that the scheduler has lost.
//
// Most of its tests are in package engine.
package destinations
