package web

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// BatchResultBytes is the estimated size of one send's result.
const BatchResultBytes = 160

// A BatchError refuses a whole batch because of one of its sends.
type BatchError struct {
	Response *problem.Problem
	Sends    int   // of the batch
	Cause    error // of that one send
}

func (e *BatchError) Error() string { return e.Response.Error() }
func (e *BatchError) Unwrap() error { return e.Response }

// ReserveForwardedBatch is the Around of a batch. It reserves a follower's memory for the leader's
// response. On the leader, the handler knows the number of sends.
func ReserveForwardedBatch(c *Call, next Handler) error {
	if c.IsFollower() {
		if err := c.ReserveResponse(ReadResponseBytes); err != nil {
			return err
		}
	}
	return next(c)
}

// SendBatch is Engine.SendBatch for the call's account, key and trace. It returns an error if the batch
// fails as a whole, in which case no send was accepted.
func (c *Call) SendBatch(sends []*engine.Send, results []engine.SendResult) error {
	return c.sendBatch(c.Engine.SendBatch, sends, results)
}

// SendWholeBatch is SendBatch for Engine.SendWholeBatch.
func (c *Call) SendWholeBatch(sends []*engine.Send, results []engine.SendResult) error {
	return c.sendBatch(c.Engine.SendWholeBatch, sends, results)
}

// A batchSender is a method of the engine that accepts a batch.
type batchSender func(context.Context, engine.AccountID, []*engine.Send, []engine.SendResult)

func (c *Call) sendBatch(send batchSender, sends []*engine.Send, results []engine.SendResult) error {
	traceparent := c.Traceparent()
	for _, s := range sends {
		if s != nil {
			c.Attribute(s)
			s.Traceparent = cmp.Or(s.Traceparent, traceparent)
		}
	}
	term := c.Term() // in which the sends are checked
	send(c.Env.Context, c.Account, sends, results)
	errs := make([]*error, 0, len(sends))
	for i, s := range sends {
		if s != nil {
			errs = append(errs, &results[i].Err)
		}
	}
	return c.JudgeBatch(term, errs)
}

// JudgeBatch returns an error if a batch has failed as a whole. errs are the results of the sends or
// messages that the engine has tried in a term. It may replace them with ErrUncertain.
func (c *Call) JudgeBatch(term uint64, errs []*error) error {
	wasTried := func(err *error) bool { return !errors.Is(*err, engine.ErrNotLeader) }
	if len(errs) > 0 && !slices.ContainsFunc(errs, wasTried) {
		return engine.ErrNotLeader
	}
	if err := c.batchUnavailable(errs); err != nil {
		return err
	}
	c.withholdUncertain(term, errs)
	return nil
}

// withholdUncertain replaces the engine's refusals with ErrUncertain if this node may have lost
// leadership, because a new leader might decide differently. Accepted sends stay accepted.
func (c *Call) withholdUncertain(term uint64, errs []*error) {
	if c.Cluster == nil {
		return
	}
	for _, err := range errs {
		if !c.IsRefusal(*err) {
			continue
		}
		if c.IsCurrent(term, *err) {
			return
		}
		c.Uncertain.Inc()
		*err = ErrUncertain
	}
}

// batchUnavailable returns the error for a whole batch that met an overloaded or closing
// engine. It is nil if any send was accepted, or may have been.
func (c *Call) batchUnavailable(errs []*error) (unavailable error) {
	for _, result := range errs {
		switch err := *result; {
		case errors.Is(err, engine.ErrUnknown):
			return nil
		case errors.Is(err, engine.ErrOverloaded), errors.Is(err, engine.ErrClosed):
			unavailable = err
		case !c.IsRefusal(err):
			return nil
		}
	}
	return unavailable
}

// ItemProblem is Problem for one send of a batch. Its text is about that send alone:
// a client that repeated the whole request would send the accepted ones twice.
func (e *Env) ItemProblem(err error) problem.Problem {
	const repeat = "repeat it later, without the accepted sends of the batch"
	p := *e.Problem(err)
	switch {
	case errors.Is(err, engine.ErrUnknown), errors.Is(err, context.Canceled):
		p.Detail = "this send may have been accepted; with the same idempotency key, " + repeat
	case errors.Is(err, engine.ErrTooLarge):
		p.Detail = "this send was not accepted: the server's disk or data limit is too small for its size"
	case errors.Is(err, engine.ErrOverloaded), errors.Is(err, engine.ErrStorageFull), errors.Is(err, engine.ErrClosed),
		errors.Is(err, engine.ErrNotLeader), errors.Is(err, ErrUncertain):
		p.Detail = "this send was not accepted; " + repeat
	}
	return p
}
