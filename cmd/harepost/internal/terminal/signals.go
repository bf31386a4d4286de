package terminal

import (
	"context"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"
)

// duplicateSignalWindow is the period after the first signal in which further signals are ignored:
// timeout(1) and some supervisors signal the process and then its group.
const duplicateSignalWindow = 100 * time.Millisecond

// A SignalHandler turns the process's signals into requests to stop or to reload.
type SignalHandler struct {
	signals   chan os.Signal
	reloading atomic.Bool // SIGHUP does not stop the command
}

// HandleSignals calls stop at the first SIGINT, SIGTERM or SIGHUP. The second ends the
// process immediately, with the status a shell would report. The goroutine lives as long
// as the process.
func HandleSignals(stop context.CancelFunc) *SignalHandler {
	h := &SignalHandler{signals: make(chan os.Signal, 16)}
	signal.Notify(h.signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // nohup(1) ignores it
		signal.Notify(h.signals, syscall.SIGHUP)
	}
	go func() {
		var first time.Time
		for s := range h.signals {
			switch {
			case s == syscall.SIGHUP && h.reloading.Load():
			case first.IsZero():
				first = time.Now()
				stop()
			case time.Since(first) >= duplicateSignalWindow:
				os.Exit(128 + int(s.(syscall.Signal)))
			}
		}
	}()
	return h
}

// ReloadRequests makes SIGHUP a request to reload, and returns the channel of those.
// On a terminal SIGHUP means that the terminal was closed: it still stops the command,
// and the channel is nil.
func (sh *Shell) ReloadRequests() <-chan os.Signal {
	onTerminal := IsTerminal(sh.In) || IsTerminal(sh.Out) || IsTerminal(sh.Err)
	if sh.Signals == nil || onTerminal && !signal.Ignored(syscall.SIGHUP) {
		return nil
	}
	requests := make(chan os.Signal, 1) // one reload serves all requests before it
	signal.Notify(requests, syscall.SIGHUP)
	sh.Signals.reloading.Store(true)
	return requests
}
