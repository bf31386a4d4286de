// Package worker is the child process of a script.Pool. It runs one job at a time in QuickJS.
//
// Scripts share an interpreter, because creating an interpreter takes 2 ms, and separate interpreters
// for 2,000 endpoints would need 600 MiB. After each job, the interpreter's memory is restored byte for
// byte, so no job can affect the next; see the type heap. Freezing the prototypes instead would break
// scripts that extend them. State that is kept in Go is not restored with that memory, and must be
// reset explicitly.
//
// An interpreter has no functions for files, the network or the environment. Where the operating system
// allows it, the process also gives up its own access to these resources, in case a script breaks out
// of the interpreter.
package worker

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/internal/script/worker/globals"
)

// Main serves the jobs on standard input until that ends, and returns the exit status.
func Main(args []string) int {
	size, err := strconv.ParseInt(append(args, "")[0], 10, 64)
	if err != nil {
		return 1
	}
	signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) // the server still needs it while it drains
	useZoneRules()                                               // while files can be read
	runtime.GOMAXPROCS(2)                                        // for the script and the watchdog
	debug.SetMemoryLimit(size / 2)
	time.Local = time.UTC
	spareBytes, missing := confine(size-script.OwnBytes, slices.Contains(args, script.LowPriority))

	in, w := bufio.NewReaderSize(os.Stdin, 64<<10), newWorker(os.Stdout)
	// The first job of a process pays for page faults, which no script should be blamed for.
	w.serve(&script.Task{
		Job:    script.Job{Code: "function handler(w) { return w }", Webhook: []byte(`{"transformationsParams":{}}`), Payload: []byte("{ }")},
		Limits: script.Limits{Time: time.Second, MemoryBytes: 4 << 20},
	})
	var buf []byte
	for isUsed := false; ; {
		batch, err := script.ReadBatch(in)
		if errors.Is(err, io.EOF) {
			return 0
		}
		for i := 0; i < len(batch) && err == nil; i++ {
			// Freed memory stays mapped, so only a new process is sure to give the job its limit.
			if isUsed && spareBytes() < batch[i].ProcessBytes() {
				_, _ = os.Stdout.Write((&script.Reply{Status: script.Full}).Append(nil))
				return script.ExitAnnounced
			}
			isUsed = true
			reply := w.serve(&batch[i])
			reply.Unconfined = missing
			buf = reply.Append(buf[:0])
			_, err = os.Stdout.Write(buf)
		}
		if err != nil {
			return 1
		}
	}
}

// A worker is what a child keeps between jobs.
type worker struct {
	interpreters map[globals.Set]*interpreter
	programs     programs
	dog          *watchdog
}

func newWorker(out io.Writer) *worker {
	return &worker{interpreters: make(map[globals.Set]*interpreter), dog: newWatchdog(out)}
}

func (w *worker) serve(job *script.Task) script.Reply {
	key := sha256.Sum256([]byte(job.Code))
	p, found := w.programs.get(key)
	if !found {
		p.extras = globals.For(job.Code)
	}
	in := w.interpreters[p.extras]
	if in == nil {
		var err error
		if in, err = newInterpreter(p.extras); err != nil {
			return script.Reply{Status: script.OutOfMemory}
		}
		w.interpreters[p.extras] = in
	}
	defer in.heap.restore()
	w.dog.watch(in.vm.Interrupt, job.Time)
	reply := in.run(job, &p)
	used, interrupted := w.dog.release()
	reply.Used = used
	switch {
	case interrupted:
		reply = script.Reply{Status: script.OutOfTime}
	case in.heap.refused: // also if the script has caught the error, and so has skipped a part of its work
		reply = script.Reply{Status: script.OutOfMemory}
	case !found && job.Reuse && p.bytecode != nil:
		w.programs.add(key, p)
	}
	return reply
}
