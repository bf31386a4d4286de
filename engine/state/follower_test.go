package state

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/test/must"
)

// A follower applies a log in random batches, and checks the result of each command.
type follower struct {
	t       *testing.T
	rng     *rand.Rand
	log     []Entry
	results []string // expected for each entry of log; see formatResult

	fs      *vfs.MemFS
	state   *State
	applied int // how many entries of log
}

// shareIndexes returns a copy of log in which runs of entries have one index, as in a replicated log.
func shareIndexes(rng *rand.Rand, log []Entry) []Entry {
	shared := slices.Clone(log)
	meanRun := 1 + rng.IntN(6)
	index := uint64(0)
	for i, e := range log {
		if i == 0 || command.Alone(e.Command) || command.Alone(log[i-1].Command) || rng.IntN(meanRun) == 0 {
			index++
		}
		shared[i].Index = index
	}
	return shared
}

// formatResult formats the fields that Apply sets in an entry.
func formatResult(e *Entry) string {
	if e.Effect != nil && (e.kind == command.KindErase || e.kind == command.KindExpunge) {
		// Their order depends on which deliveries were in memory, and means nothing to the scheduler.
		slices.SortStableFunc(e.Effect.Canceled, func(a, b Requeued) int { return compareIDs(a.ID, b.ID) })
	}
	return fmt.Sprintf("ignored %t changed %s set %+v attempted %+v callbacks %d effect %+v",
		e.Ignored, e.Changed, e.Set, e.Attempted, len(e.Callbacks), e.Effect)
}

func (f *follower) isDone() bool { return f.applied == len(f.log) }

// start opens the state in fs, and rebuilds its in-memory deliveries.
func (f *follower) start(fs *vfs.MemFS, o Options) {
	f.fs, f.state = fs, openState(f.t, fs, o)
	low := f.state.Low()
	for f.applied = 0; !f.isDone() && f.log[f.applied].Index <= f.state.Applied(); f.applied++ {
		if e := f.log[f.applied]; e.Index >= low {
			must.NoError(f.t, f.state.Rebuild(e))
		}
	}
	f.state.EachInMemory(func(y *InMemory) {
		if _, err := findStored(f.state.db, y.Account, y.ID); !errors.Is(err, ErrNotFound) {
			f.t.Errorf("after a restart at command %d, %s is both in memory and stored: %v", f.applied, y.ID, err)
		}
	})
}

// applyBatch applies up to maxEntries, and the remaining entries of the last one's index.
func (f *follower) applyBatch(maxEntries int) {
	end := min(f.applied+1+f.rng.IntN(maxEntries), len(f.log))
	for end < len(f.log) && f.log[end].Index == f.log[end-1].Index {
		end++
	}
	batch := slices.Clone(f.log[f.applied:end])
	applyLive(f.t, f.state, batch)
	for _, e := range batch {
		if got, want := formatResult(&e), f.results[f.applied]; got != want {
			f.t.Fatalf("command %d, of kind %d:\n got %s\nwant %s", f.applied+1, e.kind, got, want)
		}
		f.applied++
	}
}

// crashAndRestart cuts the power, and starts with other limits.
func (f *follower) crashAndRestart() {
	// How many numbers the clone draws depends on Pebble's background work, so it has its own source.
	source := rand.New(rand.NewPCG(f.rng.Uint64(), 0))
	fs := f.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: f.rng.IntN(101), RNG: source})
	must.NoError(f.t, f.state.Close())
	f.start(fs, Options{InMemoryDeliveries: oneOf(f.rng, 1, 5, 40, 200), MemTableBytes: 64 << 10})
}

// mayBeMidCommand reports whether the next command writes several batches, so that a crash can leave
// it half applied. See upgradeHistory and eraseResponses.
func (f *follower) mayBeMidCommand() bool {
	if f.isDone() {
		return false
	}
	kind, _, err := command.Parse(f.log[f.applied].Command)
	must.NoError(f.t, err)
	return kind == command.KindUseProtocol || kind == command.KindErase || kind == command.KindExpunge
}
