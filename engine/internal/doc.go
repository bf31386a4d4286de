// Package internal has no code: its folders hold the services of the engine, in groups.
//
//	intake    admits work, and turns messages into commands
//	delivery  makes attempts
//	objects   keeps what users create
//	views     answers questions
//	upkeep    works in the background
//	stored    declares stored values and their bytes
//
// The comment of each group lists its packages. Beside the groups stands what all services share:
//
//	core      the state, the log, the term and the engine's lifetime
//	clock     the time, and whether it can be trusted
//	runner    the goroutines of background tasks
//	meter     the counters and histograms
//	coretest  a core for testing one service alone
//
// A service reads the state through the core, and changes it only by proposing a command. Package
// engine creates the services, and lists their tasks in background.go. Package api cannot import
// them, and reaches each through a small type in engine/doors.go, or through package private if
// no release promises it. The values of such a service stand in the top-level folder internal. So do
// those of queues, which the state needs and their service therefore cannot declare.
//
// The groups help to find a package, and are not layers: a service may import one of another group.
package internal
