package localdir

import (
	"errors"
	"syscall"
	"testing"
)

// A cachedFile counts the bytes that are not synced.
type cachedFile struct {
	dirty, mostDirty, syncs int
	err                     error
}

func (f *cachedFile) Write(p []byte) (int, error) {
	f.dirty += len(p)
	f.mostDirty = max(f.mostDirty, f.dirty)
	return len(p), nil
}

func (f *cachedFile) Sync() error {
	f.dirty, f.syncs = 0, f.syncs+1
	return f.err
}

// Linux reports a failed write to only one sync, so the caller's last would not see it.
func TestSteadyWriterSyncsInStepsAndReportsTheirErrors(t *testing.T) {
	f := new(cachedFile)
	w, part := steadyWriter{file: f}, make([]byte, syncBytes/4)
	for range 43 {
		if _, err := w.Write(part); err != nil {
			t.Fatal(err)
		}
	}
	if f.mostDirty != syncBytes || f.syncs != 10 {
		t.Errorf("%d syncs, with up to %d bytes", f.syncs, f.mostDirty)
	}
	f.err = syscall.EIO
	if _, err := w.Write(part); !errors.Is(err, syscall.EIO) {
		t.Errorf("the write before a failed sync returned %v", err)
	}
}
