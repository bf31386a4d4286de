// Package admission decides when a send may use the engine's resources.
//
// A [Limiter] enforces the accounts' rate limits, and [Lookups] bounds the accounts' DNS queries. A
// [Gate] bounds the number of concurrent sends, shares that capacity fairly among accounts, and
// throttles sends when they starve deliveries of CPU. All three types are safe for concurrent use.
//
// The number of attempts in flight is not reduced when the CPU is saturated. A reduction would help
// only receivers on loopback. Any receiver that takes more than a few milliseconds to respond needs
// those concurrent attempts to keep its throughput.
package admission
