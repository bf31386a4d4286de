package pebbledb

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// These tests stop the buffer between two steps, and check what other goroutines see there. They run
// under synctest, so bufferDelay does not pass by itself. Keys that begin with I are buffered.

// waitUntilBlocked is like synctest.Wait, but a goroutine may also be waiting for a mutex.
func waitUntilBlocked() {
	stacks := make([]byte, 1<<20)
	for {
		runtime.Gosched()
		running := 0
		for line := range bytes.Lines(stacks[:runtime.Stack(stacks, true)]) {
			isBlocked := bytes.Contains(line, []byte("(durable)")) || bytes.Contains(line, []byte("[sync.Mutex.Lock"))
			if bytes.Contains(line, []byte("synctest bubble")) && !isBlocked {
				running++
			}
		}
		if running <= 1 { // the caller
			return
		}
	}
}

// runUntilBlocked starts fn in a goroutine, and reports whether fn has returned without waiting.
func runUntilBlocked(t *testing.T, fn func() error) bool {
	var returned atomic.Bool
	go func() {
		if err := fn(); err != nil {
			t.Error(err)
		}
		returned.Store(true)
	}()
	waitUntilBlocked()
	return returned.Load()
}

// pauseCommits makes commits wait. resume returns when the goroutines that waited have finished.
func pauseCommits(t *testing.T, db *DB) (resume func()) {
	// A goroutine leaves its bubble while it helps to collect garbage, and waitUntilBlocked would miss it.
	gcPercent := debug.SetGCPercent(-1)
	t.Cleanup(func() { debug.SetGCPercent(gcPercent) })

	db.committing.Lock()
	resume = sync.OnceFunc(func() {
		db.committing.Unlock()
		synctest.Wait()
	})
	t.Cleanup(resume)
	return resume
}

// startDrain leaves a drain waiting for its turn, or for its commit. Commits must be paused.
func startDrain(t *testing.T, db *DB) {
	t.Helper()
	drain := func() error {
		db.drain()
		return nil
	}
	if runUntilBlocked(t, drain) {
		t.Fatal("a drain has returned while commits are paused")
	}
}

// hasKeys reports whether a new iterator has a key, and closes it.
func hasKeys(it *pebble.Iterator, err error) (bool, error) {
	if err != nil {
		return false, err
	}
	return it.First(), it.Close()
}

func hasDurableKeys(db *DB) (bool, error) {
	return hasKeys(db.NewIter(&pebble.IterOptions{OnlyReadGuaranteedDurable: true}))
}

func TestReadsSeeABatchAtEveryStepOfADrain(t *testing.T) {
	reads := map[string]func(*DB) (found bool, err error){
		"Get":          func(db *DB) (bool, error) { return db.Has([]byte("I1")) },
		"NewIter":      func(db *DB) (bool, error) { return hasKeys(db.NewIter(nil)) },
		"NewSpaceIter": func(db *DB) (bool, error) { return hasKeys(db.NewSpaceIter([]byte("I"), []byte("J"))) },
		"NewSnapshot": func(db *DB) (bool, error) {
			snapshot := db.NewSnapshot()
			defer snapshot.Close()
			return hasKeys(snapshot.NewIter(nil))
		},
		"Flush": func(db *DB) (bool, error) {
			if err := db.Flush(); err != nil {
				return false, err
			}
			return hasDurableKeys(db)
		},
		"Compact": func(db *DB) (bool, error) {
			if err := db.Compact(db.closing, []byte("I"), []byte("J")); err != nil {
				return false, err
			}
			return hasDurableKeys(db)
		},
	}
	for name, read := range reads {
		for drains, step := range []string{"before a drain", "during a drain", "behind a second drain"} {
			t.Run(name+" "+step, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					db := openSmall(t, Options{FS: vfs.NewMem()})
					must(t, set(db, "I1", nil))
					resume := pauseCommits(t, db)
					for range drains {
						startDrain(t, db)
					}
					var found bool
					runUntilBlocked(t, func() (err error) {
						found, err = read(db)
						return err
					})
					resume()
					if !found {
						t.Error("the written key is missing")
					}
				})
			})
		}
	}
}

func TestBatchesWrittenDuringADrainFollowIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSmall(t, Options{FS: vfs.NewMem()})
		resume := pauseCommits(t, db)
		for _, key := range []string{"I1", "I2", "I3"} {
			write := func() error { return errors.Join(set(db, key, nil), set(db, "I last", []byte(key))) }
			if !runUntilBlocked(t, write) {
				t.Fatalf("the write of %s waits for a commit", key)
			}
			startDrain(t, db)
		}
		resume()
		want := map[string]string{"I1": "", "I2": "", "I3": "", "I last": "I3"}
		if got := contents(t, db.pebble); !maps.Equal(got, want) {
			t.Errorf("Pebble has %q, want %q", got, want)
		}
	})
}

func TestBatchWrittenDuringADrainIsCommittedAfterTheDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSmall(t, Options{FS: vfs.NewMem()})
		must(t, set(db, "I1", nil))
		resume := pauseCommits(t, db)
		time.Sleep(bufferDelay)
		waitUntilBlocked()
		runUntilBlocked(t, func() error { return set(db, "I2", nil) })
		resume()
		for want := 1; want <= 2; want++ {
			if got := len(contents(t, db.pebble)); got != want {
				t.Fatalf("Pebble has %d keys after %d delays", got, want)
			}
			synctest.Sleep(bufferDelay)
		}
	})
}

func TestUnbufferedBatchFollowsBufferedBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSmall(t, Options{FS: vfs.NewMem()})
		must(t, set(db, "I1", nil))
		must(t, db.Update(func(b *pebble.Batch) error { return b.DeleteRange([]byte("I"), []byte("J"), nil) }))
		if got := contents(t, db); len(got) > 0 {
			t.Errorf("%q has survived a later deletion", got)
		}
	})
}

// Without this limit, a set could outgrow the offsets of its writes.
func TestWritesWaitWhileBothSetsAreFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSmall(t, Options{FS: vfs.NewMem()})
		pauseCommits(t, db)
		writeFiveSets := func() (err error) {
			const valueBytes = 500
			for i := range 5 * db.bufferBytes() / valueBytes {
				err = errors.Join(err, set(db, fmt.Sprint("I", i), make([]byte, valueBytes)))
			}
			return err
		}
		if runUntilBlocked(t, writeFiveSets) {
			t.Error("the buffer has accepted five times its size without a commit")
		}
	})
}

// See DB.commit for what a read would otherwise find.
func TestFlushDoesNotStartDuringACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSmall(t, Options{FS: vfs.NewMem()})
		must(t, set(db, "a", nil))
		pauseCommits(t, db)
		runUntilBlocked(t, db.Flush)
		if flushed, err := hasDurableKeys(db); flushed || err != nil {
			t.Errorf("flushed during a commit: %t, %v", flushed, err)
		}
		if runUntilBlocked(t, func() error { return set(db, "b", nil) }) {
			t.Error("an unbuffered batch was committed without the lock that excludes a flush")
		}
	})
}

// A memtable counts as flushed only when a flush that began after its last write has ended.
func TestBufferIsBypassedWhileTwoMemtablesAwaitAFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := hangingFS{vfs.NewMem(), make(chan struct{})}
		defer close(fs.resume)
		db := openSmall(t, Options{FS: fs})
		write := func(when string, wantBuffered bool) {
			t.Helper()
			synctest.Wait()
			must(t, set(db, "I1", nil))
			if got := db.buffer.nonEmpty.Load() > 0; got != wantBuffered {
				t.Fatalf("%s: buffered is %t, want %t", when, got, wantBuffered)
			}
		}
		for waiting := range 3 {
			write(fmt.Sprint(waiting, " memtables await a flush"), waiting < 2)
			_, err := db.startFlush()
			must(t, err)
		}
		fs.resume <- struct{}{}
		write("the first memtable is flushed", false)
		fs.resume <- struct{}{}
		write("all memtables are flushed", true)
	})
}
