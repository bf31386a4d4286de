package raftstore

import (
	"reflect"

	"github.com/hashicorp/raft"
)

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
