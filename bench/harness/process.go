package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/harepost/harepost/bench/internal/schedpolicy"
)

// A Command describes a process that is to be started.
type Command struct {
	Name string   // in errors; default: the program's file name
	Args []string // the program and its arguments
	Env  []string // added to [Environment]

	// Stdin is the process's standard input. Default: empty.
	Stdin io.Reader
	// Log receives standard error as it is written, besides [Process.Stderr].
	Log io.Writer
	// Launch starts the command instead of its Start method, for instance in another
	// network namespace.
	Launch func(*exec.Cmd) error
	// Group gives the process a process group of its own, which Ctrl-C at the
	// terminal does not reach.
	Group bool
}

// Environment returns this process's environment without HAREPOST_, OTEL_ and AWS_ variables, so that
// a developer's own settings change no server under test. Neither do the other files on its disk.
func Environment() []string {
	inherited := slices.DeleteFunc(os.Environ(), func(e string) bool {
		return strings.HasPrefix(e, "HAREPOST_") || strings.HasPrefix(e, "OTEL_") || strings.HasPrefix(e, "AWS_")
	})
	return append(inherited, "HAREPOST_TEST_EMPTY_DISK=true") // importing osfile would make Pebble a dependency
}

// A Process is one run of a program. All methods may be called concurrently.
type Process struct {
	Name   string
	Stdout Output
	Stderr Output

	cmd     *exec.Cmd
	serving chan string   // the URL of the server's API, once
	done    chan struct{} // closed when the process has ended
}

// Start starts a process with the normal scheduling policy. The caller must end it with
// Stop or Kill. On Linux it also dies with this process, unless Launch is set.
func Start(c Command) (*Process, error) {
	if len(c.Args) == 0 {
		return nil, errors.New("harness: start a process: no program given")
	}
	if c.Name == "" {
		c.Name = filepath.Base(c.Args[0])
	}
	p := &Process{Name: c.Name, cmd: exec.Command(c.Args[0], c.Args[1:]...), serving: make(chan string, 1), done: make(chan struct{})}
	p.Stderr.forward = c.Log
	p.Stderr.onLine = func(line []byte) {
		if url := servingURL(line); url != "" {
			select {
			case p.serving <- url:
			default: // reported before
			}
		}
	}
	p.cmd.Env = append(Environment(), c.Env...)
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = c.Stdin, &p.Stdout, &p.Stderr
	launch := c.Launch
	if launch == nil {
		p.cmd.SysProcAttr = ProcessAttributes(c.Group)
		launch = schedpolicy.StartNormal
	}
	if err := launch(p.cmd); err != nil {
		return nil, fmt.Errorf("harness: start %s: %w", c.Name, err)
	}
	go func() {
		_ = p.cmd.Wait() // the exit status is read from ProcessState
		close(p.done)
	}()
	return p, nil
}

// PID returns the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Args returns the program and its arguments.
func (p *Process) Args() []string { return p.cmd.Args }

// Done returns a channel that is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Running reports whether the process has not exited.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// State describes how the process ended, as in "exit status 3".
func (p *Process) State() string {
	if p.Running() {
		return "running"
	}
	return p.cmd.ProcessState.String()
}

// ExitCode returns the exit status, or -1 if a signal killed the process.
func (p *Process) ExitCode() int { return p.cmd.ProcessState.ExitCode() }

// Serving waits until a server logs that it serves, and returns the URL of its API.
func (p *Process) Serving(ctx context.Context) (url string, err error) {
	select {
	case url := <-p.serving:
		p.serving <- url // for the next caller
		return url, nil
	case <-p.done:
		return "", p.explain("ended before it served: " + p.State())
	case <-ctx.Done():
		return "", p.explain("does not serve: " + context.Cause(ctx).Error())
	}
}

// Ready waits until the server at url responds to /readyz with 200.
func (p *Process) Ready(ctx context.Context, url string) error {
	last := errors.New("not asked yet")
	err := Poll(ctx, 20*time.Millisecond, func() (bool, error) {
		if !p.Running() {
			return false, p.explain("ended before it was ready: " + p.State())
		}
		last = probe(ctx, url+"/readyz")
		return last == nil, nil
	})
	if err != nil && ctx.Err() != nil {
		return p.explain("is not ready: " + last.Error())
	}
	return err
}

// prober keeps no connections: an idle one would delay the server's end.
var prober = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func probe(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := prober.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 300)) // best effort, for the error's text
		return fmt.Errorf("%s: %s %s", url, resp.Status, text)
	}
	return nil
}

// Wait waits for the process to exit.
func (p *Process) Wait(ctx context.Context) error {
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return p.explain("does not end: " + context.Cause(ctx).Error())
	}
}

// Stop sends SIGTERM and waits. It fails if the process does not stop cleanly, and kills it if ctx
// ends first.
func (p *Process) Stop(ctx context.Context) error {
	_ = p.Signal(syscall.SIGTERM) // the exit status is checked below
	if err := p.Wait(ctx); err != nil {
		p.Kill()
		return err
	}
	if p.ExitCode() != 0 {
		return p.explain("ended with " + p.State() + " after SIGTERM")
	}
	return nil
}

// Kill sends SIGKILL and waits for the process to exit. It may be called more than once.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // fails if it has ended
	<-p.done
}

// Signal sends a signal. A process that has ended is no error.
func (p *Process) Signal(s os.Signal) error {
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("harness: signal %s: %w", p.Name, err)
	}
	return nil
}

// errorLines is how much output an error quotes.
const errorLines = 25

// explain returns an error about the process that quotes its last output.
func (p *Process) explain(what string) error {
	if text := p.Stderr.Tail(errorLines); text != "" {
		return fmt.Errorf("harness: %s %s; its last output:\n%s", p.Name, what, text)
	}
	return fmt.Errorf("harness: %s %s", p.Name, what)
}

// Poll calls condition until it returns true or an error, or ctx is done.
func Poll(ctx context.Context, interval time.Duration, condition func() (bool, error)) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		if ok, err := condition(); ok || err != nil {
			return err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
