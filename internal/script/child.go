package script

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/timezone"
)

// A child is a worker process. Only the call that has taken it from its class uses it.
type child struct {
	process *os.Process
	in      io.Writer // closed by the process's exit
	pipe    *os.File
	out     *bufio.Reader // of pipe
	exited  chan struct{}
	bytes   int64         // its size
	margin  time.Duration // see hardDeadline
	buf     []byte
	idle    *time.Timer // guarded by class.mu

	hasReported bool        // its barriers
	dismissed   atomic.Bool // its end is expected
}

// hardDeadline is added to a job's time for the moment at which the server kills a child. A child
// stops itself at the limit of its processor time, so this only ends one that is stuck or starved.
const hardDeadline = 20 * time.Second

// maxKeptBufferBytes bounds the buffer that a child keeps between jobs.
const maxKeptBufferBytes = 256 << 10

var (
	errDeadline = errors.New("script: the child did not respond")
	errCrashed  = errors.New("script: the child has exited")
	errNotRun   = errors.New("script: the child has exited during an earlier job")
)

// startChild starts a child of that size, which it takes from the budget until the child exits.
func (p *Pool) startChild(bytes int64, lowPriority bool) (*child, error) {
	cmd := exec.Command(p.opts.Program, WorkerCommand, strconv.FormatInt(bytes, 10))
	if lowPriority {
		cmd.Args = append(cmd.Args, LowPriority)
	}
	cmd.Args[0], cmd.Env = "harepost", timezone.Current().Environ() // without the server's secrets, and its GOMEMLIMIT
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, childOut, err := os.Pipe() // Wait would close a StdoutPipe before its last reply is read
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	defer childOut.Close()
	cmd.Stdout = childOut
	release := p.opts.Memory.Reserve(bytes)
	if err := cmd.Start(); err != nil {
		release()
		return nil, errors.Join(fmt.Errorf("start a process for scripts: %w", err), out.Close())
	}
	c := &child{process: cmd.Process, in: in, pipe: out, out: bufio.NewReaderSize(out, 16<<10), exited: make(chan struct{}), bytes: bytes, margin: p.margin}
	go func() {
		defer close(c.exited)
		err := cmd.Wait() // a job notices the closed pipe
		release()
		if !c.dismissed.Load() && cmd.ProcessState.ExitCode() != ExitAnnounced {
			p.noteLoss(cmd.Process.Pid, err)
		}
	}()
	return c, nil
}

func (c *child) hasExited() bool {
	select {
	case <-c.exited:
		return true
	default:
		return false
	}
}

// run runs calls in order, and passes each to done with its reply or its error. It reports false if
// the child must be stopped.
func (c *child) run(calls []*call, done func(*call)) (usable bool) {
	allowed := c.margin
	for _, one := range calls {
		allowed += one.limits.Time
	}
	var isLate atomic.Bool
	defer time.AfterFunc(allowed, func() { isLate.Store(true); _ = c.process.Kill() }).Stop()
	c.buf = appendJobs(c.buf[:0], calls)
	_, err := c.in.Write(c.buf)
	if cap(c.buf) > maxKeptBufferBytes {
		c.buf = nil
	}
	usable = true
	for _, one := range calls {
		if usable && err == nil {
			one.reply, err = readReply(c.out)
		}
		switch {
		case !usable, err == nil && one.reply.Status == Full:
			one.err = errNotRun
		case err == nil:
			one.err = nil
		case isLate.Load():
			one.err = errDeadline
		default:
			one.err = errCrashed
		}
		if err == nil && one.reply.Status >= Full {
			c.dismissed.Store(true)
		}
		usable = one.err == nil && one.reply.Status != Killed
		done(one)
	}
	return usable
}

// dismiss stops a child that still works.
func (c *child) dismiss() {
	c.dismissed.Store(true)
	c.stop()
}

// stop kills the process, and waits for its exit.
func (c *child) stop() {
	_ = c.process.Kill() // fails if it has exited
	<-c.exited
	_ = c.pipe.Close()
}
