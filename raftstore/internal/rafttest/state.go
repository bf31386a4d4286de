package rafttest

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state"
)

// A State is an engine state with one account for each log index.
type State struct {
	t testing.TB
	*state.State
}

func stateOptions(fs vfs.FS) state.Options {
	return state.Options{FS: fs, CacheBytes: 1 << 20, MemTableBytes: 64 << 10, Logger: slog.New(slog.DiscardHandler)}
}

// NewState opens or creates the state in dir, and closes it at the end of the test.
func NewState(t testing.TB, fs vfs.FS, dir string) *State {
	t.Helper()
	NoError(t, fs.MkdirAll(dir, 0o755))
	s, err := state.Open(dir, stateOptions(fs))
	NoError(t, err)
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("close the state: %v", err)
		}
	})
	return &State{t, s}
}

// Grow applies entries up to an index. Long account names make the state span several files.
func (s *State) Grow(to uint64) {
	s.t.Helper()
	var entries []state.Entry
	for i := s.Applied() + 1; i <= to; i++ {
		noise := rand.New(rand.NewPCG(i, 0))
		name := make([]byte, 500)
		for n := range name {
			name[n] = byte('a' + noise.IntN(26))
		}
		a := account.Account{ID: account.ID(i), Name: string(name), CreatedAt: time.Unix(1_800_000_000, 0)}
		a.Secrets = []account.Secret{{Text: "whsec_x", CreatedAt: a.CreatedAt}}
		k := account.Key{Account: a.ID, ID: account.KeyID(i), Prefix: "hp_live_abcd", CreatedAt: a.CreatedAt}
		k.Hash[0], k.Hash[1], k.Hash[2] = byte(i), byte(i>>8), byte(i>>16)
		entries = append(entries, state.Entry{Index: i, Command: command.AppendCreateAccount(nil, &a, &k)})
	}
	NoError(s.t, s.Apply(entries))
}

// FlushAndCheckpoint behaves like engine.Machine's Checkpoint.
func (s *State) FlushAndCheckpoint(ctx context.Context, dir string) (uint64, error) {
	if err := s.FlushContext(ctx); err != nil {
		return 0, err
	}
	applied, _, err := s.Checkpoint(dir)
	return applied, err
}
