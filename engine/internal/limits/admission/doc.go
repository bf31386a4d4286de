// Package admission decides when a send may use the engine's resources.
//
// A [Limiter] enforces the accounts' rate limits, and [Lookups] bounds their DNS queries. A [Gate]
// bounds the concurrent sends, shares them fairly among accounts, and throttles them when they
// starve deliveries of CPU. All three are safe for concurrent use.
//
// Attempts in flight are not reduced when the CPU is saturated. That would help only receivers on
// loopback: any that takes more than a few milliseconds needs those attempts in flight.
package admission
