//go:build !linux || portable

package transport

import "time"

// minRoundTrip returns 0, for unknown. That turns off the check of conn.unsolicited.
func minRoundTrip(uintptr) time.Duration { return 0 }

// unacknowledged returns 0, for unknown.
func unacknowledged(uintptr) int { return 0 }
