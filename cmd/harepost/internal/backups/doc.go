// Package backups makes scheduled backups, ships the log between them, and finds both for restore and check.
//
// A [Target] is a directory or a prefix in an S3 bucket. It has a folder for each store, which is the
// data of one server or cluster. That folder is also the store's first lineage, and has one for each later one:
//
//	store-3f9a61c07be2d845/
//	  harepost-000042-20270104T030000Z.tar           a backup; see series.go
//	  harepost-000042-20270104T030000Z.tar.checked   it has been read back
//	  log/...                                        the shipped log; see part.go
//	  alive/...                                      the heartbeats of all lineages; see heartbeat.go
//	  lineage-9c01d2e37b6a5f40/
//	    lineage.json                                 its parent, and the point at which it left that
//	    harepost-000001-..., log/...
//
// These names are the only record of the past, so a restarted server and a new leader continue from
// them. Only the store's identity and its lineage are in the log. The price is a listing at each
// change of the leader.
//
// A [Scheduler] writes and deletes only the files of its own lineage, and overwrites none. It deletes a
// backup only after it has checked a newer one, and only while no other server seems to write there.
// Its Run starts three goroutines on the leader: for backups, for the log and for heartbeats.
//
// Servers detect each other by new heartbeats, and not by comparing clocks. Another server counts as
// running once two new heartbeats of it have appeared. A second writer in the same lineage also shows
// by a log entry that this server lacks. A deposed leader shows neither sign. The price is a wait of
// 22 s before a restored server becomes active, and before a new leader deletes; see takeover.go.
package backups
