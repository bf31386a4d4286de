// Package chance supplies the engine's random numbers that are not secrets, such as jitter.
//
// These numbers decide when and in which order attempts start. A test that must reproduce an earlier
// run therefore replaces the source of the numbers. All functions are safe for concurrent use.
package chance

import (
	"math/rand/v2"
	"sync/atomic"
)

var replacement atomic.Pointer[rand.Rand]

// Uint64 returns a random number.
func Uint64() uint64 {
	if r := replacement.Load(); r != nil {
		return r.Uint64()
	}
	return rand.Uint64()
}

// Float64 returns a random number in [0, 1).
func Float64() float64 { return float64(Uint64()>>11) / (1 << 53) }

// Replace makes the whole process draw from r until restore is called. r must be safe for
// concurrent use. Only tests call it.
func Replace(r *rand.Rand) (restore func()) {
	before := replacement.Swap(r)
	return func() { replacement.Store(before) }
}
