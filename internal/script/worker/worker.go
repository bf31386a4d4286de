// Package worker is the child process of a script.Pool. It runs one job at a time in QuickJS.
//
// An interpreter has no functions for files, the network or the environment. The process also gives
// those up where the system allows it, in case a script breaks out of the interpreter.
package worker

import (
	"bufio"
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

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/harepost/harepost/internal/script"
)

// keptInterpreters is the number of endpoints whose interpreters a child keeps.
const keptInterpreters = 64

// Main serves the jobs on standard input until that ends, and returns the exit status.
func Main(args []string) int {
	size, err := strconv.ParseInt(append(args, "")[0], 10, 64)
	if err != nil {
		return 1
	}
	signal.Ignore(os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) // the server still needs it while it drains
	useZoneRules()                                               // while files can be read
	runtime.GOMAXPROCS(2)                                        // for the script and the watchdog
	debug.SetGCPercent(400)
	debug.SetMemoryLimit(size / 2)
	time.Local = time.UTC
	spareBytes := confine(size-script.OwnBytes, slices.Contains(args, script.LowPriority))

	kept, _ := simplelru.NewLRU(keptInterpreters, func(_ string, in *interpreter) { in.close() }) // fails only for a size below 1
	in, dog := bufio.NewReaderSize(os.Stdin, 64<<10), newWatchdog(os.Stdout)
	// The first job of a process pays for page faults, which no script should be blamed for.
	serve(&script.Task{
		Job:    script.Job{Code: "function handler(w) { return w }", Webhook: []byte(`{"transformationsParams":{}}`), Payload: []byte("{ }")},
		Limits: script.Limits{Time: time.Second, MemoryBytes: 4 << 20},
	}, kept, dog)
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
			reply := serve(&batch[i], kept, dog)
			buf = reply.Append(buf[:0])
			_, err = os.Stdout.Write(buf)
		}
		if err != nil {
			return 1
		}
	}
}

func serve(job *script.Task, kept *simplelru.LRU[string, *interpreter], dog *watchdog) script.Reply {
	in, found := kept.Get(job.Key)
	if !found || in.code != job.Code {
		kept.Remove(job.Key)
		var err error
		if in, err = newInterpreter(job.Code, job.MemoryBytes); err != nil {
			return script.Reply{Status: script.OutOfMemory}
		}
		kept.Add(job.Key, in)
	}
	dog.watch(in.vm.Interrupt, job.Time)
	reply := in.run(&job.Job)
	used, interrupted := dog.release()
	if reply.Used = used; interrupted {
		reply = script.Reply{Status: script.OutOfTime}
	}
	if !job.Reuse || reply.Status > script.Threw {
		kept.Remove(job.Key)
	}
	return reply
}
