package source

import (
	"context"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/lineage"
)

// Refusals returns up to limit refused requests, in order and after a position.
func (s *Source) Refusals(ctx context.Context, after uint64, limit int) (list []Refusal, err error) {
	err = s.control(ctx, func(ctx context.Context, r refusals) (err error) {
		list, err = r.list(ctx, after, limit)
		return err
	})
	return list, err
}

// Retry offers all refused requests to the intake again, and returns their number.
func (s *Source) Retry(ctx context.Context) (int64, error) { return s.change(ctx, refusals.retry) }

// Purge deletes all refused requests, and returns their number.
func (s *Source) Purge(ctx context.Context) (int64, error) { return s.change(ctx, refusals.purge) }

func (s *Source) change(ctx context.Context, do func(refusals, context.Context) (int64, error)) (n int64, err error) {
	err = s.control(ctx, func(ctx context.Context, r refusals) (err error) {
		n, err = do(r, ctx)
		return err
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recounts = true
	return n, err
}

// controlTimeout is below the timeouts of forwarded requests and of clients.
const controlTimeout = 20 * time.Second

// control calls fn with the refused requests. Calls take turns, so that they need one connection.
func (s *Source) control(ctx context.Context, fn func(context.Context, refusals) error) error {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	select {
	case s.busy <- struct{}{}:
		defer func() { <-s.busy }()
	case <-ctx.Done():
		return unavailable(ctx.Err())
	}
	in, err := s.openIntake()
	if err == nil {
		err = s.driver.withRefusals(ctx, in, func(r refusals) error { return fn(ctx, r) })
	}
	if err == nil || errors.Is(err, engine.ErrNotLeader) || errors.Is(err, lineage.ErrCopy) {
		return err
	}
	return unavailable(err)
}

func unavailable(err error) error {
	return &problem.Problem{Status: fasthttp.StatusServiceUnavailable, Message: "source is unavailable", Detail: err.Error(), RetryAfter: maxRetry}
}
