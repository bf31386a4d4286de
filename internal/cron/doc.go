// Package cron parses cron expressions, computes their times and describes them. It has no clock and
// no goroutines.
//
// The dialect is Vixie cron's: five fields or a macro such as @daily. If both the day of the month and
// the day of the week are restricted, a day needs to match only one of the two fields. A field that
// begins with "*" does not count as restricted.
//
// No cron library is used, because the libraries move or repeat a scheduled time when the clocks
// change, and count missed times by iterating over them.
//
// # Other dialects
//
// [Parse] also reads the syntax of Quartz, Spring and EventBridge, and expressions whose characters
// were changed by a document's formatting. A stored expression keeps the times that it
// had in the release that accepted it. If dialects interpret an expression differently,
// [Expression.Warnings] explains the difference.
//
// # Changes of the local time
//
// When the clocks change, as for daylight saving time, an hour of local time is skipped or repeated. An
// expression whose minute or hour field begins with "*" follows elapsed time: it has no occurrences in
// a skipped hour, and occurs in both passes through a repeated hour. Any other expression names fixed
// times of day, and each of these times occurs once. A skipped time occurs at the end of the gap, and a
// repeated time occurs only in the first pass.
package cron
