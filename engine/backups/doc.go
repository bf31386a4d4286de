// Package backups makes scheduled full backups, and continuously uploads ("ships") the server's log
// between them. It also finds the backups and the shipped log for the commands restore and check.
//
// A [Target] is a directory or a prefix in an S3 bucket. It has a folder for each store. A store is the
// data of one server or cluster. A lineage is one backup timeline of a store. A new lineage begins with
// each restore, and with each split: a server moves to a new lineage if it finds that a second server
// writes to its current lineage. The files of the first lineage are directly in the store's folder, and
// each later lineage has a subfolder:
//
//	store-3f9a61c07be2d845/
//	  harepost-000042-20270104T030000Z.tar           a full backup; see series.go
//	  harepost-000042-20270104T030000Z.tar.checked   its mark: the backup was read back and verified
//	  log/...                                        the shipped log; see part.go
//	  alive/...                                      the heartbeats of all lineages; see heartbeat.go
//	  lineage-9c01d2e37b6a5f40/
//	    lineage.json                                 the parent lineage, and where this one branched off
//	    harepost-000001-..., log/...
//
// These file names are the only record of earlier backups, so a restarted server or a new leader lists
// them to find where to continue. The server's own log stores only the store's id and the current
// lineage. The drawback is that the target must be listed whenever the leader changes.
//
// A [Scheduler] writes and deletes only the files of its own lineage, and never overwrites a file. It
// deletes a backup only after it has verified a newer backup, and only while no other server appears to
// write to the lineage. On the leader, [Scheduler.Run] starts three goroutines: one makes backups, one
// ships the log, and one writes heartbeats. A heartbeat is an empty file that shows that a server is
// running. Between backups, the first goroutine also watches the shipped log for gaps; see watch.go.
//
// Servers detect each other by watching for new heartbeats, and not by comparing clocks. Another server
// counts as running once two new heartbeats from it have appeared. A second server in the same lineage
// is also detected if it has shipped a log entry that this server does not have. A deposed leader of
// the same cluster causes neither sign. The drawback is a wait of 22 s before a restored server becomes
// active, before a replaced server starts again, and before a new leader deletes old backups; see takeover.go.
package backups
