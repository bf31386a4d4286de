// Package cron parses cron expressions, computes their times and describes them. It has no clock and
// no goroutines.
//
// The dialect is Vixie cron's: five fields or a macro such as @daily. If both day fields are
// restricted, a day matches either; a field that begins with "*" does not count as restricted.
//
// No library is used, because those move or repeat a time when clocks change, and count missed
// times one by one.
//
// # Other dialects
//
// [Parse] also reads the forms of Quartz, Spring and EventBridge, and text that a document has
// changed. Release 0.3.0 refuses all of these, which [Expression.IsExtended] reports. An expression
// that it accepts has the same times here. Where dialects disagree about an expression,
// [Expression.Warnings] shows the difference.
//
// # Changes of the local time
//
// An expression whose minute or hour begins with "*" follows real time. It has no times in a skipped
// hour, and all of them again in a repeated one. Any other names fixed times, and each occurs once:
// a skipped one at the end of the gap, and a repeated one at its first occurrence.
package cron
