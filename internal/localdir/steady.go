package localdir

import (
	"io"
	"os"
)

// syncBytes is how much a steady writer leaves unsynced. One sync of 160 MiB delayed the log's syncs on the same
// disk by 370 ms, and these steps by under 30.
const syncBytes = 4 << 20

// WriteSteadily returns a writer that syncs a large file in steps. The caller must still sync its end.
func WriteSteadily(f *os.File) io.Writer { return &steadyWriter{file: f} }

type steadyWriter struct {
	file interface {
		io.Writer
		Sync() error
	}
	unsynced int
}

func (w *steadyWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	if w.unsynced += n; err == nil && w.unsynced >= syncBytes {
		w.unsynced, err = 0, w.file.Sync()
	}
	return n, err
}
