package bench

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

	"github.com/harepost/harepost/internal/harness"
	"github.com/harepost/harepost/internal/schedpolicy"
)

// A part is a child process, as seen by its parent.
type part struct {
	role   string
	cmd    *exec.Cmd
	stderr harness.Output
	asking sync.Mutex // serializes Call
	in     io.WriteCloser
	enc    *json.Encoder
	dec    *json.Decoder
}

// startPart starts a child in a role and sends it its options. If ready is not nil, it waits for
// the child's first line and decodes it into ready. When ctx is done, the child gets SIGTERM, and
// SIGKILL after StopWait.
func startPart(ctx context.Context, child []string, role string, options, ready any) (*part, error) {
	p := &part{role: role, cmd: exec.CommandContext(ctx, child[0], append(slices.Clone(child[1:]), role)...)}
	p.cmd.Stderr = &p.stderr
	p.cmd.Cancel = func() error { return p.cmd.Process.Signal(syscall.SIGTERM) }
	p.cmd.WaitDelay = stopWait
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
		return nil, errors.Join(p.explain("send options", err), p.close())
	}
	if ready != nil {
		if err := p.hear("start", ready); err != nil {
			return nil, errors.Join(err, p.close())
		}
	}
	return p, nil
}

func (p *part) pid() int { return p.cmd.Process.Pid }

// explain adds the last output of the process to an error about it.
func (p *part) explain(doing string, err error) error {
	const lines = 25
	if text := p.stderr.Tail(lines); text != "" {
		return fmt.Errorf("bench: %s: %s: %w; its last output:\n%s", p.role, doing, err, text)
	}
	return fmt.Errorf("bench: %s: %s: %w", p.role, doing, err)
}

// hear decodes the child's next line into reply.
func (p *part) hear(what string, answer any) error {
	if err := p.dec.Decode(answer); err != nil {
		return p.explain(what, err)
	}
	return nil
}

func (p *part) ask(r request, answer any) error {
	p.asking.Lock()
	defer p.asking.Unlock()
	if err := p.enc.Encode(r); err != nil {
		return p.explain(r.Do, err)
	}
	return p.hear(r.Do, answer)
}

// close closes the child's standard input and waits for it to exit.
func (p *part) close() error {
	err := p.in.Close()
	if waitErr := p.cmd.Wait(); waitErr != nil {
		err = p.explain("exit", waitErr)
	}
	return err
}
