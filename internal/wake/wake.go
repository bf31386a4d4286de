// Package wake ends the wait of a goroutine: for work on a channel of capacity 1, or for a time.
package wake

import (
	"context"
	"time"
)

// Signal sends on c without blocking. Signals that the goroutine has not received yet count as one.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// After waits for d, or until ctx is done, and returns the error of ctx.
func After(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
