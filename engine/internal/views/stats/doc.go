// Package stats counts the deliveries of the last week, for the server, each account and each receiver.
//
// Every node counts the log entries that it applies, using the timestamps in the entries. So a new
// leader has the same counts as the old leader, and nothing is added to the log or the state. Older
// releases therefore find no unknown data there.
//
// A series holds the counts of one account, or of the server. [Collector.Task] saves all series to a
// local file every minute. Each series is saved with the last log index that it includes, so entries
// that are applied again after a restart are counted once. A crash loses the counts since the last
// save, unless the log replays their entries. A damaged file is reported and ignored.
//
// An account uses memory only if it had traffic or pending deliveries in the last week. The account's
// current hour is an array of counters, and its earlier hours are kept in encoded form. Hours that
// are over a day old are merged into buckets of six hours. The last hour is also counted by the
// minute, but only in memory.
//
// A dead letter that is replayed is taken out of the bucket that has counted it, so that the failed
// deliveries of a period are those that a list shows. No figure counts test events.
//
// A series that has messages also ranks its applications by their number of messages, and its
// endpoints by their failed attempts. A ranking has a bounded number of counters for each hour.
//
// # Receivers
//
// A receiver is a destination, an endpoint or an application. An endpoint and its destination are one
// receiver. Receivers have the buckets of a series in a form that is cheaper for rare events, and
// their minutes are saved too. Together they use at most 32 MiB, beyond which the least recently used
// are dropped. A receiver's period has no bucket from before the time since which it is complete.
//
// The deletion of an endpoint or an application drops its receiver, and the next save removes it from
// the disk. That save also drops the receivers of deleted accounts.
//
// # Failing receivers
//
// This package tracks the current streak of consecutive failures of every receiver: in the type
// suspect for an endpoint, and in a [FailingLane] for a destination of sends. Only the scheduler's
// circuit breaker counts failures separately. The packages that read a streak use these thresholds:
//
//   - Package customers shows an endpoint as failing from its first failure.
//   - Package customers raises a condition for the endpoint after a minute, as package destinations
//     does for a destination of sends.
//   - After two minutes, the monitor of package messages stores the start of the streak in the
//     endpoint's record, and sends the operational webhook. The monitor disables the endpoint after
//     FanOutOptions.DisableAfter.
//
// The streaks are local to a node, and a crash can lose their last minute. So before an endpoint is
// shown as failing or is disabled, the attempts in the endpoint's history are read to confirm the
// streak and to find its cause.
package stats
