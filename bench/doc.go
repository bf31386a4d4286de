// Package bench runs benchmarks of the engine, a local cluster or a running server.
//
// On a shared two-core machine, the rate of one binary varies by a factor of 1.5 within an hour.
// Systems are therefore measured in interleaved rounds with a baseline, and a report gives the
// median and range of the paired ratios. [Run] measures a [Scenario] and writes its report.
// Package scenario has the scenarios, which use a [Session] to measure a [Plan] for each system.
//
// # Processes
//
//	             POST /v1/send                  the payload
//	generator ────────────────▶ engine or   ────────────────▶ receiver
//	     │                      forwarder                         ▲
//	     └──────────────────────── direct ────────────────────────┘
//
// Every round starts new processes in a [Testbed]. The engine is "harepost serve --dev" with its
// full durability. The baselines are the log-only forwarder, which only syncs, the stateless
// forwarder, which stores nothing, and a direct POST. The generator and the receiver stand in for
// other machines, so they run with SCHED_BATCH and do not preempt the measured system.
//
// Every payload carries a mark with its sequence number. After a round, the accepted marks are
// compared with the received ones, so that losses, duplicates and unknown requests are counted
// separately. A loss makes Run return [ErrLost].
//
// # Measurements
//
//   - Rates count the responses and arrivals between the warm-up and the end of the load. A
//     backlog does not raise delivered/s; it shows as drain time.
//   - The latencies "answer" and "arrival" run from a send's due time to its 202 and to its
//     arrival. In a closed loop they are the latencies at saturation.
//   - CPU time and written bytes are counted from the warm-up until the system is idle again, to
//     include deferred work. For a cluster they are sums over the nodes.
//   - Syncs and heap size come from the engine's /metrics.
package bench
