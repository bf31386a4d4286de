package engine

import (
	"context"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state"
)

// DamagedFile returns the base name of the damaged state file that caused err, if there is one.
// Unless err is also [ErrUnknown], the engine continues to serve the rest of its data.
func DamagedFile(err error) (name string, ok bool) { return state.DamagedFile(err) }

// DamagedFiles returns how many damaged state files reads have found since the start.
func (e *Engine) DamagedFiles() int { return e.state().DamagedFiles() }

// probe runs one of the state's probes as a read.
func (e *Engine) probe(read func(*state.State) error) error {
	if err := e.reads.begin(); err != nil {
		return err
	}
	defer e.reads.end()
	return read(e.state())
}

// proposeIfReadable proposes a control command, unless its deliveries are in a damaged block.
func (e *Engine) proposeIfReadable(ctx context.Context, term uint64, c *command.Control) (changed int, err error) {
	if err := e.probe(func(st *state.State) error { return st.ProbeControl(c) }); err != nil {
		return 0, err
	}
	result := e.commits.submit(ctx, term, proposal{cmd: command.AppendControl(nil, c)})
	return result.changed, result.err
}
