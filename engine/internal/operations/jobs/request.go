package jobs

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/engine/job"
)

// A request reads at most maxRequestPages pages, of at most command.MaxControlled deliveries.
const maxRequestPages = 1000

// A request is a bulk operation whose caller waits for the ids. It is not stored, because its
// selection is code, and its caller continues with the cursor.
type request struct {
	job.Request
	account account.ID
	walk    walk
	pages   int // left to read
	batch   []delivery.ID

	// The caller may read the results once done is set.
	changed []delivery.ID
	err     error
	done    atomic.Bool
}

// ControlMatching replays, cancels or purges deliveries in the steps and the order of a job, and waits
// for their ids. It examines up to 500,000 deliveries, and returns the cursor for the rest, or zero.
// After an error, some may have been changed.
func (s *Service) ControlMatching(ctx context.Context, a account.ID, req job.Request) (changed []delivery.ID, next delivery.ID, err error) {
	term, r := s.core.Term(), newRequest(a, req)
	actor, hasActor := audit.ActorOf(ctx)
	s.add(r, &work{account: a, step: func(ctx context.Context, _ *work) (time.Time, error) {
		if hasActor {
			ctx = audit.WithActor(ctx, actor)
		}
		more, err := s.stepRequest(ctx, r)
		if more && err == nil {
			return s.core.Now(), nil
		}
		r.err = err // the caller decides on a retry
		r.done.Store(true)
		return time.Time{}, nil
	}})
	defer s.worker.remove(r)
	err = s.await(ctx, term, r, func() (bool, error) {
		if !s.worker.has(r) && !r.done.Load() { // the worker was still ending the previous term
			return true, core.ErrNotLeader
		}
		return r.done.Load(), nil
	})
	if err != nil {
		return nil, next, err
	}
	return r.changed, r.After, r.err
}

func newRequest(a account.ID, req job.Request) *request {
	req.Filter = narrow(req.Kind, req.Filter)
	return &request{Request: req, account: a, walk: walkFrom(req.After, req.Kind == job.Replay), pages: maxRequestPages}
}

// stepRequest reads one page, and commits the batch if that is full or the last. At its limit, a
// request reads on to the next match, so that it returns no cursor if none is left.
func (s *Service) stepRequest(ctx context.Context, r *request) (more bool, err error) {
	page, err := s.pageOf(r)
	if err != nil {
		return false, err
	}
	// A delivery may finish before its step. Further ones then take its place.
	size, next := min(r.Limit-len(r.changed), command.MaxControlled), page.Next
	for i := range page.Deliveries {
		d := &page.Deliveries[i]
		if r.Match == nil || r.Match(d) {
			if len(r.batch) >= size {
				next = r.After
				break
			}
			r.batch = append(r.batch, d.ID)
		}
		r.After = r.walk.flip(d.ID)
	}
	r.After, r.pages = next, r.pages-1
	more = !next.IsZero() && r.pages > 0 && (size > 0 || next == page.Next)
	if len(r.batch) > 0 && (len(r.batch) == size || !more) {
		var changed []delivery.ID
		changed, err = s.Control(ctx, r.account, r.Kind, r.batch)
		r.changed, r.batch = append(r.changed, changed...), nil
	}
	return more, err
}

// pageOf returns the next deliveries that can match. Those that the request names are one page.
func (s *Service) pageOf(r *request) (page delivery.Page, _ error) {
	if r.IDs == nil {
		return s.page(r.walk, r.account, &r.Filter, r.After, command.MaxControlled)
	}
	compare := func(a, b delivery.ID) int {
		if r.walk.oldestFirst {
			a, b = b, a
		}
		return bytes.Compare(b[:], a[:])
	}
	for _, id := range slices.Compact(slices.SortedFunc(slices.Values(r.IDs), compare)) {
		if !r.After.IsZero() && compare(id, r.walk.flip(r.After)) <= 0 {
			continue
		}
		switch d, err := s.reader.Get(r.account, id, reads.ReadOptions{}); {
		case errors.Is(err, core.ErrNotFound):
		case err != nil:
			return page, err
		case r.Filter.Match(&d):
			page.Deliveries = append(page.Deliveries, d)
		}
	}
	return page, nil
}
