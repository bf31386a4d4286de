package engine

import (
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/transport"
)

// A holdingLog is a single node's log that can refuse to cancel deliveries, as if a million others came first.
type holdingLog struct {
	panickingLog
	holds atomic.Bool // until a restart
}

func (l *holdingLog) OpenLog(o LogOptions) (Log, error) {
	l.holds.Store(false)
	_, err := l.panickingLog.OpenLog(o)
	return l, err
}

func (l *holdingLog) AppendBatch(term uint64, batch []Proposal) error {
	if kind, _, _ := command.Parse(batch[0].Cmd); kind == command.KindControl && l.holds.Load() {
		return errRefusedByTest
	}
	return l.Log.AppendBatch(term, batch)
}

func TestDeletedEndpointsMessagesShowAsEndedBeforeTheyAreCanceled(t *testing.T) {
	log := new(holdingLog)
	withClinic(t, func(o *Options) { o.Replica = log }, func(c *clinic) {
		c.reply("/", replyUnavailable)
		target, ctx := targetOf(c.t, clinicHost+"/"), c.t.Context()
		ep := c.addEndpoint(fanout.Endpoint{Target: target})
		retrying := c.create(`{}`)
		synctest.Sleep(time.Second)
		c.setPaused(ep, true)
		queued := c.create(`{}`)
		c.send("/", 1, nil)
		log.holds.Store(true)
		c.check(c.e.Catalog().DeleteEndpoint(ctx, c.a, c.app, fanout.EndpointPrefix.Format(ep)))

		check := func(stored int64) {
			c.t.Helper()
			if got, shown := c.e.state().Pending(), c.e.Stats().Period(c.a, time.Hour).Pending; got != stored || shown != 1 {
				c.t.Errorf("%d are stored as pending and %d shown, want %d and only the send", got, shown, stored)
			}
			for _, want := range []struct {
				filter delivery.Filter
				n      int
			}{{delivery.Filter{Pending: true}, 1}, {delivery.Filter{Status: StatusCanceled}, 2}} {
				if page, err := c.e.reads.List(c.a, want.filter, DeliveryID{}, 10); err != nil || len(page.Deliveries) != want.n {
					c.t.Errorf("%+v lists %d deliveries, want %d: %v", want.filter, len(page.Deliveries), want.n, err)
				}
			}
			for outcome, n := range map[fanout.Outcome]int{fanout.OutcomeCanceled: 2, fanout.OutcomeFailed: 0, fanout.OutcomePending: 0} {
				page, _, err := c.e.History().Search(ctx, c.a, c.app, fanout.Filter{}, fanout.Search{Outcome: outcome}, fanout.Cursor[fanout.ID]{})
				if err != nil || len(page.Items) != n {
					c.t.Errorf("%d messages are %s, want %d: %v", len(page.Items), outcome, n, err)
				}
			}
			for _, msg := range []fanout.ID{retrying, queued} {
				if d := c.delivery(msg, ep); d.Status != StatusCanceled || !d.NextAttemptAt.IsZero() {
					c.t.Errorf("the delivery is %s, and due at %v", d.Status, d.NextAttemptAt)
				}
				page, err := c.e.History().Destinations(ctx, c.a, c.app, msg, fanout.Cursor[fanout.ID]{})
				if err != nil || len(page.Items) != 1 || page.Items[0].Status != fanout.Canceled || !page.Items[0].Next.IsZero() {
					c.t.Errorf("the message's endpoints: %+v, %v", page.Items, err)
				}
			}
		}
		check(3)
		synctest.Sleep(5 * time.Second)
		check(3)
		c.restart()
		synctest.Sleep(5 * time.Second)
		check(1)
		c.verify()
	})
}

// A read inside another read would wait for the snapshot, which waits for the outer read.
func TestSnapshotsPassTheSearchForDeletedEndpoints(t *testing.T) {
	log := new(holdingLog)
	withClinic(t, func(o *Options) { o.Replica = log }, func(c *clinic) {
		var endpoints []fanout.ID
		for range 200 {
			ep := c.addEndpoint(fanout.Endpoint{Target: targetOf(c.t, clinicHost+"/")})
			c.setPaused(ep, true)
			endpoints = append(endpoints, ep)
		}
		c.create(`{}`)
		log.holds.Store(true)
		for _, ep := range endpoints {
			c.check(c.e.Catalog().DeleteEndpoint(c.t.Context(), c.a, c.app, fanout.EndpointPrefix.Format(ep)))
		}
		c.restart()
		for range 10_000 {
			c.check(c.e.core.Exclusive(func() error { return nil }))
			runtime.Gosched()
		}
		synctest.Sleep(time.Minute)
		if n := c.e.state().Pending(); n != 0 {
			c.t.Errorf("%d messages are still pending", n)
		}
	})
}

func TestAttemptThatMeetsItsCancellationLeavesOneReason(t *testing.T) {
	log := new(holdingLog)
	withClinic(t, func(o *Options) { o.Replica = log }, func(c *clinic) {
		c.reply("/", replyUnavailable)
		ep := c.addEndpoint(fanout.Endpoint{Target: targetOf(c.t, clinicHost+"/")})
		msg := c.create(`{}`)
		synctest.Sleep(time.Second)
		log.holds.Store(true)
		c.check(c.e.Catalog().DeleteEndpoint(c.t.Context(), c.a, c.app, fanout.EndpointPrefix.Format(ep)))
		synctest.Sleep(time.Second)

		// The cancellation is first in the log, but the retry starts before it is applied.
		unblock := blockApplier(c.t, c.e, command.AppendTrim(nil, &command.Trim{}))
		log.holds.Store(false)
		synctest.Sleep(2 * time.Hour)
		unblock()
		synctest.Sleep(time.Second)
		reasons := slices.DeleteFunc(c.attempts(msg), func(a fanout.Attempt) bool { return string(a.Response) != fanout.NotSentToDeleted })
		if len(reasons) != 1 {
			c.t.Errorf("the history has the reason %d times", len(reasons))
		}
		c.verify()
	})
}

func TestDryRunWaitsForTheRecordsOfEarlierAttempts(t *testing.T) {
	withClinic(t, nil, func(c *clinic) {
		responds := make(chan struct{})
		c.reply("/", func(res *transport.Result) {
			<-responds
			replyUnavailable(res)
		})
		c.send("/", 1, nil)
		unblock := blockApplier(c.t, c.e, command.AppendTrim(nil, &command.Trim{}))
		close(responds)
		synctest.Sleep(time.Second)
		var hasReturned atomic.Bool
		go func() {
			_, _ = c.e.Jobs().AsOf(c.t.Context(), c.a, time.Time{})
			hasReturned.Store(true)
		}()
		if synctest.Sleep(time.Second); hasReturned.Load() {
			c.t.Error("the dry run would count before the failure is applied")
		}
		unblock()
		if synctest.Sleep(time.Second); !hasReturned.Load() {
			c.t.Error("the dry run still waits")
		}
	})
}
