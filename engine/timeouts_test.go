package engine

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

const ordersTimeout = 10 * time.Second

// withOrders runs a test with a receiver of /orders/N, and gives it a function that sends to further orders. takes
// returns how long the receiver needs for a request.
func withOrders(t *testing.T, takes func(order int) time.Duration, test func(c *clinic, send func(orders, attempts int))) {
	withClinic(t, nil, func(c *clinic) {
		sent := 0
		test(c, func(orders, attempts int) {
			for range orders {
				sent++
				order, path := sent, fmt.Sprint("/orders/", sent)
				c.reply(path, func(res *transport.Result) {
					res.Latency = min(takes(order), ordersTimeout)
					if replyAfter(res.Latency)(res); res.Latency == ordersTimeout {
						res.Status, res.Outcome, res.Code = 0, transport.Failed, transport.CodeTimeout
					}
				})
				s := sendTo(targetOf(c.t, clinicHost+path), "x")
				s.Policy = Policy{MaxAttempts: attempts, BaseDelay: time.Second, MaxDelay: time.Hour, Timeout: ordersTimeout}
				_, err := c.e.Send(c.t.Context(), c.a, s)
				c.check(err)
			}
		})
	})
}

// oneWorker is a receiver that works on one request for half a second, also on those that have timed out. Every
// bypassEvery-th request skips its queue; 0: none does.
func oneWorker(bypassEvery int) func(int) time.Duration {
	var mu sync.Mutex
	var freeAt time.Time
	requests := 0
	return func(int) time.Duration {
		mu.Lock()
		defer mu.Unlock()
		if requests++; bypassEvery > 0 && requests%bypassEvery == 0 {
			return time.Millisecond
		}
		wait := max(time.Until(freeAt), 0) + 500*time.Millisecond
		freeAt = time.Now().Add(wait)
		return wait
	}
}

func advisesParallelism(c *clinic) bool {
	list, _ := describeConditions(c.e, c.a)
	return slices.ContainsFunc(list, func(found condition.Condition) bool { return strings.Contains(found.Advice, "--parallelism") })
}

func TestManyTimeoutsAtAHostAdviseParallelism(t *testing.T) {
	withOrders(t, oneWorker(10), func(c *clinic, send func(int, int)) {
		failing := func() condition.Condition {
			found := c.conditionsOf(condition.DestinationFailing)
			must.Equal(c.t, "failing destinations", len(found), 1)
			return found[0]
		}
		send(300, 25)
		synctest.Sleep(2 * time.Minute)
		if found := failing(); !advisesParallelism(c) || !strings.Contains(found.Cause, "attempts have timed out within a minute") {
			c.t.Errorf("the condition is %+v", found)
		}
		must.Equal(c.t, "the command", failing().Command, "harepost destinations set --parallelism 16 "+clinicHost)

		c.configure("", DestinationChange{Parallelism: new(16)})
		must.Equal(c.t, "the next command", failing().Command, "harepost destinations set --parallelism 8 "+clinicHost)
		synctest.Sleep(time.Hour)
		must.Equal(c.t, "advice after the timeouts have ended", advisesParallelism(c), false)
	})
}

func TestFirstTimeoutsOfABurstThatIsLimitedRaiseNoWarning(t *testing.T) {
	withOrders(t, oneWorker(0), func(c *clinic, send func(int, int)) {
		send(80, 25)
		for range 18 {
			synctest.Sleep(10 * time.Second)
			must.Equal(c.t, "advice", advisesParallelism(c), false)
		}
	})
}

func TestPayloadsThatHangBringNoAdviceOnParallelism(t *testing.T) {
	everyFifthHangs := func(order int) time.Duration {
		if order%5 == 0 {
			return time.Hour
		}
		return time.Millisecond
	}
	withOrders(t, everyFifthHangs, func(c *clinic, send func(int, int)) {
		for range 90 {
			send(4, 25)
			synctest.Sleep(2 * time.Second)
			must.Equal(c.t, "advice", advisesParallelism(c), false)
		}
	})
}

func TestDeadLettersOfManyTimeoutsAdviseParallelismAndNotMoreAttempts(t *testing.T) {
	for orders, wantsParallelism := range map[int]bool{3: false, condition.ManyTimeouts: true} {
		t.Run(fmt.Sprint(orders), func(t *testing.T) {
			withOrders(t, func(int) time.Duration { return time.Hour }, func(c *clinic, send func(int, int)) {
				c.check(c.e.Accounts().ChangeDefaultPolicy(c.t.Context(), c.a, func(*Policy) (*Policy, error) {
					return &Policy{MaxAttempts: 5, BaseDelay: time.Second, MaxDelay: time.Hour, Timeout: ordersTimeout}, nil
				}))
				send(orders, 5)
				synctest.Sleep(5 * time.Minute)
				found := c.conditionsOf(condition.DeadLetters)[0]
				if strings.Contains(found.Advice, "--parallelism") != wantsParallelism || strings.Contains(found.Command, "--max-attempts") == wantsParallelism {
					c.t.Errorf("the condition is %+v", found)
				}
			})
		})
	}
}
