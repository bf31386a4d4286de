package queues

import (
	"context"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/lane"
)

// Delete deletes a queue, or returns ErrNotFound. It works while the disk is full.
//
// A queue with pending deliveries gets lane.ErrQueueNotEmpty, unless cancel is set. A job then pauses it,
// cancels them and deletes it, and Delete waits for their number. The job continues if the call is
// interrupted. Sends to the queue, replays into it and changes of it get ErrOverloaded meanwhile.
// Unless asOf is zero, it cancels only what a dry run with that time has counted, and otherwise keeps the queue.
func (s *Service) Delete(ctx context.Context, a account.ID, name string, cancel bool, asOf time.Time) (canceled int64, err error) {
	term := s.core.Term()
	q, err := s.Get(a, name)
	if err != nil {
		return 0, err
	}
	if q.Lag == 0 && s.checkNotDeleting(a, name) == nil {
		if deleted, err := s.DeleteIfEmpty(ctx, term, a, name, 0); deleted || err != nil {
			return 0, err
		}
		if q, err = s.Get(a, name); err != nil { // a send or another deletion was first
			return 0, err
		}
	}
	if !cancel {
		return 0, fmt.Errorf("%w: the lag of %q is %d", lane.ErrQueueNotEmpty, name, q.Lag)
	}
	return s.deleteByJob(ctx, a, &q, asOf)
}

// DeleteIfEmpty deletes a queue unless it has pending deliveries. canceled is for the audit trail.
func (s *Service) DeleteIfEmpty(ctx context.Context, term uint64, a account.ID, name string, canceled int64) (deleted bool, err error) {
	e := audit.New(a, audit.QueueDeleted, name, "")
	e.Changes.Value("lag", canceled, int64(0))
	r := s.core.SubmitChanges(ctx, term, []core.Change{{Cmd: command.AppendDeleteQueue(nil, a, name), Entry: e}})
	return r.Err == nil && !r.Ignored, r.Err
}

// Pause pauses a queue, for the job that deletes it.
func (s *Service) Pause(ctx context.Context, a account.ID, name string) error {
	_, err := s.put(ctx, a, name, lane.QueueChange{Paused: new(true)}, false, describe)
	return err
}

// ErrDeleting refuses what would join or change a queue while a job deletes it. The job would cancel
// an accepted send, and could not finish if sends kept arriving.
var ErrDeleting = fmt.Errorf("%w: the queue is being deleted", core.ErrOverloaded)

func (s *Service) checkNotDeleting(a account.ID, name string) error {
	if s.core.State().QueueDeletion(a, name) != 0 {
		return ErrDeleting
	}
	return nil
}
