package child

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/schedpolicy"
)

// StopWait bounds how long a process may take to exit after SIGTERM.
const StopWait = 30 * time.Second

// A Process is a child process, as seen by its parent.
type Process struct {
	role   string
	cmd    *exec.Cmd
	stderr harness.Output
	mu     sync.Mutex // serializes Call
	in     io.WriteCloser
	enc    *json.Encoder
	dec    *json.Decoder
}

// Start starts a child in a role and sends it its options. If ready is not nil, it waits for
// the child's first line and decodes it into ready. When ctx is done, the child gets SIGTERM, and
// SIGKILL after StopWait.
func Start(ctx context.Context, child []string, role string, options, ready any) (*Process, error) {
	p := &Process{role: role, cmd: exec.CommandContext(ctx, child[0], append(slices.Clone(child[1:]), role)...)}
	p.cmd.Stderr = &p.stderr
	p.cmd.Cancel = func() error { return p.cmd.Process.Signal(syscall.SIGTERM) }
	p.cmd.WaitDelay = StopWait
	in, err := p.cmd.StdinPipe()
	if err != nil {
		return nil, fmt.Errorf("bench: start the %s: %w", role, err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("bench: start the %s: %w", role, err)
	}
	p.in, p.enc, p.dec = in, json.NewEncoder(in), json.NewDecoder(out)
	if err := schedpolicy.StartNormal(p.cmd); err != nil {
		return nil, fmt.Errorf("bench: start the %s: %w", role, err)
	}
	if err := p.enc.Encode(options); err != nil {
		return nil, errors.Join(p.wrapError("send options", err), p.Close())
	}
	if ready != nil {
		if err := p.read("start", ready); err != nil {
			return nil, errors.Join(err, p.Close())
		}
	}
	return p, nil
}

// PID returns the child's process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// wrapError adds the last output of the process to an error about it.
func (p *Process) wrapError(doing string, err error) error {
	const lines = 25
	if text := p.stderr.Tail(lines); text != "" {
		return fmt.Errorf("bench: %s: %s: %w; its last output:\n%s", p.role, doing, err, text)
	}
	return fmt.Errorf("bench: %s: %s: %w", p.role, doing, err)
}

// read decodes the child's next line into reply.
func (p *Process) read(what string, reply any) error {
	if err := p.dec.Decode(reply); err != nil {
		return p.wrapError(what, err)
	}
	return nil
}

// Call sends a request and decodes the child's reply. It is safe for concurrent use.
func (p *Process) Call(r Request, reply any) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.enc.Encode(r); err != nil {
		return p.wrapError(r.Do, err)
	}
	return p.read(r.Do, reply)
}

// Close closes the child's standard input and waits for it to exit.
func (p *Process) Close() error {
	err := p.in.Close()
	if waitErr := p.cmd.Wait(); waitErr != nil {
		err = p.wrapError("exit", waitErr)
	}
	return err
}
