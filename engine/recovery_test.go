package engine

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/wal"
)

// openError returns the error with which Open refuses a directory.
func openError(t *testing.T, dir string, fs vfs.FS) error {
	t.Helper()
	e, err := Open(dir, testOptions(t, fs))
	if err == nil {
		closeEngine(t, e)
		t.Fatal("the engine was opened")
	}
	return err
}

// New entries would get indexes that the state takes for applied, and would be lost.
func TestOpenRefusesLogThatEndsBeforeTheState(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	e := openEngine(t, testOptions(t, fs))
	newAccount(t, e)
	closeEngine(t, e)
	must.NoError(t, fs.RemoveAll("data/"+walDir))
	if err := openError(t, "data", fs); !errors.Is(err, wal.ErrBehind) {
		t.Errorf("got %v, want ErrBehind", err)
	}
}

func TestOpenRefusesLogThatBeginsAfterTheState(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	e := openEngine(t, testOptions(t, fs))
	newAccount(t, e)
	newAccount(t, e)
	_, err := e.log.CopyTo("other/"+walDir, 2)
	must.NoError(t, err)
	if err := openError(t, "other", fs); !strings.Contains(err.Error(), "the log begins at 2, the state needs it from 1") {
		t.Errorf("got %v, want the missing entries", err)
	}
}

// sendInMemory makes a send whose first attempt lasts until the test ends. Until then the delivery is
// only in memory and in the log.
func sendInMemory(t *testing.T, e *Engine, a AccountID) DeliveryID {
	t.Helper()
	target := receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		select {
		case <-t.Context().Done():
		case <-r.Context().Done():
		}
	})
	r, err := e.Send(t.Context(), a, sendTo(target, "in memory"))
	must.NoError(t, err)
	return r.ID
}

// flushNewSegments makes the log two segments longer, flushes the state and returns its durable indexes.
func flushNewSegments(t *testing.T, e *Engine, a AccountID) (applied, low uint64) {
	t.Helper()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	noise := make([]byte, e.opts.LogSegmentBytes/4)
	rand.NewChaCha8([32]byte{}).Read(noise) // does not compress
	for range 8 {
		r, err := e.Send(t.Context(), a, sendTo(target, string(noise)))
		must.NoError(t, err)
		await(t, e, a, r.ID)
	}
	must.NoError(t, e.state().Flush())
	applied, low, err := e.state().Durable()
	must.NoError(t, err)
	return applied, low
}

func backupDisk(t *testing.T, e *Engine) vfs.FS {
	t.Helper()
	b, err := e.Backup(t.Context())
	must.NoError(t, err)
	var out bytes.Buffer
	must.NoError(t, errors.Join(b.Write(t.Context(), &out), b.Close()))
	restored := vfs.NewMem()
	unpack(t, restored, "data", &out)
	return restored
}

// The flushed state has applied the delivery's entry, but holds nothing of it.
func TestLogAndBackupKeepInMemoryDeliveryAfterFlush(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	id := sendInMemory(t, e, a)
	applied, low := flushNewSegments(t, e, a)
	if low > applied {
		t.Fatalf("the state has applied %d and needs the log from %d: no delivery is in memory", applied, low)
	}
	checkKept := func(after string) {
		t.Helper()
		if first := e.log.FirstIndex(); first > low {
			t.Fatalf("after %s, the log begins at %d, but the state needs it from %d", after, first, low)
		}
	}
	e.release(applied, low) // the state's own call may still be to come
	checkKept("a flush")
	e.feed.Keep(applied + 1)
	must.NoError(t, e.core.Read(e.releaseAgain))
	checkKept("the release for a continuous backup")

	restored := openEngine(t, testOptions(t, backupDisk(t, e)))
	checkReadable(t, restored, a, map[string]DeliveryID{"in memory": id}, 0)
}

// A flush between the copies of the state and of the log must not free entries that the first needs.
func TestBackupIsCompleteDespiteFlushBetweenItsCopies(t *testing.T) {
	t.Parallel()
	var beforeLogCopy func()
	var once sync.Once
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Path == "data/"+backupDir+"/"+walDir {
			once.Do(beforeLogCopy)
		}
		return nil
	}))
	e := openEngine(t, testOptions(t, fs))
	a := newAccount(t, e)
	r, err := e.Send(t.Context(), a, sendTo(receiver(t, func(http.ResponseWriter, *http.Request) {}), "before"))
	must.NoError(t, err)
	await(t, e, a, r.ID)
	flushed := false
	beforeLogCopy = func() {
		e.release(flushNewSegments(t, e, a))
		flushed = true
	}
	holdsAll(t, backupDisk(t, e), a, []DeliveryID{r.ID})
	if !flushed {
		t.Error("the state was not flushed during the backup")
	}
}
