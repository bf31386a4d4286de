// Package schedbridge connects the scheduler to the rest of the engine. It converts between the
// scheduler's types and the state's, and lets other goroutines inspect a running scheduler.
//
// Its tests are in package engine.
package schedbridge
