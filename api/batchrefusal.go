package api

import (
	"context"
	"errors"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// batchUnavailable returns the error for a whole batch that met an overloaded or closing
// engine. It is nil if any send was accepted, or may have been.
func (s *Server) batchUnavailable(results []engine.SendResult) (unavailable error) {
	for i := range results {
		switch err := results[i].Err; {
		case errors.Is(err, engine.ErrUnknown):
			return nil
		case errors.Is(err, engine.ErrOverloaded), errors.Is(err, engine.ErrClosed):
			unavailable = err
		case !s.isRefusal(err):
			return nil
		}
	}
	return unavailable
}

// itemProblem is problemOf for one send of a batch. Its text is about that send alone:
// a client that repeated the whole request would send the accepted ones twice.
func (s *Server) itemProblem(err error) problem.Problem {
	const repeat = "repeat it later, without the accepted sends of the batch"
	p := *s.problemOf(err)
	switch {
	case errors.Is(err, engine.ErrUnknown), errors.Is(err, context.Canceled):
		p.Detail = "this send may have been accepted; with the same idempotency key, " + repeat
	case errors.Is(err, engine.ErrTooLarge):
		p.Detail = "this send was not accepted: the server's disk or data limit is too small for its size"
	case errors.Is(err, engine.ErrOverloaded), errors.Is(err, engine.ErrStorageFull), errors.Is(err, engine.ErrClosed),
		errors.Is(err, engine.ErrNotLeader), errors.Is(err, errUncertain):
		p.Detail = "this send was not accepted; " + repeat
	}
	return p
}
