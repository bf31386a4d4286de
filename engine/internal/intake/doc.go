// Package intake groups the packages that admit work and turn it into commands. It has no code.
//
//	admission  rate limits, and the gate that shares the engine among senders
//	budget     the data that one application's customer may add
//	messages   messages and resends, and the disabling of endpoints that keep failing
//
// Package engine itself accepts sends.
package intake
