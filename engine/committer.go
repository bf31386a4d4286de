package engine

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/harepost/harepost/engine/state"
)

// A committer owns the commit path. It proposes commands to the log, applies committed commands to
// the state, and returns the results to their proposers.
//
// Its goroutine, the applier, is the only one that changes the state; see apply.go.
type committer struct {
	engine  *Engine
	waiters waiterPool

	tasks   chan task    // to the applier
	spare   chan *commit // back from the applier, for reuse
	applier sync.WaitGroup

	lastSeen uint64 // highest index that the log has delivered; owned by the applier

	flushing     atomic.Bool  // boundLog has requested a flush
	flushAtBytes atomic.Int64 // minimum size of the log for the next request
}

// commitsAhead is how many batches the log may be ahead of the state.
const commitsAhead = 4

// errLost is the result of a command that may or may not be committed by the next leader.
var errLost = fmt.Errorf("%w: this node does not lead any more; try again, with an idempotency key if it must not be done twice", ErrUnknown)

func (c *committer) init(e *Engine) {
	c.engine = e
	c.tasks = make(chan task, commitsAhead)
	c.spare = make(chan *commit, commitsAhead+2) // also one being filled and one being applied
	for range cap(c.spare) {
		c.spare <- new(commit)
	}
}

// start starts the applier.
func (c *committer) start() { c.applier.Go(c.runApplier) }

// close returns when the applier has run all queued tasks. The log must be closed first.
func (c *committer) close() {
	close(c.tasks)
	c.applier.Wait()
}

// propose commits a command that was decided in the given term, and waits until it is applied. The
// error is ErrNotLeader if that term is over, and ErrUnknown if the command may be committed.
func (c *committer) propose(ctx context.Context, term uint64, cmd []byte) error {
	return c.submit(ctx, term, proposal{cmd: cmd}).err
}

// proposeAll is propose for several commands, with one append. It returns the first error.
func (c *committer) proposeAll(ctx context.Context, term uint64, cmds [][]byte) (err error) {
	batch := make([]proposal, len(cmds))
	for i, cmd := range cmds {
		batch[i].cmd = cmd
	}
	c.submitAll(ctx, term, batch, func(_ int, r commitResult) bool {
		err = r.err
		return err == nil
	})
	return err
}

// A proposal is a command to commit.
type proposal struct {
	cmd   []byte
	young *state.Young // the delivery that cmd accepts, or nil; saves decoding it again
}

// submit appends a command to the log and waits for its result.
func (c *committer) submit(ctx context.Context, term uint64, p proposal) commitResult {
	w := c.waiters.get(p.young)
	if err := c.engine.log.Append(term, p.cmd, w); err != nil {
		c.waiters.put(w)
		return commitResult{err: err}
	}
	return c.waiters.wait(ctx, w)
}

// submitAll appends all commands or none. It passes each result to yield, in order, until yield
// returns false.
func (c *committer) submitAll(ctx context.Context, term uint64, batch []proposal, yield func(int, commitResult) bool) {
	if len(batch) == 0 {
		return
	}
	appended := make([]Proposal, len(batch))
	for i, p := range batch {
		appended[i] = Proposal{p.cmd, c.waiters.get(p.young)}
	}
	err := c.engine.log.AppendBatch(term, appended)
	for i, p := range appended {
		result := commitResult{err: err}
		if w := p.Cookie.(*waiter); err == nil {
			result = c.waiters.wait(ctx, w)
		} else {
			c.waiters.put(w)
		}
		if !yield(i, result) {
			return
		}
	}
}

// enqueue passes durable commands to the applier. It blocks while the applier is commitsAhead
// batches behind.
func (c *committer) enqueue(batch []Committed) {
	next := <-c.spare
	next.fill(batch)
	c.tasks <- next
}

// drop finishes the cookies of commands that the log has given up.
func (c *committer) drop(cookies []any, err error) {
	for _, v := range cookies {
		if k, ok := v.(cookie); ok {
			k.finish(err)
		}
	}
}

// between runs fn on the applier, after all queued commits, and returns its error. If the engine
// has failed, it returns ErrUnknown without calling fn.
func (c *committer) between(fn func() error) error {
	call := applierCall{fn, make(chan error, 1)}
	c.tasks <- call
	return <-call.done
}
