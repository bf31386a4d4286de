package raftstore

import (
	"reflect"
	"runtime"

	"github.com/hashicorp/raft"
)

// stableStore adapts the Store to a running raft. If a term or a vote cannot be saved, an error
// would make raft panic, and nil would make it grant the vote. So the calling goroutine exits. This
// happens only at shutdown, because a failed Store blocks until it is closed.
type stableStore struct{ *Store }

func (s stableStore) Set(key, value []byte) error {
	if err := s.Store.Set(key, value); err != nil {
		runtime.Goexit()
	}
	return nil
}

func (s stableStore) SetUint64(key []byte, value uint64) error {
	if err := s.Store.SetUint64(key, value); err != nil {
		runtime.Goexit()
	}
	return nil
}

// wait returns f's error, or raft.ErrRaftShutdown if raft shuts down first. raft v1.8.0 never
// resolves futures that are still queued at shutdown, unless their ShutdownCh field is set.
func (n *Node) wait(f raft.Future) error {
	if v := reflect.Indirect(reflect.ValueOf(f)); v.Kind() == reflect.Struct {
		if end := v.FieldByName("ShutdownCh"); end.IsValid() && end.CanSet() && end.IsNil() {
			end.Set(reflect.ValueOf(n.gone))
		}
	}
	return f.Error()
}

// awaitGoroutines waits for the node's goroutines after raft has shut down.
func (n *Node) awaitGoroutines() error {
	close(n.gone)
	n.running.Wait()
	n.batcher.wait()
	return nil
}
