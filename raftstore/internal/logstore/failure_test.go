package logstore

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/harepost/harepost/raftstore/internal/rafttest"
	"github.com/harepost/harepost/wal"
)

var errDisk = errors.New("the disk is broken")

// A failureScript runs a fixed workload on a failing disk and tracks the acknowledged writes.
type failureScript struct {
	s     *Store
	acked uint64 // last entry that StoreLogs acknowledged
	term  uint64 // last term that SetUint64 acknowledged
	tried uint64
	maybe uint64 // term that was being set
	cut   uint64 // first entry of the suffix being deleted, 0: none
}

func (f *failureScript) play() error {
	for round := uint64(1); round <= 6; round++ {
		f.maybe = round
		if err := f.s.SetUint64([]byte("CurrentTerm"), round); err != nil {
			return err
		}
		f.term = round
		logs := entriesOf(round, f.acked+1, f.acked+6, 900)
		f.tried = f.acked + 6
		if err := f.s.StoreLogs(logs); err != nil {
			return err
		}
		f.acked += 6
		if round == 3 {
			f.cut = f.acked - 2
			if err := f.s.DeleteRange(f.cut, f.acked); err != nil {
				return err
			}
			f.acked, f.tried, f.cut = f.cut-1, f.cut-1, 0
		}
		if round == 4 {
			f.s.Hold(10)
			if err := f.s.DeleteRange(1, f.acked-1); err != nil {
				return err
			}
		}
	}
	return nil
}

// Whichever disk operation fails, Failed is called once, and current and later calls block until
// Close and then fail. Acknowledged writes survive a restart.
func TestFailureAtEveryOperation(t *testing.T) {
	ops := 0
	for n := 1; ; n++ {
		stopped := false
		synctest.Test(t, func(t *testing.T) { stopped = failAt(t, n) })
		if !stopped {
			break
		}
		ops++
	}
	t.Logf("%d operations", ops)
	if ops < 40 {
		t.Errorf("only %d operations failed: the test no longer tests much", ops)
	}
}

// failAt fails the nth disk operation after OpenStore. It returns false if there were fewer.
func failAt(t *testing.T, n int) bool {
	mem := vfs.NewCrashableMem()
	var mu sync.Mutex
	count := -1 << 30
	arm := func(at int) {
		mu.Lock()
		defer mu.Unlock()
		count = at
	}
	fs := rafttest.OnChange(mem, func(errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if count++; count == n {
			return errDisk
		}
		return nil
	})
	failed := newFailures()
	o := smallOptions(fs)
	o.Failed = failed.failed
	s, err := OpenStore(storeDir, o)
	rafttest.NoError(t, err)
	arm(0)
	s.Start()
	f := &failureScript{s: s}
	result := make(chan error, 1)
	go func() { result <- f.play() }()
	synctest.Wait()
	select {
	case err := <-result: // the script finished, but a background operation may still fail
		rafttest.NoError(t, err)
	default:
		if failed.calls() != 1 {
			t.Fatalf("operation %d: a call hangs, Failed was called %d times", n, failed.calls())
		}
	}
	if failed.calls() == 0 {
		err := s.Close()
		if failed.calls() == 0 {
			rafttest.NoError(t, err)
			return false
		}
		if err := f.verify(mem); err != nil { // the operation failed during Close
			t.Fatalf("operation %d: %v", n, err)
		}
		return true
	}
	late := make(chan error, 4)
	go func() { late <- s.StoreLogs(entriesOf(9, f.acked+1, f.acked+1, 9)) }()
	go func() { late <- s.SetUint64([]byte("CurrentTerm"), 99) }()
	go func() { late <- s.DeleteRange(f.acked, f.acked) }()
	synctest.Wait()
	if len(late) > 0 {
		t.Fatalf("operation %d: a call after the failure returned: %v", n, <-late)
	}
	if err := s.Close(); !errors.Is(err, errDisk) {
		t.Fatalf("operation %d: Close gave %v", n, err)
	}
	for range 3 {
		if err := <-late; err == nil {
			t.Fatalf("operation %d: a call after the failure was acknowledged", n)
		}
	}
	if failed.calls() != 1 {
		t.Fatalf("operation %d: Failed was called %d times", n, failed.calls())
	}
	arm(-1 << 30)
	if err := f.verify(mem); err != nil {
		t.Fatalf("operation %d: %v", n, err)
	}
	return true
}

// verify reopens the store and checks all acknowledged writes.
func (f *failureScript) verify(fs vfs.FS) error {
	s, err := OpenStore(storeDir, smallOptions(fs))
	if err != nil {
		return err
	}
	last, _ := s.LastIndex()
	minLast := f.acked
	if f.cut > 0 {
		minLast = f.cut - 1 // the deletion may have completed
	}
	if last < minLast || last > f.tried {
		return fmt.Errorf("the log ends with %d; acknowledged %d, tried %d", last, f.acked, f.tried)
	}
	for i := f.firstNeeded(); i <= last; i++ {
		if err := s.GetLog(i, &raft.Log{}); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
	}
	term, err := s.GetUint64([]byte("CurrentTerm"))
	if err == ErrKeyNotFound {
		term, err = 0, nil
	}
	if err != nil || term != f.term && term != f.maybe {
		return fmt.Errorf("the term is %d (%w), set were %d and maybe %d", term, err, f.term, f.maybe)
	}
	return s.Close()
}

func (f *failureScript) firstNeeded() uint64 {
	if f.term >= 4 {
		return 10
	}
	return 1
}

// An oversized or out-of-order entry fails the store, because raft must not continue after an
// error.
func TestInvalidEntryFailsStore(t *testing.T) {
	for name, logs := range map[string][]*raft.Log{
		"too large":    {entryOf(1, 4, wal.MinSegmentBytes)},
		"a gap":        {entryOf(1, 5, 10)},
		"an old index": {entryOf(1, 3, 10)},
		"a gap in it":  {entryOf(1, 4, 10), entryOf(1, 6, 10)},
		"index 0":      {{Term: 1}},
	} {
		synctest.Test(t, func(t *testing.T) {
			failed := newFailures()
			o := smallOptions(vfs.NewMem())
			o.Failed = failed.failed
			s := mustOpenStore(t, o)
			rafttest.NoError(t, s.StoreLogs(entriesOf(1, 1, 3, 10)))
			result := make(chan error, 1)
			go func() { result <- s.StoreLogs(logs) }()
			synctest.Wait()
			if failed.calls() != 1 || len(result) > 0 {
				t.Errorf("%s: Failed was called %d times, StoreLogs returned: %v", name, failed.calls(), len(result) > 0)
			}
			if err := s.Close(); err == nil {
				t.Errorf("%s: Close gave no error", name)
			}
			if err := <-result; err == nil {
				t.Errorf("%s: was acknowledged", name)
			}
			if first, last := bounds(t, s); first != 1 || last != 3 {
				t.Errorf("%s: the log has %d to %d", name, first, last)
			}
		})
	}
}

// A batch larger than the log's queue is written as space becomes free.
func TestStoreLogsAcceptsBatchLargerThanQueue(t *testing.T) {
	o := smallOptions(vfs.NewMem())
	o.WAL.QueueBytes = 20 << 10
	o.WAL.MaxEntryBytes = 8 << 10
	s := mustOpenStore(t, o)
	defer mustCloseStore(t, s)
	rafttest.NoError(t, s.StoreLogs(entriesOf(1, 1, 100, 2000)))
	if first, last := bounds(t, s); first != 1 || last != 100 {
		t.Errorf("the log has %d to %d", first, last)
	}
}

// A read error fails the store, because raft must not conclude that the entry was deleted.
func TestReadErrorFailsStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		var broken atomic.Bool
		fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if broken.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsRead {
				return errDisk
			}
			return nil
		}))
		failed := newFailures()
		o := smallOptions(fs)
		o.CacheBytes, o.Failed = 1, failed.failed
		s := mustOpenStore(t, o)
		rafttest.NoError(t, s.StoreLogs(entriesOf(1, 1, 3, 10)))
		broken.Store(true)
		result := make(chan error, 1)
		go func() { result <- s.GetLog(2, &raft.Log{}) }()
		synctest.Wait()
		if failed.calls() != 1 || len(result) > 0 {
			t.Errorf("Failed was called %d times, GetLog returned: %v", failed.calls(), len(result) > 0)
		}
		if err := s.Close(); !errors.Is(err, errDisk) {
			t.Errorf("Close gave %v", err)
		}
		if err := <-result; !errors.Is(err, errDisk) {
			t.Errorf("GetLog gave %v", err)
		}
	})
}

// Calls after Close return ErrClosed, and Failed is not called.
func TestCloseIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustOpenStore(t, smallOptions(vfs.NewMem()))
		rafttest.NoError(t, s.StoreLogs(entriesOf(1, 1, 3, 10)))
		rafttest.NoError(t, s.Close())
		rafttest.NoError(t, s.Close())
		for name, err := range map[string]error{
			"StoreLogs":   s.StoreLogs(entriesOf(1, 4, 4, 10)),
			"DeleteRange": s.DeleteRange(3, 3),
			"Set":         s.Set([]byte("k"), nil),
		} {
			if !errors.Is(err, ErrClosed) {
				t.Errorf("%s gave %v", name, err)
			}
		}
	})
}
