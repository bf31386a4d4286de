package queues

import (
	"context"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/audit"
	"github.com/harepost/harepost/internal/queue"
)

// Delete deletes a queue, or returns ErrNotFound. It works while the disk is full.
//
// A queue with pending deliveries gets queue.ErrNotEmpty, unless cancel is set. Delete then pauses
// it, cancels them in bounded steps, and returns their number. Sends to the queue get ErrOverloaded
// meanwhile. After an error the queue may stay paused, with the remaining deliveries.
func (s *Service) Delete(ctx context.Context, a account.ID, name string, cancel bool) (canceled int64, err error) {
	term := s.core.Term()
	if cancel {
		if _, taken := s.emptying.LoadOrStore(ref{a, name}, nil); taken {
			return 0, errEmptying
		}
		defer s.emptying.Delete(ref{a, name})
	}
	for range deleteRounds {
		q, err := s.Get(a, name)
		switch {
		case err != nil:
			return canceled, err
		case q.Lag > 0 && !cancel:
			return 0, fmt.Errorf("%w: the lag of %q is %d", queue.ErrNotEmpty, name, q.Lag)
		case q.Lag > 0:
			n, err := s.empty(ctx, term, a, name)
			if canceled += n; err != nil {
				return canceled, err
			}
		}
		e := audit.New(a, audit.QueueDeleted, name, "")
		e.Changes.Value("lag", canceled, int64(0))
		if r := s.core.SubmitChanges(ctx, term, []core.Change{{Cmd: command.AppendDeleteQueue(nil, a, name), Entry: e}}); !r.Ignored {
			return canceled, r.Err
		}
	}
	return canceled, fmt.Errorf("%w: deliveries keep joining %q", queue.ErrNotEmpty, name)
}

// deleteRounds bounds how often Delete empties a queue. A send that was admitted earlier, or a
// replay, can still join it.
const deleteRounds = 10

var errEmptying = fmt.Errorf("%w: the queue is being deleted", core.ErrOverloaded)

// checkNotEmptying returns an error while Delete cancels a queue's deliveries. It could not finish
// if sends kept arriving.
func (s *Service) checkNotEmptying(a account.ID, name string) error {
	if _, ok := s.emptying.Load(ref{a, name}); ok {
		return errEmptying
	}
	return nil
}

// empty cancels the pending deliveries of a queue. It pauses the queue first, or each cancellation
// would start the next delivery.
func (s *Service) empty(ctx context.Context, term uint64, a account.ID, name string) (canceled int64, err error) {
	if _, err := s.put(ctx, a, name, queue.Change{Paused: new(true)}, false, describe); err != nil {
		return 0, err
	}
	for from := uint64(0); ; {
		c := command.Control{Kind: job.Cancel, Account: a, At: s.core.Timestamp().UnixMilli()}
		err := s.core.Read(func(st *state.State) (err error) {
			if c.IDs, from, err = st.Queues().Pending(a, name, from, command.MaxControlled); err != nil {
				return err
			}
			return st.ProbeControl(&c)
		})
		if err != nil || len(c.IDs) == 0 {
			return canceled, err
		}
		r := s.core.Submit(ctx, term, core.Command{Data: command.AppendControl(nil, &c)})
		if r.Err != nil || r.Changed == 0 { // they have finished, or the account was deleted
			return canceled, r.Err
		}
		s.core.Metrics.CountControl(job.Cancel, r.Changed, 0)
		canceled += int64(r.Changed)
	}
}
