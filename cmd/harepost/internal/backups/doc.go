// Package backups makes scheduled backups, and finds them for restore and check.
//
// A [Target] is a directory or a prefix in an S3 bucket. It has a folder for each store, which is the
// data of one server or cluster:
//
//	store-3f9a61c07be2d845/harepost-000042-20270104T030000Z.tar
//	store-3f9a61c07be2d845/harepost-000042-20270104T030000Z.tar.checked
//
// The number orders a store's backups, because their times come from a clock that may be wrong. The
// second file exists once the backup has been read back. These names are the only record of past
// backups, so a restarted server, a new leader and a restored server all continue the series.
//
// A [Scheduler] deletes only checked backups in its own store's folder, and only after it has checked
// a newer one. Its Run needs a goroutine, and nothing else in the package starts one.
package backups
