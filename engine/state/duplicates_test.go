package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/test/randtest"
)

// A keyLog is a log of messages, each with an idempotency key and an event id of its own.
type keyLog struct {
	t       testing.TB
	entries []Entry
	// By the number of the message. An id is zero once retention has dropped its key.
	byKey, byEventID []delivery.ID

	mixed bool // half of the messages are written as by release 0.2.0
}

var (
	keyApp   = fanout.ID{1}
	keyStart = time.Unix(1_800_000_000, 0)
)

const keyDay = 24 * time.Hour

func newKeyLog(t testing.TB, s *State) *keyLog {
	l := &keyLog{t: t}
	for _, a := range []account.ID{keyOwner(0), keyOwner(1)} {
		owner := account.Account{ID: a, Secrets: []account.Secret{{Text: "whsec_eA=="}}}
		l.apply(s, command.AppendCreateAccount(nil, &owner, &account.Key{Account: a}))
	}
	return l
}

func keyOwner(n int) account.ID { return account.ID(7 + n%2) }

func keyHash(n int) (hash [16]byte) {
	binary.BigEndian.PutUint64(hash[:], uint64(n)*0x9e3779b97f4a7c15)
	return hash
}

func (l *keyLog) apply(s *State, commands ...[]byte) {
	for _, c := range commands {
		l.entries = append(l.entries, Entry{Index: uint64(len(l.entries)) + 1, Command: c})
	}
	l.replay(s)
}

// replay applies the entries that s lacks.
func (l *keyLog) replay(s *State) {
	if err := s.Apply(slices.Clone(l.entries[s.Applied():])); err != nil {
		l.t.Fatal(err)
	}
}

func (l *keyLog) addMessages(s *State, at time.Time, count int) {
	var commands [][]byte
	for range count {
		n := len(l.byKey)
		m := command.Message{
			Account: keyOwner(n), ID: delivery.MakeID(delivery.Sequence(at), uint64(n)+1), App: keyApp, EventType: "a",
			Idempotent: true, Hash: keyHash(n), EventID: fmt.Sprint(n), ExpiresAt: at.Add(keyDay).UnixMilli(),
			Tracked: !l.mixed || n%4 < 2,
		}
		l.byKey, l.byEventID = append(l.byKey, m.ID), append(l.byEventID, m.ID)
		commands = append(commands, command.AppendMessage(nil, &m))
	}
	l.apply(s, commands...)
}

// retain drops the keys and the messages before a time, as retention by age or by size does.
func (l *keyLog) retain(s *State, before time.Time, bySize bool) {
	ms := before.UnixMilli()
	commands := [][]byte{command.AppendRetain(nil, &command.Retain{Idempotency: ms})}
	for n := range 2 {
		_, err := s.PlanDropHistory(keyOwner(n), HistoryCutoffs{Before: ms, EventIDs: bySize}, func(c *command.DropHistory) error {
			commands = append(commands, command.AppendDropHistory(nil, c))
			return nil
		})
		if err != nil {
			l.t.Fatal(err)
		}
	}
	l.apply(s, commands...)
	for n := range l.byKey {
		if keys.BucketOf(l.byKey[n].UnixMilli()) < keys.BucketOf(ms) {
			l.byKey[n] = delivery.ID{}
		}
		if l.byEventID[n].UnixMilli() < ms {
			l.byEventID[n] = delivery.ID{}
		}
	}
}

// lookUp returns the messages that have the key and the event id of message n, or zero ids.
func (l *keyLog) lookUp(s *State, n int, now time.Time, window time.Duration) (byKey, byEventID delivery.ID) {
	byKey, _, err := s.Idempotent(keyOwner(n), keyHash(n), now, window)
	if err != nil {
		l.t.Fatal(err)
	}
	m, err := s.History().EventID(keyOwner(n), keyApp, fmt.Sprint(n))
	if err != nil && !errors.Is(err, fanout.ErrNotFound) {
		l.t.Fatal(err)
	}
	return byKey, m.ID
}

// awaitFilter waits until the filter covers all keys.
func awaitFilter(t testing.TB, s *State) {
	t.Helper()
	if !eventually(func() bool {
		_, _, idempotency := s.filter.Periods(keys.SpaceIdempotency)
		_, _, eventIDs := s.filter.Periods(keys.SpaceEventID)
		_, _, oldEventIDs := s.filter.Periods(keys.SpaceOldEventID)
		return idempotency && eventIDs && oldEventIDs
	}) {
		t.Fatal("the filter was not built")
	}
}

// Lookups agree with a plain list while the filter is being built, through crashes, snapshots,
// retention, leaps of the clock, and changes of the window and of the budget.
func TestNoDuplicateIsMissed(t *testing.T) {
	randtest.Each(t, 6, func(t *testing.T, seed uint64) {
		rng, fs := rand.New(rand.NewPCG(seed, 4)), vfs.NewCrashableMem()
		open := func() *State {
			s := openState(t, fs, Options{DuplicateFilterBytes: []int64{600, 2000, 0}[rng.IntN(3)], MemTableBytes: 64 << 10})
			if s.opts.DuplicateFilterBytes > 2000 && rng.IntN(2) == 0 {
				awaitFilter(t, s)
			}
			return s
		}
		s, now := open(), keyStart
		l := newKeyLog(t, s)
		l.mixed = true
		for step := range 100 {
			l.addMessages(s, now, 1+rng.IntN(20))
			now = now.Add(time.Duration(rng.IntN(180)) * time.Minute)
			switch rng.IntN(25) {
			case 0, 1:
				now = now.Add(time.Duration(rng.IntN(60)-25) * keyDay)
			case 2:
				now = now.Add(time.Duration(rng.IntN(2000)-1000) * keyDay)
			case 3:
				l.retain(s, now.Add(-time.Duration(rng.IntN(100))*time.Hour), rng.IntN(2) == 0)
			case 4, 5:
				if rng.IntN(2) == 0 {
					fs = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
				} else {
					fs = snapshotOf(t, s, fs)
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				s = open()
				l.replay(s)
			}
			window := []time.Duration{time.Hour, keyDay, 5000 * keyDay}[rng.IntN(3)]
			for i := range 30 {
				n := []int{rng.IntN(len(l.byKey)), max(0, len(l.byKey)-1-i)}[i%2]
				want := l.byKey[n]
				if at := want.UnixMilli(); at <= now.Add(-window).UnixMilli() || keys.BucketOf(at) > keys.BucketOf(now.UnixMilli())+1 {
					want = delivery.ID{}
				}
				if byKey, byEventID := l.lookUp(s, n, now, window); byKey != want || byEventID != l.byEventID[n] {
					t.Fatalf("step %d, message %d: found %s by its key and %s by its event id, want %s and %s",
						step, n, byKey, byEventID, want, l.byEventID[n])
				}
			}
		}
	})
}

// snapshotOf returns a new file system with a checkpoint of s, as a follower or a backup gets it.
func snapshotOf(t *testing.T, s *State, fs vfs.FS) *vfs.MemFS {
	copied := vfs.NewCrashableMem()
	err := s.Flush()
	if err == nil {
		_, _, err = s.Checkpoint("copy")
	}
	if err == nil {
		_, err = vfs.Clone(fs, copied, "copy", "state", vfs.CloneSync)
	}
	if err != nil {
		t.Fatal(err)
	}
	return copied
}

func TestNewKeysAreNotLookedUpInPebble(t *testing.T) {
	fs := vfs.NewMem()
	s, now := openState(t, fs, Options{}), keyStart
	l := newKeyLog(t, s)
	for range 90 {
		now = now.Add(keyDay)
		l.addMessages(s, now, 20)
	}
	if err := errors.Join(s.Flush(), s.Close()); err != nil {
		t.Fatal(err)
	}
	s = openState(t, fs, Options{})
	if st := s.filter.Stats(); st.Bytes > 0 {
		t.Errorf("the filter has %d bytes before its first use", st.Bytes)
	}
	awaitFilter(t, s)
	const lookups = 1000
	n := len(l.byKey)
	// Each iterator or Get would allocate. The limit leaves space for Pebble's background work.
	if allocs := testing.AllocsPerRun(lookups, func() { n++; l.lookUp(s, n, now, keyDay) }); allocs > 8 {
		t.Errorf("%v allocations to look for a new key and event id", allocs)
	}
	if st := s.filter.Stats(); st.Spared < 10*lookups || st.Spared > 15*lookups || st.Passed > lookups/10 {
		t.Errorf("%d reads spared and %d made for %d messages", st.Spared, st.Passed, lookups)
	}
}
