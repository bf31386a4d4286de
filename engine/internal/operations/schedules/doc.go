// Package schedules stores schedules, and makes their runs at the times of their cron expressions.
//
// # Exactly once
//
// A run is one command: the accept of an ordinary delivery, with the advanced schedule attached.
// The leader decides on it like on any change to a record. It reads the term, locks the schedule,
// reads it from the state, and holds the lock until the result is known. A command of an earlier
// term is never applied, so no crash, new leader, pause or deletion comes between the decision and
// its effect. Only the leader computes times, because nodes may have different zone data. The
// applier thus needs no cron and no zones.
//
// # Late runs
//
// A schedule stays due while the server is down, its storage is full, or the account is suspended
// or over its rate limit. The latest time that has passed is then made, and the others are counted
// as missed. A run does not check its target: the attempt does, and leaves a dead letter.
//
// # The clock
//
// Runs follow core.Now, since a leap ahead cannot be told from downtime. If that time goes back by
// more than maxSetBack, the schedules continue from the new time and leave out their recent runs.
//
// # Zone rules
//
// A stored next time may come from other rules: those of an earlier release, or of another node.
// The leader corrects it whenever it reads the schedule, and stores only the time that follows the
// run. So a start writes nothing, and a leader with the other rules finds the time that it expects.
//
// # Goroutines
//
// The engine's runner runs [Task] on the leader. It finds the due schedules in a timetable in
// memory, which it fills at the start of each term. The timetable only says when to look: it may be
// early, and the stored schedule decides. Only a small record changes with a run, and a new leader
// reads all of those. The price is memory for each active schedule.
package schedules
