package raftstore

import "runtime"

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
