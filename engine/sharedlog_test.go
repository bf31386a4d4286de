package engine

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
)

// A sharedLog simulates a replicated log in memory. The leader's commands commit immediately, and
// reach each member asynchronously.
type sharedLog struct {
	mu      sync.Mutex
	more    sync.Cond // broadcast on every change
	rng     *rand.Rand
	entries [][][]byte // commands; the first has index 1
	leader  *member
	term    uint64

	hasOlderNode atomic.Bool // of the last release
}

func newSharedLog(seed uint64) *sharedLog {
	l := &sharedLog{rng: rand.New(rand.NewPCG(seed, 9))}
	l.more.L = &l.mu
	return l
}

// A member is one engine's Log and Replica.
type member struct {
	shared  *sharedLog
	restore string // result of Prepare
	alone   bool   // result of LeadsAlone

	machine Machine
	first   uint64 // result of FirstIndex
	next    uint64 // next index to deliver
	limit   uint64 // highest index to deliver
	busy    bool   // in Commit
	hold    bool   // queued commands are not committed
	closed  bool
	queue   []Proposal
	cookies map[uint64][]any
	term    uint64 // 0 unless it is the leader
	noLease atomic.Bool
	running sync.WaitGroup
}

var (
	_ Log     = (*member)(nil)
	_ Replica = (*member)(nil)
)

const all = 1<<64 - 1

func (l *sharedLog) member() *member { return &member{shared: l, limit: all} }

func (m *member) Prepare(vfs.FS, string) (string, error) { return m.restore, nil }

func (m *member) LeadsAlone() bool { return m.alone }

func (m *member) OpenLog(o LogOptions) (Log, error) {
	m.machine = o.Machine
	m.first = max(m.first, 1)
	m.next = max(m.first, o.Low) // raft delivers every entry after its snapshot
	m.closed, m.cookies, m.term, m.queue = false, make(map[uint64][]any), 0, nil
	return m, nil
}

func (m *member) Replay(from uint64, fn func(Committed) error) error { return nil }
func (m *member) FirstIndex() uint64                                 { return m.first }

func (m *member) Start() error {
	m.running.Go(m.run)
	return nil
}

// run commits and delivers entries until the member is closed.
func (m *member) run() {
	l := m.shared
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		if l.leader == m && len(m.queue) > 0 && !m.hold {
			m.commitLocked()
		}
		if m.next <= m.limit && m.next <= uint64(len(l.entries)) {
			m.deliverOneLocked()
			continue
		}
		if m.closed {
			return
		}
		l.more.Wait()
	}
}

// commitLocked commits a random number of queued commands as one entry.
func (m *member) commitLocked() {
	l := m.shared
	n := 1
	for !command.Alone(m.queue[0].Cmd) && n < len(m.queue) && !command.Alone(m.queue[n].Cmd) && l.rng.IntN(4) > 0 {
		n++
	}
	var cmds [][]byte
	var cookies []any
	for _, p := range m.queue[:n] {
		cmds, cookies = append(cmds, append([]byte(nil), p.Cmd...)), append(cookies, p.Cookie)
	}
	m.queue = m.queue[n:]
	l.entries = append(l.entries, cmds)
	m.cookies[uint64(len(l.entries))] = cookies
	l.more.Broadcast()
}

func (m *member) deliverOneLocked() {
	l := m.shared
	index := m.next
	var batch []Committed
	for i, cmd := range l.entries[index-1] {
		c := Committed{Index: index, Cmd: cmd}
		if cookies := m.cookies[index]; cookies != nil {
			c.Cookie = cookies[i]
		}
		batch = append(batch, c)
	}
	delete(m.cookies, index)
	m.next++
	m.busy = true
	l.mu.Unlock()
	m.machine.Commit(batch)
	l.mu.Lock()
	m.busy = false
	l.more.Broadcast()
}

func (m *member) Append(term uint64, cmd []byte, cookie any) error {
	return m.AppendBatch(term, []Proposal{{Cmd: cmd, Cookie: cookie}})
}

func (m *member) AppendLater(term uint64, cmd []byte, cookie any) error {
	return m.Append(term, cmd, cookie)
}

func (m *member) AppendBatch(term uint64, batch []Proposal) error {
	m.shared.mu.Lock()
	defer m.shared.mu.Unlock()
	if m.closed {
		return ErrClosed
	}
	if term == 0 || term != m.term {
		return ErrNotLeader
	}
	m.queue = append(m.queue, batch...)
	m.shared.more.Broadcast()
	return nil
}

func (m *member) OldestProtocol() (version int, node string) {
	if m.shared.hasOlderNode.Load() {
		return BaseProtocol, "n2"
	}
	return Protocol, "n1"
}

func (m *member) Scrub(context.Context) error { return nil }

func (m *member) MayDispatch() bool    { return !m.noLease.Load() }
func (m *member) Release(uint64) error { return nil }
func (m *member) MaxCommandBytes() int { return 1 << 20 }
func (m *member) Bytes() int64         { return 0 }
func (m *member) NoSpace() error       { return nil }

// CopyTo creates an empty log.
func (m *member) CopyTo(dir string, from uint64) (uint64, error) {
	return from, m.machine.(machine).opts.FS.MkdirAll(dir, 0o755)
}

func (m *member) Close() error {
	m.shared.mu.Lock()
	m.closed = true
	if m.shared.leader != m {
		m.limit = 0 // a follower need not catch up
	}
	m.shared.more.Broadcast()
	m.shared.mu.Unlock()
	m.running.Wait()
	m.limit = all
	return nil
}

// awaitDeliveredLocked waits until the member has received all entries up to its limit.
func (m *member) awaitDeliveredLocked() {
	for m.busy || m.next <= m.limit && m.next <= uint64(len(m.shared.entries)) {
		m.shared.more.Wait()
	}
}

// deliverUpTo sets the member's limit and waits until it has caught up.
func (m *member) deliverUpTo(index uint64) {
	m.shared.mu.Lock()
	defer m.shared.mu.Unlock()
	m.limit = index
	m.shared.more.Broadcast()
	m.awaitDeliveredLocked()
}

// lead makes the member the leader of the next term.
func (m *member) lead(t testing.TB) {
	t.Helper()
	l := m.shared
	l.mu.Lock()
	m.awaitDeliveredLocked()
	l.term++
	m.term, l.leader = l.term, m
	term := m.term
	l.mu.Unlock()
	if err := m.machine.Lead(term); err != nil {
		t.Fatal(err)
	}
}

// follow makes the member a follower. Its uncommitted commands are lost.
func (m *member) follow(t testing.TB) {
	t.Helper()
	l := m.shared
	l.mu.Lock()
	l.leader, m.term = nil, 0
	var lost []any
	for _, p := range m.queue {
		lost = append(lost, p.Cookie)
	}
	m.queue = nil
	l.mu.Unlock()
	if err := m.machine.Follow(); err != nil {
		t.Fatal(err)
	}
	m.machine.Lost(lost)
}

// restoreFrom restores the state in dir, and restarts the member's log after index.
func (m *member) restoreFrom(t testing.TB, dir string, index uint64) {
	t.Helper()
	m.deliverUpTo(0)
	if err := m.machine.Restore(dir); err != nil {
		t.Fatal(err)
	}
	m.shared.mu.Lock()
	m.first, m.next = index+1, index+1
	m.shared.mu.Unlock()
	m.deliverUpTo(all)
}

func (m *member) last() uint64 {
	m.shared.mu.Lock()
	defer m.shared.mu.Unlock()
	return uint64(len(m.shared.entries))
}
