package child

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/schedpolicy"
)

// StopWait bounds how long a process may take to stop.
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
// the child's first line and decodes it into ready. ctx bounds only that wait, and a child outlives
// the first Ctrl-C, so that an interrupted run can still ask it for its results.
func Start(ctx context.Context, child []string, role string, options, ready any) (*Process, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	p := &Process{role: role, cmd: exec.Command(child[0], append(slices.Clone(child[1:]), role)...)}
	p.cmd.Stderr = &p.stderr
	p.cmd.SysProcAttr = harness.ProcessAttributes(false)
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
		defer context.AfterFunc(ctx, p.kill)()
		if err := p.read("start", ready); err != nil {
			return nil, cmp.Or(ctx.Err(), errors.Join(err, p.Close()))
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

// Close closes the child's standard input and waits for it to exit. It kills the child after StopWait.
func (p *Process) Close() error {
	defer time.AfterFunc(StopWait, p.kill).Stop()
	err := p.in.Close()
	if waitErr := p.cmd.Wait(); waitErr != nil {
		err = p.wrapError("exit", waitErr)
	}
	return err
}

func (p *Process) kill() { _ = p.cmd.Process.Kill() } // fails if it has exited
