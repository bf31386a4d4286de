// Package internal has no code: its folders hold the services of the engine, in layers. A folder may
// import only the folders above it in this list, which tools/signs checks.
//
//	stored      declares stored values and their bytes
//	clock       the time, and whether it can be trusted
//	meter       the counters and histograms
//	core        what all services share: the state, the log, the term and the engine's lifetime
//	runner      the goroutines of background tasks
//	limits      decides whether there is capacity for more work
//	objects     keeps what users create
//	intake      turns incoming messages into commands
//	views       reads the data for users
//	delivery    makes attempts
//	upkeep      maintains the stored data in the background
//	operations  cancels, replays, schedules and other work on top of deliveries
//	monitoring  judges whether deliveries are going well
//	coretest    a core for testing one service alone
//
// A service reads the state through the core, and changes the state only by proposing a command.
// Package engine creates the services, and lists their tasks in background.go. Package api cannot
// import the services. It reaches a service that is part of the released Go API through a small
// facade type in engine/doors.go, and any other service through Engine.Private. The types that such a
// private service accepts and returns are declared in the repository's top-level folder internal.
//
// Most tests of a service need a whole engine, so they are in package engine. Services that only
// /api/v1 and /in reach are tested in cmd/harepost/internal/svixtest.
package internal
