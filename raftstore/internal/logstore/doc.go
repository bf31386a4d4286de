// Package logstore implements raft's log store and stable store on one wal.Log.
//
// Single nodes and cluster nodes share the directory format and its recovery. An entry keeps its
// index, term, type and extensions, and a single node's directory is a raft log of term 1.
//
//	s, err := OpenStore(dir, StoreOptions{WAL: ..., Failed: ...})
//	err = s.Replay(applied+1, apply) // optional, before raft starts
//	s.Start()
//	s.Hold(flushed + 1)              // keep the entries from this index on; repeat after each flush of the state
//	err = s.Align(snapshot.Index, snapshot.Term)
//	r, err := raft.NewRaft(config, fsm, s, s, snapshots, transport)
//	s.Installed(index, term)         // before each restore of a received snapshot
//	err = s.Close()                  // after raft's shutdown, or to unblock it after a failure
//
// A leader may split StoreLogs into [BeginWrite] and [AwaitSync], and replicate in between.
//
// raft.Config.TrailingLogs must not be 0; see [Store.DeleteRange]. A Store owns the two goroutines
// of its log.
//
// # Failures
//
// Every failure is permanent, because raft mishandles transient errors: a follower forgets which
// entries it has truncated, and replication may never resume. After a failed read or a failed or
// invalid write, StoreOptions.Failed is called once and the process should exit. The failing call
// and all later writes block until Close and then return an error.
package logstore
