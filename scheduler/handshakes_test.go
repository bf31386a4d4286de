package scheduler

import (
	"testing"
	"time"
)

// postpone defers all that starts for a handshake, and returns how many that were.
func (c *claims) postpone() (n int) {
	for d, ok := c.s.Next(c.now); ok && n < 10_000; d, ok = c.s.Next(c.now) {
		c.s.Defer(d.Item.ID, Claim{Handshake: true}, c.now)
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
