// Package shipping reads the committed log for continuous backup.
//
// The [Feed] reads the log's own files, so continuous backup adds no work to the path of a send. The
// feed delays the truncation of log files that are not yet backed up, up to a size limit. When a
// scrub or a full disk needs the files deleted, the feed allows the truncation immediately, and first
// copies the entries that are not yet backed up into memory.
//
// After a change of leader, the new leader's log files contain the entries that the previous leader
// had not backed up. The cost of reading from the files is that each entry is decompressed and
// compressed a second time.
//
// The feed overwrites (blanks) any content in a command that the state has dropped since it applied
// the command; see blank.go. A batch that has a blanked command also has the command that erased the
// content, so a restore cannot stop between the two.
//
// The package has no goroutines. Its tests are in engine/shipping_test.go.
package shipping
