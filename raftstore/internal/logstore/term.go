package logstore

import "github.com/hashicorp/raft"

// KeyCurrentTerm is the key under which raft stores its current term.
var KeyCurrentTerm = []byte("CurrentTerm")

// RaiseTerm makes raft's current term at least term.
func RaiseTerm(stable raft.StableStore, term uint64) error {
	now, err := CurrentTerm(stable)
	if err != nil || now >= term {
		return err
	}
	return stable.SetUint64(KeyCurrentTerm, term)
}

// CurrentTerm returns raft's stored term, or 0 if there is none.
func CurrentTerm(stable raft.StableStore) (uint64, error) {
	term, err := stable.GetUint64(KeyCurrentTerm)
	if err != nil && err.Error() == ErrKeyNotFound.Error() {
		return 0, nil
	}
	return term, err
}
