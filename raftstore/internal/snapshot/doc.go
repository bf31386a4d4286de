// Package snapshot stores raft snapshots and streams them between nodes.
//
// A local snapshot consists only of metadata, because the engine's state is already durable. To send
// a snapshot, the store takes a checkpoint of the current state. The checkpoint may include entries
// after the snapshot's index. Those entries are committed, and the receiving node skips them when
// raft replicates them again.
//
// [OpenSnapshots] opens a directory with this layout:
//
//	INDEX-TERM-NUMBER/meta.json   the snapshot; see SnapshotMeta
//	INDEX-TERM-NUMBER/data/       a received state, until the engine moves it away
//	incoming-INDEX-TERM-NUMBER/   a new snapshot; renamed once complete, verified and durable
//	checkpoint-NUMBER/            a copy of the state that is being sent
//
// A crash leaves either the old or the complete new snapshot.
//
// The stream has the format of package backup, without a log. Its size is known in advance, as raft
// requires, and each file is read and checksummed in one pass. Each transfer runs one goroutine,
// which [SnapshotStore.Close] stops.
package snapshot
