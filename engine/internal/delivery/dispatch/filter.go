package dispatch

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/intake/messages"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/filter"
	"github.com/harepost/harepost/internal/keylock"
	"github.com/harepost/harepost/scheduler"
)

// The endings of a delivery whose filter was not finished at acceptance.
var (
	filtered         = &ending{delivery.Canceled, delivery.OutcomeRejected, "canceled: the message does not pass the endpoint's filter"}
	filterUnreadable = &ending{delivery.Rejected, delivery.OutcomeRejected, "canceled: not sent, because the endpoint's stored filter cannot be read"}
)

// maxFilterWait is how long an attempt keeps its slot while it waits for its filter's turn.
const maxFilterWait = time.Second

// filterTurns bounds the CPU and the memory of the filters that attempts finish. An application
// runs one at a time, so applications take turns.
type filterTurns struct {
	apps    keylock.Locks[fanout.ID]
	running chan struct{} // a semaphore
}

// maxRunningFilters leaves most CPUs to other work.
func maxRunningFilters() int { return max(runtime.GOMAXPROCS(0)/4, 1) }

// match reports whether an event passes an endpoint's filter. It returns errDeferred without a turn.
func (t *filterTurns) match(ep *fanout.Endpoint, e *filter.Event) (bool, error) {
	ctx, cancel := context.WithTimeout(context.Background(), maxFilterWait)
	defer cancel()
	if t.apps.Lock(ctx, ep.App) != nil {
		return false, errDeferred
	}
	defer t.apps.Unlock(ep.App)
	select {
	case t.running <- struct{}{}:
		defer func() { <-t.running }()
		return ep.Filter.Match(e), nil
	case <-ctx.Done():
		return false, errDeferred
	}
}

// awaitsFilter reports whether the endpoint's filter must decide before the current attempt. That is
// the first planned one since the acceptance or a replay, so a retry means that the message has passed.
func (w *attempter) awaitsFilter() bool {
	row := &w.found.Row
	return w.record.Message.Undecided && w.route.endpoint.Filter != nil && !w.isResend() && row.Count-row.Base <= row.Resends.Made
}

// finishFilter sets w.route.ending unless the request's body passes the endpoint's present filter.
func (w *attempter) finishFilter() error {
	ep, part := w.route.endpoint, &w.record.Message
	if filter.Err(ep.Filter) != nil {
		w.route.ending = filterUnreadable
		return nil
	}
	m := fanout.Message{EventType: part.EventType, Channels: part.Channels, Tags: part.Tags, Payload: w.request.Body}
	err := w.opts.Core.Read(func(st *state.State) (err error) {
		m.EventID, err = st.EventID(&w.record)
		return err
	})
	if err != nil {
		return err
	}
	passes, err := w.dispatcher.filters.match(ep, messages.EventOf(&m, part.ID.Time()))
	if errors.Is(err, errDeferred) {
		w.releasePayload()
		w.claim = scheduler.Claim{}
	} else if !passes {
		w.route.ending = filtered
	}
	return err
}
