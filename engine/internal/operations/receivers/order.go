package receivers

import (
	"context"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/inorder"
	"github.com/harepost/harepost/engine/state"
)

// An OrderStatus is the state of an endpoint's ordered messages.
type OrderStatus struct {
	Head    *delivery.Delivery // whose turn it is, without responses; nil if none is pending or blocking
	Blocked bool               // Head has failed permanently
	Waiting int                // behind Head
	More    bool               // the count has stopped at its bound

	release command.ReleaseOrder
}

// Order returns the state of an endpoint's ordered messages.
func (s *Service) Order(a account.ID, endpoint fanout.ID) (o OrderStatus, err error) {
	err = s.opts.Core.Read(func(st *state.State) error {
		line, err := st.OrderOfEndpoint(a, endpoint)
		if err != nil || line.Head.IsZero() {
			return err
		}
		o = OrderStatus{Blocked: line.Blocked, Waiting: line.Waiting, More: line.Waiting == inorder.MaxCounted, release: line.Release}
		found, err := st.Find(a, line.Head)
		if errors.Is(err, state.ErrNotFound) {
			return nil // retention has dropped it, and is about to release the order
		} else if err != nil {
			return err
		}
		head, err := delivery.View(found.Status, &found.Row)
		o.Head = &head
		return err
	})
	return o, err
}

// Skip gives up the message whose turn it is, so that the next one goes. The message stays failed, and
// can be resent. The error is fanout.ErrConflict if it is another message's turn.
func (s *Service) Skip(ctx context.Context, a account.ID, ep *fanout.Endpoint, message fanout.ID) error {
	term := s.opts.Core.Term()
	o, err := s.Order(a, ep.ID)
	if err != nil {
		return err
	}
	id := fanout.MessagePrefix.Format(message)
	notFirst := fmt.Errorf("message %s is not the first in the endpoint's order, so read the order again: %w", id, errNotFirst)
	if o.Head == nil || fanout.IDOf(o.Head.Message.ID) != message {
		return notFirst
	}
	if !o.Blocked {
		if _, err = s.opts.Jobs.Cancel(ctx, a, o.Head.ID); errors.Is(err, core.ErrFinished) {
			return notFirst
		}
		return err
	}
	o.release.Skip = true // so that a catch-up leaves the message out
	e := audit.New(a, audit.MessageSkipped, id, "")
	e.App, o.release.At = fanout.AppPrefix.Format(ep.App), s.opts.Core.Timestamp().UnixMilli()
	e.Changes.Add("endpoint", "", fanout.EndpointPrefix.Format(ep.ID))
	return s.opts.Core.ProposeChange(ctx, term, command.AppendReleaseOrder(nil, &o.release), e)
}

// errNotFirst is the fanout.ErrConflict of Skip.
var errNotFirst error = notFirstError{}

type notFirstError struct{}

func (notFirstError) Error() string { return "nothing was skipped" }
func (notFirstError) Unwrap() error { return fanout.ErrConflict }
