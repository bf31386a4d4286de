package worker

import (
	"io"
	"os"
	"sync"
	"time"

	"github.com/harepost/harepost/internal/script"
)

// grace is the processor time in which an interrupted script must return.
const grace = 5 * time.Millisecond

// A watchdog ends a job that has used its processor time. Elapsed time would blame a script for the
// server's load.
type watchdog struct {
	out   io.Writer
	timer *time.Timer

	mu              sync.Mutex
	interrupt       func()        // nil between jobs
	began, deadline time.Duration // of processTime
	interrupted     bool
}

func newWatchdog(out io.Writer) *watchdog {
	w := &watchdog{out: out}
	w.timer = time.AfterFunc(time.Hour, w.check)
	return w
}

// watch begins a job.
func (w *watchdog) watch(interrupt func(), limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.began = processTime()
	w.interrupt, w.deadline, w.interrupted = interrupt, w.began+limit, false
	w.timer.Reset(limit)
}

// release ends the job, and returns its processor time.
func (w *watchdog) release() (used time.Duration, interrupted bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.interrupt = nil
	return processTime() - w.began, w.interrupted
}

// check interrupts a script at its deadline. If a built-in function ignores that, it ends the process.
func (w *watchdog) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch left := w.deadline - processTime(); {
	case w.interrupt == nil:
	case left > 0:
		w.timer.Reset(max(left, time.Millisecond))
	case !w.interrupted:
		w.interrupt()
		w.interrupted, w.deadline = true, processTime()+grace
		w.timer.Reset(grace)
	default:
		_, _ = w.out.Write((&script.Reply{Status: script.Killed}).Append(nil))
		os.Exit(script.ExitAnnounced)
	}
}
