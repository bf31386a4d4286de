package raftstore

import "runtime"

// stableStore adapts the Store to a running raft. If a term or a vote cannot be saved, an error
// would make raft panic, and nil would make it grant the vote. So the calling goroutine exits. This
// happens only at shutdown, because a failed Store blocks until it is closed.
//
// It also saves a vote's candidate before its term. raft v1.8.0 saves the term first. A crash in
// between gives the new term's vote to the previous candidate, without a look at its log
// (hashicorp/raft, issue 661). In the other order, a crash changes only the vote of a term that the
// node has left. TestRaftStillSavesTheTermOfAVoteFirst fails when this is obsolete.
type stableStore struct {
	*Store
	voteTerm uint64 // waits for its candidate; used only by raft's main goroutine
}

// raft's keys for a vote.
const (
	keyVoteTerm      = "LastVoteTerm"
	keyVoteCandidate = "LastVoteCand"
)

func (s *stableStore) Set(key, value []byte) error {
	exitIfFailed(s.Store.Set(key, value))
	if string(key) == keyVoteCandidate {
		exitIfFailed(s.Store.SetUint64([]byte(keyVoteTerm), s.voteTerm))
	}
	return nil
}

func (s *stableStore) SetUint64(key []byte, value uint64) error {
	if string(key) == keyVoteTerm {
		s.voteTerm = value
		return nil
	}
	exitIfFailed(s.Store.SetUint64(key, value))
	return nil
}

// exitIfFailed ends the calling goroutine after an error, which the Store has reported.
func exitIfFailed(err error) {
	if err != nil {
		runtime.Goexit()
	}
}
