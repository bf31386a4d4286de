package pebbledb

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/internal/syserr"
	"github.com/harepost/harepost/internal/wake"
)

// MaxBackgroundErrors is the number of consecutive failures after which an error is permanent.
// Pebble retries a failed flush or compaction immediately, with new files.
const MaxBackgroundErrors = 20

// backgroundErrorPause is spent in Pebble's callback, under its lock. Pebble has no backoff for
// flushes, and on a full disk would otherwise retry about 20,000 times a second. Only tests change it.
var backgroundErrorPause = 50 * time.Millisecond

func (db *DB) eventListener(fs *narrowFS) *pebble.EventListener {
	var failures atomic.Int64
	return &pebble.EventListener{
		FlushBegin: func(pebble.FlushInfo) { db.buffer.flushing.Store(db.buffer.written.Load()) },
		FlushEnd: func(i pebble.FlushInfo) {
			if i.Err == nil {
				failures.Store(0)
				db.buffer.flushed.Store(db.buffer.flushing.Load())
				wake.Signal(db.flushed)
				fs.noteFlush(i.Output)
				db.queueUncaching(i.Output)
			}
		},
		BackgroundError: func(err error) {
			if syserr.DiskFull(err) {
				// A full disk is not fatal, because space may be freed. Until then the memtables
				// fill up and writes block. The engine refuses sends long before that.
				if db.NoSpace() == nil {
					db.opts.Logger.Error("state: the disk is full; flushes and compactions are retried until you free some space", "error", err)
				}
				db.fullAt.Store(time.Now().UnixNano())
				time.Sleep(backgroundErrorPause)
				return
			}
			if db.tolerateDamage(err) {
				return
			}
			switch n := failures.Add(1); {
			case n < MaxBackgroundErrors:
				db.opts.Logger.Error("state: a flush or compaction failed and will be retried; check the disk", "error", err)
				time.Sleep(backgroundErrorPause)
			case n == MaxBackgroundErrors:
				db.fail(fmt.Errorf("state: flushes or compactions keep failing: %w", err))
			}
		},
		CompactionEnd:  db.noteCompaction,
		DataCorruption: db.noteDamage,
	}
}

// noSpaceFor is how long the disk counts as full after a failed write. Pebble retries many times in
// that period.
const noSpaceFor = 5 * time.Second

// NoSpace returns ErrNoSpace while Pebble's writes fail on a full disk, and otherwise nil.
func (db *DB) NoSpace() error {
	if at := db.fullAt.Load(); at != 0 && time.Since(time.Unix(0, at)) < noSpaceFor {
		return ErrNoSpace
	}
	return nil
}

func (db *DB) fail(err error) {
	db.breakOnce.Do(func() { close(db.broken) })
	db.opts.Failed(err)
}

// failAndBlock reports a fatal error from inside Pebble, which holds its locks and must not
// continue. It blocks until the process exits.
func (db *DB) failAndBlock(err error) {
	db.stuck.Store(true)
	db.fail(err)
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
