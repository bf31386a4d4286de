package native

import (
	"context"
	"errors"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// allNotLeader reports whether every valid send failed because this node is not the leader.
func allNotLeader(items []batchItem, results []engine.SendResult) bool {
	tried := false
	for i := range results {
		if items[i].err != nil {
			continue
		}
		if !errors.Is(results[i].Err, engine.ErrNotLeader) {
			return false
		}
		tried = true
	}
	return tried
}

// withholdUncertain replaces the engine's refusals with web.ErrUncertain if this node may have lost
// leadership, because a new leader might decide differently. Accepted sends stay accepted.
func (h *Handlers) withholdUncertain(c *web.Call, term uint64, items []batchItem, results []engine.SendResult) {
	if h.Cluster == nil {
		return
	}
	certain := false
	for i := range results {
		err := results[i].Err
		if certain || items[i].err != nil || !h.IsRefusal(err) {
			continue
		}
		if certain = c.IsCurrent(term, err); !certain {
			h.Uncertain.Inc()
			results[i].Err = web.ErrUncertain
		}
	}
}

// batchUnavailable returns the error for a whole batch that met an overloaded or closing
// engine. It is nil if any send was accepted, or may have been.
func (h *Handlers) batchUnavailable(results []engine.SendResult) (unavailable error) {
	for i := range results {
		switch err := results[i].Err; {
		case errors.Is(err, engine.ErrUnknown):
			return nil
		case errors.Is(err, engine.ErrOverloaded), errors.Is(err, engine.ErrClosed):
			unavailable = err
		case !h.IsRefusal(err):
			return nil
		}
	}
	return unavailable
}

// itemProblem is Problem for one send of a batch. Its text is about that send alone:
// a client that repeated the whole request would send the accepted ones twice.
func (h *Handlers) itemProblem(err error) problem.Problem {
	const repeat = "repeat it later, without the accepted sends of the batch"
	p := *h.Problem(err)
	switch {
	case errors.Is(err, engine.ErrUnknown), errors.Is(err, context.Canceled):
		p.Detail = "this send may have been accepted; with the same idempotency key, " + repeat
	case errors.Is(err, engine.ErrTooLarge):
		p.Detail = "this send was not accepted: the server's disk or data limit is too small for its size"
	case errors.Is(err, engine.ErrOverloaded), errors.Is(err, engine.ErrStorageFull), errors.Is(err, engine.ErrClosed),
		errors.Is(err, engine.ErrNotLeader), errors.Is(err, web.ErrUncertain):
		p.Detail = "this send was not accepted; " + repeat
	}
	return p
}
