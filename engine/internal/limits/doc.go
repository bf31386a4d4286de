// Package limits groups the packages that decide whether there is capacity for more work. It has no code.
//
//	admission  rate limits, and the gate that shares the engine among senders
//	budget     how much data one application's customer may add
//	space      keeps the disk from filling up
package limits
