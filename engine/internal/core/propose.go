package core

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/state"
)

// A Proposal is a command to append, with its cookie.
type Proposal struct {
	Cmd    []byte
	Cookie any
}

// A Cookie travels through the log with a command that this node proposed.
type Cookie interface {
	// Delivery returns the delivery that the command accepts, or nil.
	Delivery() *state.InMemory

	// Applied reports the command's effect on the state.
	Applied(*state.Entry)

	// Finish is the last call: the cookie may be reused immediately. err is nil after Applied.
	// Otherwise it is the reason why the log gave up the command.
	Finish(err error)
}

// A Command is an encoded command to commit.
type Command struct {
	Data     []byte
	InMemory *state.InMemory // the delivery that Data accepts, or nil; saves decoding it again
}

// Propose commits a command that was decided in the given term, and waits until it is applied. The
// error is ErrNotLeader if that term is over, and ErrUnknown if the command may be committed.
func (c *Core) Propose(ctx context.Context, term uint64, cmd []byte) error {
	return c.Submit(ctx, term, Command{Data: cmd}).Err
}

// ProposeAll is Propose for several commands, with one append. It returns the first error.
func (c *Core) ProposeAll(ctx context.Context, term uint64, cmds [][]byte) (err error) {
	batch := make([]Command, len(cmds))
	for i, cmd := range cmds {
		batch[i].Data = cmd
	}
	c.SubmitAll(ctx, term, batch, func(_ int, r Result) bool {
		err = r.Err
		return err == nil
	})
	return err
}

// Submit appends a command to the log and waits for its result.
func (c *Core) Submit(ctx context.Context, term uint64, p Command) Result {
	w := c.waiters.get(p.InMemory)
	if err := c.Log.Append(term, p.Data, w); err != nil {
		c.waiters.put(w)
		return Result{Err: c.explainRefusal(err)}
	}
	return c.waiters.wait(ctx, w)
}

// SubmitAll appends all commands or none. It passes each result to yield, in order, until yield
// returns false.
func (c *Core) SubmitAll(ctx context.Context, term uint64, batch []Command, yield func(int, Result) bool) {
	appended, err := c.appendAll(term, batch)
	for i := range batch {
		if !yield(i, c.resultOf(ctx, appended, i, err)) {
			return
		}
	}
}

// fullQueuePause is how long SubmitPart waits for space in the log's queue before it tries again.
const fullQueuePause = 2 * time.Millisecond

// SubmitPart is SubmitAll for a part of a batch, which a full queue must not refuse. It appends as many
// commands as fit, and waits for space. Log.AppendLater would refuse all other senders meanwhile.
// The waits cannot be canceled.
func (c *Core) SubmitPart(term uint64, part []Command, yield func(int, Result)) {
	for done, n := 0, len(part); done < len(part); n = min(n, len(part)-done) {
		appended, err := c.appendAll(term, part[done:done+n])
		switch isFull := err == ErrBusy; {
		case isFull && n > 1:
			n /= 2
		case isFull:
			time.Sleep(fullQueuePause)
			n = len(part)
		default:
			for i := range n {
				yield(done+i, c.resultOf(context.Background(), appended, i, err))
			}
			done += n
		}
	}
}

// appendAll appends all commands or none.
func (c *Core) appendAll(term uint64, batch []Command) ([]Proposal, error) {
	if len(batch) == 0 {
		return nil, nil
	}
	appended := make([]Proposal, len(batch))
	for i, p := range batch {
		appended[i] = Proposal{p.Data, c.waiters.get(p.InMemory)}
	}
	err := c.Log.AppendBatch(term, appended)
	if err != nil {
		for _, p := range appended {
			c.waiters.put(p.Cookie.(*waiter))
		}
	}
	return appended, c.explainRefusal(err)
}

// resultOf waits for the result of one command of appendAll, which has returned appended and err.
func (c *Core) resultOf(ctx context.Context, appended []Proposal, i int, err error) Result {
	if err != nil {
		return Result{Err: err}
	}
	return c.waiters.wait(ctx, appended[i].Cookie.(*waiter))
}
