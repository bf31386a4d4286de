// Package coretest provides a core for testing one part of the engine without the others.
package coretest

import (
	"crypto/rand"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/clock"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// Start is the initial time of a test core's clock.
var Start = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

// Target is the target of the deliveries that Accept creates. No request is sent to it.
var Target = delivery.Target{URL: "https://a.example/", Scheme: "https", Host: "a.example", Port: 443, URI: "/"}

// New returns the core of a leader with an empty state in memory. Its log applies each command
// before Append returns, and its clock stands still at Start.
func New(t testing.TB) *core.Core {
	t.Helper()
	return NewWithMemTable(t, 256<<10)
}

// NewWithMemTable is New with a memtable of the given size.
func NewWithMemTable(t testing.TB, bytes int64) *core.Core {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	st, err := state.Open("state", state.Options{FS: vfs.NewMem(), CacheBytes: 1 << 20, MemTableBytes: bytes, Logger: logger})
	if err != nil {
		t.Fatal(err)
	}
	var current atomic.Pointer[state.State]
	current.Store(st)
	c := core.New(&current, stoppedAt(Start), logger, func(err error) { t.Errorf("core failed: %v", err) })
	c.Log, c.Space = &directLog{state: st}, new(Space)
	c.SetTerm(1)
	t.Cleanup(func() {
		c.Stop()
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := c.UseProtocol(c.Term(), protocol.Base); err != nil {
		t.Fatal(err)
	}
	return c
}

// A Space implements core.Space for tests. Its zero value refuses nothing.
type Space struct {
	Refusal error // the result of Ready
	Short   atomic.Bool
}

func (s *Space) Ready() error       { return s.Refusal }
func (s *Space) IsShort() bool      { return s.Short.Load() }
func (s *Space) IsFull() bool       { return s.Short.Load() }
func (*Space) Charge(int)           {}
func (*Space) ChargeDisk(int)       {}
func (*Space) MaxCommandBytes() int { return 1 << 20 }

// Run runs tasks until the test ends.
func Run(t testing.TB, c *core.Core, tasks ...runner.Task) *runner.Runner {
	r := runner.New(c)
	r.Add(tasks...)
	r.Start()
	t.Cleanup(func() {
		c.Stop()
		r.Wait()
	})
	return r
}

// State returns the whole state of a test core, which is never replaced.
func State(c *core.Core) *state.State { return c.State().(*state.State) }

// Advance moves the clock forward. No other goroutine may be using c.
func Advance(c *core.Core, d time.Duration) { c.Clock = stoppedAt(c.Now().Add(d)) }

// stoppedAt returns a trusted clock that stands still.
func stoppedAt(now time.Time) *clock.Clock {
	return clock.New(func() time.Time { return now }, func() time.Duration { return 0 })
}

// Commit applies a command.
func Commit(t testing.TB, c *core.Core, cmd []byte) {
	t.Helper()
	if err := c.Propose(t.Context(), c.Term(), cmd); err != nil {
		t.Fatal(err)
	}
}

// NewAccount creates an account.
func NewAccount(t testing.TB, c *core.Core) account.ID {
	t.Helper()
	a, err := account.New(rand.Reader, "test", c.Now())
	if err != nil {
		t.Fatal(err)
	}
	k, _, err := account.NewKey(rand.Reader, a.ID, c.Now())
	if err != nil {
		t.Fatal(err)
	}
	Commit(t, c, command.AppendCreateAccount(nil, &a, &k))
	return a.ID
}

// Accept creates a pending delivery in the disk queue.
func Accept(t testing.TB, c *core.Core, a account.ID, body string) delivery.ID {
	t.Helper()
	rec := delivery.Record{
		ID:        delivery.MakeID(delivery.Sequence(c.Now()), State(c).Applied()),
		Account:   uint64(a),
		NotBefore: c.Now().UnixMilli(),
		Method:    "POST",
		Target:    Target,
		Policy:    delivery.Policy{MaxAttempts: 1},
		BodyBytes: len(body),
		BodyCRC:   delivery.BodyCRC([]byte(body)),
	}
	Commit(t, c, command.AppendAccept(nil, &command.Accept{
		Stored: true, Destination: rec.Destination(), Record: delivery.AppendRecord(nil, &rec), Body: []byte(body),
	}))
	return rec.ID
}

// Inspect returns a source of inspectors for sched.
func Inspect(c *core.Core, sched *scheduler.Scheduler) func() *schedbridge.Inspector {
	in := schedbridge.NewInspector(new(sync.Mutex), sched, func() time.Time { return c.Now() })
	return func() *schedbridge.Inspector { return in }
}

// A directLog applies commands to the state without storing them.
type directLog struct {
	mu    sync.Mutex
	state *state.State
}

func (l *directLog) Append(term uint64, cmd []byte, cookie any) error {
	if term == 0 {
		return core.ErrNotLeader
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	entries := []state.Entry{{Index: l.state.Applied() + 1, Command: cmd}}
	if err := l.state.Apply(entries); err != nil {
		return err
	}
	k := cookie.(core.Cookie)
	k.Applied(&entries[0])
	k.Finish(nil)
	return nil
}

func (l *directLog) AppendBatch(term uint64, batch []core.Proposal) error {
	for _, p := range batch {
		if err := l.Append(term, p.Cmd, p.Cookie); err != nil {
			return err
		}
	}
	return nil
}

func (l *directLog) Bytes() int64   { return 0 }
func (l *directLog) NoSpace() error { return nil }

func (l *directLog) AppendLater(term uint64, cmd []byte, cookie any) error {
	return l.Append(term, cmd, cookie)
}

func (*directLog) MayDispatch() bool { return true }

func (*directLog) OldestProtocol() (version int, node string) { return protocol.Newest, "" }
