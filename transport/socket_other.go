//go:build !linux || portable

package transport

import "time"

// seesAcks is true if the kernel reports on a connection's acknowledgements.
const seesAcks = false

func acks(uintptr) (ackState, bool) { return ackState{}, false }

// minRoundTrip returns 0, for unknown. That turns off the check of conn.unsolicited.
func minRoundTrip(uintptr) time.Duration { return 0 }

// unacknowledged returns 0, for unknown.
func unacknowledged(uintptr) int { return 0 }
