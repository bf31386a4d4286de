// Package operations groups the packages that carry out what users ask for on top of deliveries. It has no code.
//
//	jobs       cancels, replays and changes, of one delivery or as a long job
//	schedules  schedules and their runs
//	receivers  credentials, signature formats, previews and the order of an endpoint
package operations
