package state

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/harepost/harepost/internal/syserr"
)

func (s *State) pebbleOptions() *pebble.Options {
	o := &pebble.Options{
		FS:                          s.opts.FS,
		ReadOnly:                    s.opts.ReadOnly,
		Cache:                       s.cache,
		FormatMajorVersion:          FormatVersion,
		MaxOpenFiles:                s.opts.OpenFiles,
		DisableWAL:                  true,
		MemTableSize:                uint64(s.opts.MemTableBytes),
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       8,
		L0StopWritesThreshold:       1000,
		LBaseMaxBytes:               s.opts.BaseLevelBytes,
		CompactionConcurrencyRange:  s.compactionConcurrency,
		DisableAutomaticCompactions: s.opts.NoCompactions,
		ErrorIfNotExists:            s.opts.MustExist,
		Logger:                      pebbleLogger{s.opts.Logger, s.failAndBlock},
	}
	if s.opts.NoCompactions {
		o.DisableTableStats = true // only compactions use them
		o.L0StopWritesThreshold = math.MaxInt32
	}
	o.TargetFileSizes[0] = max(s.opts.BaseLevelBytes/32, 128<<10) // doubles with each level
	fs := &narrowFS{FS: o.FS, tableBytes: uint64(o.TargetFileSizes[0])}
	if o.FS != nil { // else Pebble sets up its own
		o.FS = fs
	}
	o.EventListener = s.eventListener(fs)
	o.Experimental.EnableDeleteOnlyCompactionExcises = func() bool { return true }
	o.Experimental.SpanPolicyFunc = s.tableEnd
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionFastest })
	for i := range o.Levels {
		o.Levels[i].BlockSize = 32 << 10
		o.Levels[i].IndexBlockSize = 256 << 10
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		o.Levels[i].FilterType = sstable.TableFilter
	}
	return o
}

// tableEnd ends a table at the end of its key space, or at the bounds of a large backlog. If one
// table held both the backlog's tombstones and finished deliveries, a compaction would have to
// rewrite those deliveries to free the backlog's space.
func (s *State) tableEnd(start []byte) (policy pebble.SpanPolicy, end []byte, err error) {
	policy, end, err = keySpaceEnd(start)
	if bounds := s.backlogBounds.Load(); bounds != nil {
		for _, bound := range *bounds {
			if bytes.Compare(start, bound) < 0 && bytes.Compare(bound, end) < 0 {
				end = bound
			}
		}
	}
	return policy, end, err
}

// keySpaceEnd ends a table where the next key space begins. Keys that every batch writes, such as
// the applied index, then get small tables of their own. If they shared a table with rows, each
// flush would overlap all earlier flushes, and unchanged rows would be compacted repeatedly.
func keySpaceEnd(start []byte) (policy pebble.SpanPolicy, end []byte, err error) {
	if len(start) == 0 || start[0] == 0xff {
		return policy, nil, nil
	}
	return policy, []byte{start[0] + 1}, nil
}

const (
	// Pebble retries a failed flush or compaction immediately, with new files. After
	// maxBackgroundErrors consecutive failures the error counts as permanent.
	maxBackgroundErrors  = 20
	backgroundErrorPause = 50 * time.Millisecond
)

func (s *State) eventListener(fs *narrowFS) *pebble.EventListener {
	var failures atomic.Int64
	return &pebble.EventListener{
		FlushEnd: func(i pebble.FlushInfo) {
			if i.Err == nil {
				failures.Store(0)
				signal(s.flushed)
				fs.noteFlush(i.Output)
			}
		},
		BackgroundError: func(err error) {
			if syserr.DiskFull(err) {
				// A full disk is not fatal, because space may be freed. Until then the memtables
				// fill up and writes block. The engine refuses sends long before that.
				if s.NoSpace() == nil {
					s.opts.Logger.Error("state: the disk is full; flushes and compactions are retried until you free some space", "error", err)
				}
				s.fullAt.Store(time.Now().UnixNano())
				time.Sleep(backgroundErrorPause)
				return
			}
			if s.tolerateDamage(err) {
				return
			}
			switch n := failures.Add(1); {
			case n < maxBackgroundErrors:
				s.opts.Logger.Error("state: a flush or compaction failed and will be retried; check the disk", "error", err)
				// Pebble holds its lock during this pause, which is intended: it would otherwise
				// retry and log about 20,000 times a second.
				time.Sleep(backgroundErrorPause)
			case n == maxBackgroundErrors:
				s.fail(fmt.Errorf("state: flushes or compactions keep failing: %w", err))
			}
		},
		DataCorruption: s.noteDamage,
	}
}

// ErrNoSpace means that Pebble cannot write because the disk is full.
var ErrNoSpace = errors.New("state: no space left on the disk")

// noSpaceFor is how long the disk counts as full after a failed write. Pebble retries many times in
// that period.
const noSpaceFor = 5 * time.Second

// NoSpace returns ErrNoSpace while Pebble's writes fail on a full disk, and otherwise nil.
func (s *State) NoSpace() error {
	if at := s.fullAt.Load(); at != 0 && time.Since(time.Unix(0, at)) < noSpaceFor {
		return ErrNoSpace
	}
	return nil
}

func (s *State) fail(err error) {
	s.breakOnce.Do(func() { close(s.broken) })
	s.opts.Failed(err)
}

// ErrBroken means that the state can no longer be written.
var ErrBroken = errors.New("state: broken")

// failAndBlock reports a fatal error from inside Pebble, which holds its locks and must not
// continue. It blocks until the process exits.
func (s *State) failAndBlock(err error) {
	s.stuck.Store(true)
	s.fail(err)
	select {}
}

// pebbleLogger forwards Pebble's log to slog.
type pebbleLogger struct {
	*slog.Logger
	diskFailed func(error) // does not return
}

func (l pebbleLogger) Infof(format string, args ...any) {
	l.Debug("state: " + fmt.Sprintf(format, args...))
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.Error("state: " + fmt.Sprintf(format, args...))
}

// Fatalf must not return, because memory and disk may now differ. It reports a system error, such
// as a full disk, as a storage failure. Any other cause is a bug, so it panics to show the stack.
func (l pebbleLogger) Fatalf(format string, args ...any) {
	text := "state: " + fmt.Sprintf(format, args...)
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			if errno, ok := errors.AsType[syscall.Errno](err); ok {
				l.diskFailed(&diskError{text, errno})
			}
		}
	}
	panic(text)
}

// A diskError is a message of Pebble with the system error that caused it.
type diskError struct {
	text  string
	errno syscall.Errno
}

func (e *diskError) Error() string { return e.text }
func (e *diskError) Unwrap() error { return e.errno }
