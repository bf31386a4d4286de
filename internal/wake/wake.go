// Package wake wakes a goroutine that waits for work on a channel of capacity 1.
package wake

// Signal sends on c without blocking. Signals that the goroutine has not received yet count as one.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
