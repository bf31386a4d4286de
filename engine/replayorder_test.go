package engine

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/operations/jobs"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/must"
)

// bulkReplays has the ways to replay all dead letters of an account.
var bulkReplays = map[string]func(*shop){
	"replay": func(s *shop) { succeeds(s.t)(s.e.Jobs().Start(s.t.Context(), s.a, JobReplay, Filter{}, 0)) },
	"requests": func(s *shop) {
		for r := (job.Request{Kind: JobReplay, Limit: 50}); ; {
			_, next, err := s.e.Jobs().ControlMatching(s.t.Context(), s.a, r)
			if s.check(err); next.IsZero() {
				return
			}
			r.After = next
		}
	},
}

// wantInOrder waits until nothing is left to do, and checks the requests after the first skipped ones.
func (s *shop) wantInOrder(box *postbox, skipped, n int) {
	s.t.Helper()
	s.awaitJobs()
	s.drain()
	var want []string
	for i := range n {
		want = append(want, fmt.Sprintf("%05d", i))
	}
	must.Equal(s.t, "the requests", box.received()[skipped:], want)
	s.verify()
}

// failInOrder sends n numbered deliveries with one attempt each, and waits for the end of the first dead.
func (s *shop) failInOrder(box *postbox, n, dead int, change func(int, *Send)) {
	var sends []*Send
	for i := range n {
		sends = append(sends, sendTo(box.target, fmt.Sprintf("%05d", i)))
		sends[i].Policy.MaxAttempts = 1
		change(i, sends[i])
	}
	box.status.Store(500)
	results := sendBatch(s.e, s.a, sends...)
	await(s.t, s.e, s.a, results[dead-1].Receipt.ID)
	box.status.Store(200)
}

func withoutBreaker(o *Options) { o.BreakerFailures = 1 << 20 }

func TestResendThatJoinsAnOrderKeepsTheURLsOfEarlierAttempts(t *testing.T) {
	t.Parallel()
	old, moved, s := newPostbox(t, 200), newPostbox(t, 200), newShop(t, nil)
	ep := s.addEndpoint(fanout.Endpoint{Target: old.target})
	msg := s.create("{}")
	s.awaitStatus(msg, ep, StatusDelivered)
	s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Target, ep.Ordered = moved.target, true })
	s.resend(msg, ep)
	if a := s.awaitAttempts(msg, ep, 2).Attempts; a[0].URL != old.target.URL || a[1].URL != moved.target.URL {
		t.Errorf("the attempts went to %s and %s, want %s and %s", a[0].URL, a[1].URL, old.target.URL, moved.target.URL)
	}
}

func TestBulkReplayOfSendsGoesOldestFirst(t *testing.T) {
	t.Parallel()
	const dead = 2*jobs.MaxStepDeliveries + 2
	for name, replay := range bulkReplays {
		for order, n := range map[string]int{"queue": dead, "key": dead, "blocked key": dead + 2} {
			box := newPostbox(t, 500)
			t.Run(name+"/"+order, func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					s := newShop(t, func(o *Options) { withoutBreaker(o); inMemtable(o) })
					s.failInOrder(box, n, dead, func(i int, send *Send) {
						if order == "queue" {
							send.Queue = "q"
						} else {
							send.OrderingKey, send.SkipFailed = "k", order == "key" || i < dead-1
						}
					})
					replay(s)
					s.wantInOrder(box, dead, n)
				})
			})
		}
	}
}

// blockEndpoint gives an ordered endpoint skipped dead letters, one that blocks, and two waiting messages.
func (s *shop) blockEndpoint(box *postbox, skipped int) fanout.ID {
	ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
	s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Ordered, ep.SkipFailed = true, true })
	for i := range skipped + 3 {
		if i == skipped {
			s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.SkipFailed = false })
		}
		if msg := s.create(fmt.Sprintf("%05d", i)); i <= skipped {
			s.awaitStatus(msg, ep, StatusDeadLetter)
		}
	}
	box.status.Store(200)
	return ep
}

func TestBulkReplayAtBlockedEndpointGoesOldestFirst(t *testing.T) {
	t.Parallel()
	ways := map[string]func(*shop, fanout.ID){
		"recover":     func(s *shop, ep fanout.ID) { s.startTask(fanout.Failed, ep) },
		"bulk-replay": func(s *shop, ep fanout.ID) { s.startTask(fanout.Attempted, ep) },
	}
	for name, replay := range bulkReplays {
		ways[name] = func(s *shop, _ fanout.ID) { replay(s) }
	}
	for name, replay := range ways {
		for _, skipped := range []int{1, jobs.MaxStepDeliveries + 1} {
			box := newPostbox(t, 500)
			t.Run(fmt.Sprint(name, "/", skipped), func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					s := newShop(t, func(o *Options) { withoutBreaker(o); inMemtable(o) })
					replay(s, s.blockEndpoint(box, skipped))
					s.wantInOrder(box, skipped+1, skipped+3)
				})
			})
		}
	}
}

func TestReplayOfMissingMessagesGoesOldestFirst(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 200)
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		n := len(s.createMany(jobs.MaxStepDeliveries + 2))
		ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
		s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Ordered = true })
		s.startTask(fanout.Missing, ep)
		s.wantInOrder(box, 0, n)
	})
}

// The older messages have no place in the order, as after retention has dropped their deliveries.
func TestBulkReplaySendsMessagesFromBeforeTheOrderFirst(t *testing.T) {
	t.Parallel()
	for _, older := range []int{3, jobs.MaxStepDeliveries} {
		box := newPostbox(t, 200)
		simulate(t, func(t *testing.T) {
			s := newShop(t, nil)
			ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
			s.createMany(older)
			s.drain()
			s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Ordered = true })
			s.create(fmt.Sprintf("%05d", older))
			s.drain()
			s.setPaused(ep, true)
			s.startTask(fanout.Attempted, ep)
			synctest.Sleep(5 * time.Second)
			s.setPaused(ep, false)
			s.wantInOrder(box, older+1, older+1)
		})
	}
}

func TestSingleReplaysAtBlockedKeyKeepTheirOrder(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 500)
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		s.failInOrder(box, 3, 2, func(i int, send *Send) { send.OrderingKey, send.SkipFailed = "k", i == 0 })
		dead, err := s.e.state().ListWith(state.ListOptions{OldestFirst: true}, s.a, &Filter{Dead: true}, DeliveryID{}, 2)
		s.check(err)
		for i := range 2 {
			succeeds(t)(s.e.Replay(t.Context(), s.a, dead.Deliveries[i].ID))
		}
		s.wantInOrder(box, 2, 3)
	})
}

func TestChangeReplaysTheDeadLettersOfOneStepOldestFirst(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 500)
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		s.failInOrder(box, 3, 2, func(i int, send *Send) { send.OrderingKey, send.SkipFailed = "k", i == 0 })
		succeeds(t)(s.e.Jobs().StartChange(t.Context(), s.a, Filter{}, &Change{Replay: true, NextAttemptAt: s.e.Now()}, 0))
		s.wantInOrder(box, 2, 3)
	})
}
