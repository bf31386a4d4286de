package server

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// maxLogWait is how long a line waits for the log's reader before that counts as stalled.
const maxLogWait = time.Second

// outliveLogReader keeps the reader of the process's log from ending or blocking the server.
func (c *Cmd) outliveLogReader(sh *terminal.Shell) {
	if sh.Signals == nil || terminal.IsTerminal(sh.Err) {
		return
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // child processes would inherit signal.Ignore
	sh.Err = &logWriter{out: sh.Err, direct: newLogger(sh.Err, "warn", c.LogFormat)}
}

// A logWriter drops the lines that it cannot write, and says how many when it can write again. It has no
// queue, so a line is out when Write returns, and a crash loses none.
type logWriter struct {
	out    io.Writer
	direct *slog.Logger // writes to out

	mu      sync.Mutex // held during Write
	stalled chan error // receives the result of a write that has outlasted maxLogWait; or nil
	dropped int
}

// Write returns within maxLogWait, and never fails.
func (w *logWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stalled != nil && len(w.stalled) == 0 {
		w.dropped++
		return len(line), nil
	}
	written, dropped, own := make(chan error, 1), w.dropped, bytes.Clone(line)
	w.stalled, w.dropped = nil, 0
	go func() {
		if dropped > 0 {
			w.direct.Warn("log lines were dropped, because the log's reader did not take them", "lines", dropped)
		}
		_, err := w.out.Write(own)
		written <- err
	}()
	select {
	case err := <-written:
		if err != nil {
			w.dropped = dropped + 1
		}
	case <-time.After(maxLogWait):
		w.stalled = written
	}
	return len(line), nil
}
