package scheduler

import (
	"slices"
	"testing"
	"time"
)

// postpone defers all that starts for a handshake, and returns how many that were.
func (c *claims) postpone() int { return c.deferAll(Claim{Handshake: true}) }

func (c *claims) deferAll(claim Claim) (n int) {
	for d, ok := c.s.Next(c.now); ok && n < 10_000; d, ok = c.s.Next(c.now) {
		c.s.Defer(d.Item.ID, claim, c.now)
		n++
	}
	c.checkInvariants()
	return n
}

func TestURLsThatWaitForAHandshakeHoldNoSlotAndResumeInOrder(t *testing.T) {
	const urls = 2 * handshakeOffers
	c := beginClaims(t, Options{})
	for n := range uint64(urls) {
		c.post(LaneKey{1, n}, 1, 3, Claim{})
		if got := c.postpone(); got != 1 {
			t.Fatalf("the URL made %d tries without an offer, want 1", got)
		}
	}
	if st := c.s.Stats(); st.InFlight != 0 || st.DeferredForHandshake != urls {
		t.Fatalf("%+v", st)
	}

	c.post(LaneKey{2, 0}, 1, 1, Claim{})
	c.wantStarts("another lane", 1)
	c.finish(1, time.Millisecond)
	c.wantStarts("after an attempt on a kept connection", 0)

	c.post(LaneKey{2, 0}, 1, 1, Claim{})
	d, _ := c.s.Next(c.now)
	c.s.Done(d.Lane, d.Item.ID, Ended{Verdict: Healthy, Took: time.Millisecond, Handshake: true}, c.now)
	if d, ok := c.s.Next(c.now); !ok || d.Lane != (LaneKey{1, 0}) || d.Item.ID != num(1) {
		t.Fatalf("after a handshake, %+v starts (%t), want the first delivery", d, ok)
	}

	c.wakesAt(c.now + resumePause)
	if got, want := c.s.Stats().DeferredForHandshake, urls-1-handshakeOffers; got != want {
		t.Errorf("%d URLs wait after a pause, want %d", got, want)
	}
}

// A URL whose host has a kept connection does not wait behind the hosts that have none.
func TestURLThatWaitsForAHandshakeResumesWithItsLane(t *testing.T) {
	for _, endsFirst := range []bool{false, true} {
		c := beginClaims(t, Options{})
		c.post(LaneKey{2, 0}, 1, 1, Claim{})
		c.postpone()
		c.try(home, 1, 0, time.Millisecond)
		c.try(home, 2, 0, time.Millisecond)
		c.now += 5
		c.post(home, 1, 1, Claim{})
		c.wantStarts("the attempt with the connection", 1)
		c.post(home, 2, 1, Claim{})
		refused, _ := c.s.Next(c.now)
		if endsFirst {
			c.finish(1, time.Millisecond)
		}
		c.s.Defer(refused.Item.ID, Claim{Handshake: true}, c.now)
		if !endsFirst {
			c.wantStarts("while the connection is in use", 0)
			c.finish(1, time.Millisecond)
		}
		c.wantStarts("once the connection is idle", 1)
	}
}

// fail defers all that starts for an outage, and returns how many that were.
func (c *claims) fail(outage Reason) int { return c.deferAll(Claim{Outage: outage}) }

func TestOutageCostsFewTriesAndEndsForAllURLsTogether(t *testing.T) {
	const urls, seconds = 500, 3
	c := beginClaims(t, Options{})
	for n := range uint64(urls) {
		c.post(LaneKey{1, n}, 1, 2, Claim{})
	}
	if got := c.fail(ProxyDown); got != urls {
		t.Fatalf("%d tries, want one for each of %d URLs", got, urls)
	}
	tries := 0
	for range seconds * 1000 / resumePause {
		c.wakesAt(c.now + resumePause)
		tries += c.fail(ProxyDown)
	}
	if want := outageOffers * ((seconds*1000-outagePause)/resumePause + 1); tries != want {
		t.Errorf("%d tries in %d s, want %d", tries, seconds, want)
	}

	c.wakesAt(c.now + resumePause)
	for rounds := 0; c.start() > 0; rounds++ { // no time passes
		if c.finish(len(c.flying), time.Millisecond); rounds > 4 {
			t.Fatal("the offers do not grow exponentially")
		}
	}
	if st := c.s.Stats(); st.Items != 0 || len(c.s.deferred.byURL) != 0 {
		t.Errorf("deliveries still wait: %+v", st)
	}
}

// Attempts hang on a silent proxy until their timeout.
func TestOutageLeavesNoMarkOnTheURL(t *testing.T) {
	c := beginClaims(t, Options{})
	c.try(home, 1, 0, time.Millisecond)
	before, _ := c.s.Lane(home, c.now)
	first := num(len(c.of) + 1)
	c.post(home, 1, 50, Claim{})
	for range 2 * defaultTrip {
		c.start()
		c.wakesAt(c.now + slowAfter)
		for _, d := range c.flying {
			c.s.Defer(d.Item.ID, Claim{Outage: ResolverDown}, c.now)
		}
		c.flying = nil
		v, _ := c.s.Lane(home, c.now)
		if v.Reason != ResolverDown || v.Slow || v.Breaker != Closed || v.Failures != 0 || v.FailingSince != 0 || v.Pace != before.Pace || v.Limit != before.Limit {
			t.Fatalf("during the outage: %+v\nbefore: %+v", v, before)
		}
		if n := c.s.Stats().InMemoryFast; n != 0 {
			t.Fatalf("%d deliveries count as waiting for the CPU, which throttles senders", n)
		}
		c.wakesAt(c.now + outagePause)
	}
	if c.start(); c.flying[0].Item.ID != first {
		t.Errorf("%x starts first, want the oldest delivery", c.flying[0].Item.ID)
	}
	c.finish(1, time.Millisecond)
	if why, _ := c.s.WaitingForItem(home, Item{URL: 1, Due: c.now}, c.now); why.IsOutage() {
		t.Errorf("after a success, deliveries wait for %v", why)
	}
}

func TestKeptConnectionContinuesAndEndsNoOutage(t *testing.T) {
	c := beginClaims(t, Options{})
	c.post(LaneKey{2, 0}, 1, 1, Claim{})
	c.fail(ProxyDown)
	c.post(home, 1, 10, Claim{})
	for range 9 {
		kept, ok := c.s.Next(c.now)
		if !ok || kept.Lane != home {
			t.Fatalf("%+v starts (%t), want a delivery of the lane with the connection", kept, ok)
		}
		c.fail(ProxyDown)
		c.s.Done(home, kept.Item.ID, Ended{Verdict: Healthy, Took: time.Millisecond, Reused: true}, c.now)
		c.s.Recorded(home, kept.Item.ID)
	}
	// The connection is gone. The clock stands still, and the lane must not spin.
	if got := c.fail(ProxyDown); got != 2 {
		t.Errorf("%d tries, want 2", got)
	}
}

func TestOneOutageDoesNotDelayTheEndOfAnother(t *testing.T) {
	c := beginClaims(t, Options{})
	for n := range uint64(10 * outageOffers) {
		c.post(LaneKey{2, n}, 1, 1, Claim{})
	}
	c.fail(ResolverDown)
	c.post(home, 1, 1, Claim{})
	c.fail(NoSockets)
	c.wakesAt(c.now + outagePause)
	c.start()
	if !slices.ContainsFunc(c.flying, func(d Dispatch) bool { return d.Lane == home }) {
		t.Error("the URL that waits for sockets got no offer")
	}
}
