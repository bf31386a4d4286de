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
// Every round starts new processes in a [Testbed]. The engine is "harepost serve --dev" with its full
// durability. There are three baselines: the log-only forwarder, which syncs each request to a file and
// forwards it; the stateless forwarder, which stores nothing; and a direct POST from the generator to
// the receiver. The generator and the receiver stand in for other machines, so they run with
// SCHED_BATCH and do not preempt the measured system.
//
// Every payload contains its sequence number. After a round, the numbers of the accepted sends are
// compared with the numbers that the receiver got, so that losses, duplicates and unknown requests are
// counted separately. A loss makes Run return [ErrLost]. A server at --url may only have failed to reach
// the receiver, so it is asked about the missing sends.
//
// # Measurements
//
//   - Rates count the responses and arrivals between the warm-up and the end of the load. A
//     backlog does not raise delivered/s; it shows as drain time.
//   - The latency to the 202 ("answer" in JSON) runs from when a send was due until its 202 response.
//     The latency "arrival" runs from the same time until it reached the receiver. In a closed loop,
//     where a connection sends again as soon as it has a response, they are the latencies at
//     saturation.
//   - CPU time and written bytes are counted from the warm-up until the system is idle again, to
//     include deferred work. For a cluster they are sums over the nodes.
//   - Syncs and heap size come from the engine's /metrics.
package bench
