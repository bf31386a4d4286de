// Package stats counts the deliveries of the last week, for each account and for the server.
//
// Every node counts the entries that it applies, at the times in the entries. So a new leader has
// the same counts as the old one, and nothing is added to the log or the state. Older releases
// therefore meet no new data.
//
// [Collector.Task] saves the counts to a local file every minute. Each series is saved with the last
// index that it includes, so entries that are applied again after a restart count once. A crash
// loses the counts since the last save, unless the log replays their entries. A damaged file is
// reported and ignored.
//
// An account takes memory only if it had traffic or pending deliveries in the last week. Its
// current hour is an array of counters, and its earlier hours stay encoded. After a day, six hours
// share a bucket. The last hour is also counted by the minute, but only in memory.
//
// A series with messages also ranks its applications by messages and its endpoints by failed
// attempts, with a bounded number of counters for each hour.
//
// # Failing receivers
//
// This package has the record of every receiver's present run of failures: a suspect for an endpoint,
// and a [FailingLane] for a destination of sends. Only the scheduler's breaker counts apart. The
// readers of the record have these thresholds:
//
//   - Package customers shows an endpoint as failing from its first failure.
//   - It raises a condition after a minute, as package destinations does for sends.
//   - The monitor of package messages stores the start with the endpoint after two minutes, and sends
//     the operational webhook. It disables the endpoint after FanOutOptions.DisableAfter.
//
// The record is local, and a crash can cost it a minute. So the attempts in an endpoint's history
// confirm it, and supply the cause, before an endpoint is shown as failing or is disabled.
package stats
