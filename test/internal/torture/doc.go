// Package torture injects faults into a cluster of real processes under load, and checks
// that nothing acknowledged is lost.
//
// [Run] starts three `harepost serve` processes, sends through all of them, and plays events one
// after another: killed and paused nodes, network partitions, full and failing disks, rolling
// restarts and upgrades, leader changes, and lost disks. A printed seed determines the events and
// their random parameters, but not their timing relative to the load.
//
// With [Options].MessageRate, messages go to applications with several endpoints, beside the sends.
//
// With [Options].Away, a node stays down while so many sends are accepted that it needs a snapshot when
// it returns. That node and the node that sends the snapshot are killed in each phase of the transfer.
//
//	       senders ─────────────┐  every send has a number; senders and
//	       10.77.0.1            │  receiver record it in one ledger, in
//	          │                 │  this process
//	 ┌────────┴──── bridge ─────┼──────────┐
//	 │            │             │          │
//	┌┴─────────┐ ┌┴─────────┐ ┌─┴────────┐ │
//	│ n1       │ │ n2       │ │ n3       │ receiver and name server, 10.77.0.1
//	│ .11 disk │ │ .12 disk │ │ .13 disk │
//	└──────────┘ └──────────┘ └──────────┘
//
// # Guarantees
//
// After every event each node accepts sends, and deliveries continue, within
// [Options].RecoveryTimeout. In a rolling restart or upgrade, the retries of a send are
// accepted within [Options].MaxRetry. A node whose disk fails exits with status 3. While the load is
// paused, and at the end:
//
//   - every acknowledged send has been received, and every acknowledged message has been received at
//     each endpoint of its application;
//   - each idempotency key has exactly one delivery, no matter which nodes responded to the send, or
//     how often;
//   - nothing is received that was not sent, or that was refused;
//   - only a new leader repeats attempts, and only attempts that were in flight or whose result was not
//     recorded; a node that was disconnected from the network may resend a request once: see bound.go;
//   - a former leader starts no attempt: see late.go;
//   - all nodes have applied the same index and return the same deliveries, and
//     `harepost check` finds their data directories undamaged.
//
// [Record].Broken lists the violated guarantees. An error from Run means that the run could not
// continue: a step failed, or the cluster did not recover or deliver in time. The record then has
// the reason in Aborted, and counts no losses.
//
// # Isolation
//
// As root, each node can have its own network and its own disk, an ext4 file system in memory. They
// belong to namespaces that the kernel removes when their creating process exits. [Isolate]
// prepares a command to be that process, which must then set [Options].Isolated. Otherwise the
// nodes share this machine's loopback and disk, and network and disk faults are skipped.
//
// Run ends all its goroutines and processes before it returns. [Options].MaxSends limits the sends in
// flight. While a node is down for [Options].Away, batchSenders limits the batches in flight.
//
// The package is empty on systems other than Linux.
package torture
