package events

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/state"
)

// The types of the events that are delivered in order.
var (
	warningTypes = []string{eventBreakerOpened, eventFailing, eventLag, eventDeadLetters, eventClockLeapt, eventOutageBegan, eventCertificate, eventRaised, eventDropped}
	endingTypes  = []string{eventBreakerClosed, eventRecovered, eventLagCleared, eventDeadLettersCleared, eventClockTrusted, eventOutageEnded, eventCleared}
)

// cancelMargin is how far away an event's next attempt must be for the event to be canceled. A
// cancellation does not stop a running attempt, which could then arrive after the next event.
const cancelMargin = time.Second

// followers describes the events that wait behind the first of an ordering key.
type followers struct {
	newest        time.Time
	oldestWarning time.Time // zero if all of them end a warning
}

// unblock keeps new events from waiting for the backoff of an older event with their ordering key. It
// decides from the stored deliveries alone, so a new leader continues where the last has stopped.
func (r *Reporter) unblock(ctx context.Context, now time.Time) error {
	if r.opts.Target == nil || r.core.State().PendingOf(core.OperatorAccount) < 2 {
		return nil
	}
	behind := make(map[string]followers) // by ordering key
	return r.eachStored(delivery.Filter{Pending: true}, func(d *delivery.Delivery) error {
		if d.OrderingKey == "" || len(d.Labels) == 0 || d.Target != r.opts.Target.URL {
			return nil
		}
		isWarning := slices.Contains(warningTypes, d.Labels[0])
		if !isWarning && !slices.Contains(endingTypes, d.Labels[0]) {
			return nil // the operator can send anything in this account
		}
		f, hasFollowers := behind[d.OrderingKey]
		if hasFollowers && len(d.Attempts) > 0 {
			return r.hurry(ctx, d, f, now)
		}
		if !hasFollowers {
			f.newest = d.CreatedAt
		}
		if isWarning {
			f.oldestWarning = d.CreatedAt
		}
		behind[d.OrderingKey] = f
		return nil
	})
}

// hurry gives a failed event one attempt after each new follower. If it has failed again while a warning
// was waiting, it is canceled instead.
func (r *Reporter) hurry(ctx context.Context, d *delivery.Delivery, f followers, now time.Time) (err error) {
	failedAt := d.Attempts[len(d.Attempts)-1].CreatedAt
	delaysWarning := len(d.Attempts) > 1 && !f.oldestWarning.IsZero() && !failedAt.Before(f.oldestWarning)
	switch {
	case !delaysWarning && !failedAt.Before(f.newest):
		return nil
	case d.NextAttemptAt.Sub(now) < cancelMargin: // only the breaker can delay it
	case delaysWarning:
		if _, err = r.jobs.Cancel(ctx, core.OperatorAccount, d.ID); err == nil {
			r.core.Logger.Warn("an operator event that keeps failing is canceled, because a newer warning waits behind it", "type", d.Labels[0], "id", d.ID.String())
		}
	default:
		_, err = r.jobs.Change(ctx, core.OperatorAccount, d.ID, &amend.Change{NextAttemptAt: now, KeepRetries: true})
	}
	r.probe(state.Lane{Account: core.OperatorAccount, Destination: d.Lane})
	if _, isRefused := errors.AsType[*amend.RefusedError](err); isRefused || errors.Is(err, core.ErrFinished) {
		return nil // it has finished since it was listed
	}
	return err
}

// eachStored calls fn with up to maxRecalled deliveries of the operator's account, newest first.
func (r *Reporter) eachStored(f delivery.Filter, fn func(*delivery.Delivery) error) error {
	var after delivery.ID
	for listed := 0; r.opts.Target != nil && listed < maxRecalled; listed += recallPage {
		page, err := r.reads.List(core.OperatorAccount, f, after, recallPage)
		if err != nil {
			return err
		}
		for i := range page.Deliveries {
			if err := fn(&page.Deliveries[i]); err != nil {
				return err
			}
		}
		if after = page.Next; after.IsZero() {
			break
		}
	}
	return nil
}
