// Package schedules stores schedules, and makes their runs at the times of their cron expressions.
//
// Most of its tests are in package engine.
//
// # Exactly once
//
// A run is one command: the acceptance of an ordinary delivery, with the updated schedule attached.
// The leader prepares a run like any other change to a record. It reads the term, locks the schedule,
// reads the schedule from the state, and holds the lock until the command's result is known. A
// command of an earlier term is never applied, so no crash, change of leader, pause or deletion can
// come between the decision to run and the application of the command. Only the leader computes run
// times, because nodes may have different time zone data. The applier thus needs neither cron
// expressions nor time zones.
//
// # Late runs
//
// A schedule stays due while the server is down, its storage is full, or the account is suspended or
// over its rate limit. Afterwards, one run is made for the latest scheduled time that has passed, and
// the earlier times are counted as missed. A run does not check whether its target is allowed. The
// attempt makes that check, and a refused target results in a dead letter.
//
// # The clock
//
// Runs follow core.Now, because a forward jump of the clock cannot be distinguished from downtime. If
// core.Now moves back by more than maxSetBack, the schedules continue from the new time, and skip the
// times for which they have recently made a run.
//
// # Time zone rules
//
// The stored next run time of a schedule may have been computed with different time zone rules, by an
// earlier release or by another node. The leader corrects that time in memory whenever it reads the
// schedule. It does not store the correction, and stores a time only after the run, for the following
// run. So startup writes nothing, and a later leader with the other rules finds the stored time that
// it expects.
//
// # Goroutines
//
// The engine's runner runs [Service.Task] on the leader. It finds the due schedules in an in-memory
// timetable, which it fills at the start of each term. The timetable only says when to read a
// schedule: its time may be too early, and the stored schedule decides whether a run is due. A run
// changes only one small record of its schedule, and a new leader reads that record for every
// schedule. The timetable costs memory for each active schedule.
package schedules
