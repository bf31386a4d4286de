package web

import (
	"cmp"
	"context"
	"errors"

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
	if allNotLeader(sends, results) {
		return engine.ErrNotLeader
	}
	if err := c.batchUnavailable(results); err != nil {
		return err
	}
	c.withholdUncertain(term, sends, results)
	return nil
}

// allNotLeader reports whether every valid send failed because this node is not the leader.
func allNotLeader(sends []*engine.Send, results []engine.SendResult) bool {
	tried := false
	for i := range results {
		if sends[i] == nil {
			continue
		}
		if !errors.Is(results[i].Err, engine.ErrNotLeader) {
			return false
		}
		tried = true
	}
	return tried
}

// withholdUncertain replaces the engine's refusals with ErrUncertain if this node may have lost
// leadership, because a new leader might decide differently. Accepted sends stay accepted.
func (c *Call) withholdUncertain(term uint64, sends []*engine.Send, results []engine.SendResult) {
	if c.Cluster == nil {
		return
	}
	certain := false
	for i := range results {
		err := results[i].Err
		if certain || sends[i] == nil || !c.IsRefusal(err) {
			continue
		}
		if certain = c.IsCurrent(term, err); !certain {
			c.Uncertain.Inc()
			results[i].Err = ErrUncertain
		}
	}
}

// batchUnavailable returns the error for a whole batch that met an overloaded or closing
// engine. It is nil if any send was accepted, or may have been.
func (c *Call) batchUnavailable(results []engine.SendResult) (unavailable error) {
	for i := range results {
		switch err := results[i].Err; {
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
