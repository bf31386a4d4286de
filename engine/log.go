package engine

import (
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/wal"
)

// A Log orders commands and makes them durable. Package wal implements it for one machine (see
// openWAL), and raft for several (see [Replica]). It passes durable commands to its [Machine] in
// order.
//
// Each command comes with the term in which it was decided, as passed to Machine.Lead. A
// replicated log refuses it with ErrNotLeader once that term is over, and the command never takes
// effect in another term.
type Log interface {
	// Replay calls fn for each command, starting at index from, that is known to be committed when
	// the log is opened. On one machine that is every command; a replicated log stops at
	// LogOptions.Applied. Replay is called before Start.
	Replay(from uint64, fn func(Committed) error) error

	// FirstIndex returns the index of the oldest entry, or 0 if the log is empty.
	FirstIndex() uint64

	// Start begins to call the Machine.
	Start() error

	// Append queues a command and returns immediately. cmd must not change until it is applied.
	// The log returns cookie once, through Machine.Commit, Lost or Refused. If the queue is full,
	// the error is ErrOverloaded and nothing is queued.
	Append(term uint64, cmd []byte, cookie any) error

	// AppendBatch is Append for several commands that arrive together: all are
	// queued, or none.
	AppendBatch(term uint64, batch []Proposal) error

	// AppendLater is Append for a command that has no waiter and must not be refused. It waits for
	// space in the queue. The command may be delayed by a few milliseconds to share a commit.
	AppendLater(term uint64, cmd []byte, cookie any) error

	// MayDispatch reports whether it is certain that no other node is the leader. It is called
	// before each attempt and must be cheap.
	MayDispatch() bool

	// OldestProtocol returns the lowest Protocol among the nodes, and that node's id. A node that
	// has not reported its version counts as 0.
	OldestProtocol() (protocol int, node string)

	// Scrub deletes all files that hold the entries so far, and with them the erased payloads.
	Scrub(context.Context) error

	// Release reports that the state no longer needs the entries below low.
	Release(low uint64) error

	// CopyTo writes the committed entries, starting at index from, to a new log of the same kind
	// in dir. It returns the last index.
	CopyTo(dir string, from uint64) (last uint64, err error)

	// MaxCommandBytes returns the maximum size of a command.
	MaxCommandBytes() int

	// Bytes is the size of the log on disk.
	Bytes() int64

	// NoSpace returns the reason why the log cannot allocate more disk space, or nil. The
	// remaining space should then be kept for attempt records.
	NoSpace() error

	// Close commits the queued commands if it can. After it returns, the Machine is not called.
	Close() error
}

// A Machine is the engine's state and role, as driven by a log. Lead, Follow, Lost, Refused,
// Failed, Flush and Checkpoint may be called concurrently; the other methods are called one at a
// time.
type Machine interface {
	// Commit receives durable commands in log order. Commands that share an index come in one
	// call. It may block, which slows the log down when the state falls behind. The caller may
	// reuse batch afterwards, but the machine keeps the commands and cookies. An index that the
	// state already holds only rebuilds its in-memory deliveries.
	Commit(batch []Committed)

	// Lead makes the engine accept and deliver, starting from the committed state. It waits for
	// the term's first commands, so the log must keep reporting commits and losses meanwhile.
	Lead(term uint64) error

	// Follow undoes Lead. Attempts in flight are not recorded.
	Follow() error

	// Lost returns the cookies of commands whose outcome is unknown and will not be reported.
	// Their waiters get ErrUnknown.
	Lost(cookies []any)

	// Refused returns the cookies of commands that will never be in any log, because the term is
	// ending. Their waiters get ErrNotLeader.
	Refused(cookies []any)

	// Failed reports that the log has failed permanently. The process should exit.
	Failed(error)

	// Settle waits until all commits are applied, writes the in-memory deliveries to the state,
	// and returns the applied index. After the next Flush, the state needs no entry up to that
	// index. Settle fails while the state is ahead of the log, as after Restore, and may be
	// retried. Further commits are applied while it writes.
	Settle() (applied uint64, err error)

	// GiveUp skips the entries that the state needs but the log has not provided, so that Settle
	// succeeds, and returns their number. Unattempted deliveries in those entries are lost, so
	// call it only if no node has the entries.
	GiveUp() (entries uint64, err error)

	// Flush makes the state durable. It returns the durable applied index, and the lowest index
	// that the state still needs from the log.
	Flush(ctx context.Context) (applied, low uint64, err error)

	// Needed returns the index from which a log that truncates itself should stay, given the low of
	// Flush. It is lower while the continuous backup lags.
	Needed(low uint64) uint64

	// Checkpoint copies the state to dir, which must not exist, and returns the copy's applied
	// index. The copy shares files with the state, so it takes no space until the state deletes
	// them.
	Checkpoint(ctx context.Context, dir string) (applied uint64, err error)

	// Restore replaces the state with the one in dir, which is moved. After an error the process
	// should exit; the next start completes the replacement.
	Restore(dir string) error
}

// A Replica opens a replicated log for an engine. Package raftstore implements it.
type Replica interface {
	// Prepare is called before the state in the engine's directory dir is opened. If restore is
	// not empty, it names a directory that the engine moves into place as its state.
	Prepare(fs vfs.FS, dir string) (restore string, err error)

	OpenLog(LogOptions) (Log, error)

	// LeadsAlone reports whether no other node can become the leader. If so, the engine refuses to
	// open without the keys to its data.
	LeadsAlone() bool
}

// LogOptions configure a log.
type LogOptions struct {
	FS           vfs.FS
	Dir          string // created and owned by the log
	SegmentBytes int64
	ReserveBytes int64 // left free on the disk for the state
	QueueBytes   int64
	LogBytes     int64  // size above which the log should be truncated
	Applied      uint64 // last index that the state holds
	Low          uint64 // lowest index that the state needs
	Machine      Machine
	Observe      func(wal.Commit)
	Now          func() time.Time
	Logger       *slog.Logger
}

// A Proposal is a command to append, with its cookie.
type Proposal = core.Proposal

// Committed is a durable command with its index.
type Committed struct {
	Index  uint64
	Cmd    []byte
	Cookie any // nil if another node proposed the command
}
