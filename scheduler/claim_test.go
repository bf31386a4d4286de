package scheduler

import (
	"testing"
	"time"
)

// claims drives a scheduler like a caller that makes a claim for every attempt.
type claims struct {
	*scenario
	of      map[ID]Claim
	flying  []Dispatch
	refused int
}

func beginClaims(t *testing.T, o Options) *claims {
	return &claims{scenario: begin(t, o), of: map[ID]Claim{}}
}

// post adds n items with a claim. Without a Payload, each has its own.
func (c *claims) post(k LaneKey, url uint64, n int, claim Claim) {
	for range n {
		it, own := due(len(c.of)+1, c.now), claim
		if it.URL = url; own.Payload == (ID{}) {
			own.Payload = it.ID
		}
		c.of[it.ID] = own
		c.s.Add(k, it, 1, c.now)
	}
}

// start starts all that it can, and returns how many attempts were admitted.
func (c *claims) start() (admitted int) {
	c.Helper()
	for d, ok := c.s.Next(c.now); ok; d, ok = c.s.Next(c.now) {
		if claim := c.of[d.Item.ID]; d.InShare && claim.Bytes == 0 && claim.Rate == 0 || c.s.Admit(d.Item.ID, claim) {
			c.flying = append(c.flying, d)
			admitted++
		} else {
			c.s.Defer(d.Item.ID, claim, c.now)
			c.refused++
		}
	}
	c.checkInvariants()
	return admitted
}

func (c *claims) wantStarts(what string, want int) {
	c.Helper()
	if got := c.start(); got != want {
		c.Fatalf("%s: %d attempts start, want %d", what, got, want)
	}
}

// finish ends the oldest n attempts.
func (c *claims) finish(n int, took time.Duration) {
	for _, d := range c.flying[:n] {
		c.s.Done(d.Lane, d.Item.ID, Ended{Verdict: Healthy, Took: took}, c.now)
		c.s.Recorded(d.Lane, d.Item.ID)
	}
	c.flying = c.flying[n:]
}

// try makes one attempt that puts a URL into the fast or the slow band.
func (c *claims) try(k LaneKey, url, group uint64, took time.Duration) {
	c.Helper()
	c.post(k, url, 1, Claim{Group: group})
	c.wantStarts("a first attempt", 1)
	c.finish(1, took)
}

func TestPayloadsLeaveSpaceAtEveryLevel(t *testing.T) {
	c := beginClaims(t, Options{PayloadBytes: 256_000, LaneConcurrency: 1000})
	large := Claim{Bytes: 1000}
	c.try(LaneKey{1, 8}, 1, 0, time.Millisecond)
	c.try(LaneKey{1, 9}, 1, 0, time.Minute)
	c.post(LaneKey{1, 1}, 1, 200, large)
	c.wantStarts("one untried URL: half, and three times three quarters", 54)
	c.post(LaneKey{1, 1}, 1, 5, Claim{})
	c.wantStarts("small payloads to the same URL", 5)
	for _, level := range []struct {
		name string
		fill func(n uint64) (LaneKey, uint64)
	}{
		{"URLs of the host", func(n uint64) (LaneKey, uint64) { return LaneKey{1, 1}, 2 + n }},
		{"hosts of the account", func(n uint64) (LaneKey, uint64) { return LaneKey{1, 10 + n}, 1 }},
		{"accounts", func(n uint64) (LaneKey, uint64) { return LaneKey{2 + n, 1}, 1 }},
	} {
		for n := range uint64(100) {
			k, url := level.fill(n)
			c.post(k, url, 1, large)
		}
		if n := c.start(); n < 10 || n > 40 {
			t.Errorf("100 other %s start %d attempts", level.name, n)
		}
	}
	if held := c.s.Stats().PayloadBytes; held != 128_000 {
		t.Errorf("untried URLs hold %d bytes, want half", held)
	}
	c.post(LaneKey{1, 9}, 1, 1, large)
	c.post(LaneKey{1, 8}, 1, 1, Claim{Bytes: 1 << 30})
	if c.start(); c.s.Stats().PayloadBytes < 1<<30 {
		t.Error("a fast URL cannot start a payload above the bound")
	}

	for len(c.flying) > 0 {
		c.finish(len(c.flying), time.Millisecond)
		c.wakesAt(c.now + resumePause)
		c.start()
	}
	if st := c.s.Stats(); st.Items+st.DeferredForPayload > 0 || st.PayloadBytes != 0 {
		t.Errorf("at the end: %+v", st)
	}
}

func TestResponsesExtendClaimsWithinTheBound(t *testing.T) {
	c := beginClaims(t, Options{PayloadBytes: 10_000})
	c.post(home, 1, 2, Claim{Bytes: 10})
	c.post(home, 1, 1, Claim{})
	c.wantStarts("small payloads", 3)
	extend := func(i int, want bool, wantBytes int64) {
		t.Helper()
		if got := c.s.Extend(c.flying[i].Item.ID, 20_000); got != want || c.s.Stats().PayloadBytes != wantBytes {
			t.Fatalf("attempt %d: extended: %t, with %d bytes held", i, got, c.s.Stats().PayloadBytes)
		}
		c.checkInvariants()
	}
	extend(0, true, 20_020)
	extend(1, false, 20_020)
	extend(2, false, 20_020)
	c.finish(2, time.Millisecond)
	extend(0, true, 20_000)
}

func TestSharedPayloadCountsOnce(t *testing.T) {
	c := beginClaims(t, Options{PayloadBytes: 100})
	for n := range uint64(50) {
		c.post(LaneKey{1, n}, 1, 1, Claim{Group: 1, Payload: ID{1}, Bytes: 1000})
	}
	c.wantStarts("attempts of one message", 50)
	c.post(LaneKey{1, 0}, 1, 1, Claim{Group: 1, Bytes: 1000})
	for _, d := range c.flying {
		c.wantStarts("another message", 0)
		if held := c.s.Stats().PayloadBytes; held != 1000 {
			t.Fatalf("%d bytes are held, want 1000", held)
		}
		c.s.Release(d.Item.ID, c.now)
	}
	c.wantStarts("another message after the last release", 1)
}

func TestDeferredItemsAreBoundedVisibleAndResumeInOrder(t *testing.T) {
	c := beginClaims(t, Options{PayloadBytes: 1})
	c.post(home, 1, 1, Claim{Bytes: 10})
	c.post(home, 1, maxDeferred, Claim{Bytes: 10})
	c.now++
	c.post(home, 1, 10, Claim{Bytes: 10})
	c.wantStarts("at the bound", 1)
	v, _ := c.s.Lane(home, c.now)
	oldest, _ := c.s.OldestDue(c.now)
	if st := c.s.Stats(); st.DeferredForPayload != maxDeferred || st.InFlight != 1 || c.s.Unrecorded() != 0 || c.s.Busy(num(2)) {
		t.Errorf("%+v", st)
	}
	if v.InMemory != maxDeferred+10 || v.OldestDue != clock || oldest != clock {
		t.Errorf("oldest due %d, view %+v", oldest, v)
	}
	c.s.Cancel(home, num(2))
	c.s.Add(home, Item{ID: num(3), Due: c.now + 1000, Attempt: 1, URL: 1}, 1, c.now)
	for n := 4; n < 8; n++ {
		c.finish(1, time.Millisecond)
		if c.wantStarts("after an attempt", 1); c.flying[0].Item.ID != num(n) {
			t.Fatalf("started %v, want %d", c.flying[0], n)
		}
	}
}

// A paused URL does not use the space that it is offered.
func TestDeferredItemResumesIfAnotherLeavesItsOffer(t *testing.T) {
	c := beginClaims(t, Options{PayloadBytes: 1})
	for n := range uint64(3) {
		c.post(LaneKey{1, n}, 1, 1, Claim{Bytes: 10})
		c.start()
	}
	c.s.SetLimits(LaneKey{1, 1}, LaneLimits{Paused: true}, c.now)
	c.finish(1, time.Millisecond)
	at, _ := c.s.NextWake()
	if at > c.now+resumePause {
		t.Fatalf("the next wake is in %d ms", at-c.now)
	}
	c.wakesAt(at)
	c.wantStarts("the third lane", 1)
}

func TestGroupUsesHalfOfEachLimitOnSlots(t *testing.T) {
	for name, band := range map[string]struct {
		took time.Duration
		want int
	}{"fast": {time.Millisecond, 32}, "untried": {0, 16}, "slow": {time.Minute, 8}} {
		t.Run(name, func(t *testing.T) {
			c := beginClaims(t, Options{Slots: 64})
			c.try(LaneKey{1, 100}, 1, 2, time.Millisecond)
			c.try(LaneKey{1, 101}, 1, 2, time.Minute)
			for n := range uint64(40) {
				if band.took > 0 {
					c.try(LaneKey{1, n}, 1, 1, band.took)
				}
			}
			for n := range uint64(40) {
				c.post(LaneKey{1, n}, 1, 10, Claim{Group: 1})
			}
			if c.wantStarts("one group", band.want); c.refused > 40 {
				t.Errorf("%d claims were refused, want one for each URL at most", c.refused)
			}
			c.finish(1, max(band.took, time.Millisecond))
			if c.start() == 0 {
				t.Error("the group does not use a slot that it has freed")
			}
			for range 5 { // its attempts hang, and its URLs move to the slow band
				c.wakesAt(c.now + slowAfter)
				c.start()
			}
			if len(c.flying) > 32 {
				t.Errorf("the group has %d attempts in flight", len(c.flying))
			}
			for n := range uint64(3) {
				c.post(LaneKey{1, 100 + n}, 1, 1, Claim{Group: 2})
			}
			c.wantStarts("a fast, a slow and an untried URL of another group", 3)
		})
	}
}

func TestPacedPayloadsOfAGroupAreSpacedAndDelayNoOthers(t *testing.T) {
	const lanes, bytes = 100, 1 << 20
	c := beginClaims(t, Options{})
	for n := range uint64(lanes) {
		c.post(LaneKey{1, n}, 1, 1, Claim{Group: 1, Payload: ID{1}, Bytes: bytes, Paced: true})
	}
	c.wantStarts("the first copy", 1)
	c.post(LaneKey{1, 200}, 1, 1, Claim{Group: 1})
	c.post(LaneKey{1, 201}, 1, 1, Claim{Group: 1, Bytes: bytes})
	c.post(LaneKey{1, 202}, 1, 1, Claim{Group: 2, Bytes: bytes, Paced: true})
	c.wantStarts("a small payload, one without a pace, and another group's", 3)

	began := c.now
	for left := lanes - 1; left > 0 && c.now-began < 60_000; {
		c.finish(len(c.flying), time.Millisecond)
		at, _ := c.s.NextWake()
		c.wakesAt(at)
		started := c.start()
		if left -= started; started > 1 {
			t.Fatalf("%d copies start together", started)
		}
	}
	if took, want := c.now-began, Time((lanes-1)*bytes*1000/groupBytesPerSecond); took < want*9/10 || took > want*11/10 {
		t.Errorf("the copies took %d ms, want about %d", took, want)
	}
	if c.refused >= lanes {
		t.Errorf("%d claims were refused, want one for each waiting copy", c.refused)
	}
}

func TestClaimedRateHoldsForAttemptsThatStartedWithoutIt(t *testing.T) {
	c, k := beginClaims(t, Options{}), LaneKey{1, 1}
	c.post(k, 1, 10, Claim{Group: 1, Rate: 2})
	var started []Dispatch
	for d, ok := c.s.Next(c.now); ok; d, ok = c.s.Next(c.now) {
		started = append(started, d)
	}
	if len(started) < 2 {
		t.Fatalf("%d attempts start before the first claim", len(started))
	}
	for i, d := range started {
		if admitted := c.s.Admit(d.Item.ID, c.of[d.Item.ID]); admitted != (i == 0) {
			t.Fatalf("attempt %d is admitted: %t", i, admitted)
		} else if !admitted {
			c.s.Defer(d.Item.ID, c.of[d.Item.ID], c.now)
		}
	}
	c.wantStarts("the deferred attempts have nothing to refund", 0)
	after := func(ms Time, what string, want int) {
		t.Helper()
		c.now += ms
		c.s.Wake(c.now)
		c.wantStarts(what, want)
		c.finish(want, time.Millisecond)
	}
	after(400, "within the interval", 0)
	after(120, "after the interval", 1)
	for configured, want := range map[float64]float64{100: 2, 1: 1} {
		c.s.SetLimits(k, LaneLimits{Rate: configured}, c.now)
		c.now += 1100
		c.s.Wake(c.now)
		c.finish(c.start(), time.Millisecond)
		if v, _ := c.s.Lane(k, c.now); v.Limits.Rate != want {
			t.Errorf("with a configured rate of %g, the lane has %g", configured, v.Limits.Rate)
		}
	}
}
