package script

import (
	"math"
	"testing"
	"testing/synctest"
)

func TestPlanFitsItsBytesOrIsTheSmallest(t *testing.T) {
	smallest := PlanFor(1, 0)
	if smallest.Processes() != 3 || smallest.MaxScriptBytes() != baseMemory {
		t.Errorf("the smallest plan is %+v", smallest)
	}
	for wanted := 1; wanted <= 64; wanted++ {
		for bytes := int64(1); bytes < 1<<35; bytes += 1 + bytes/9 {
			p := PlanFor(wanted, bytes)
			if p.Bytes() > bytes && p != smallest || p.Proven > wanted || p.Proven > 1 && p.MaxScriptBytes() < memoryFor(usualPayloadBytes) {
				t.Fatalf("%d children in %d bytes: %+v", wanted, bytes, p)
			}
		}
		if p := PlanFor(wanted, math.MaxInt64); p.Proven != wanted || p.MaxScriptBytes() != memoryFor(MaxPayloadBytes) {
			t.Errorf("%d children without a budget: %+v", wanted, p)
		}
	}
}

func TestResizedClassRunsAsManyCallsAsItHasPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop, started := &NewPool(Options{Children: 2}).proven, make(chan struct{}), make(chan bool, 5)
		defer close(stop)
		for range cap(started) {
			go func() { _, ok := c.take(&call{job: &Job{}}, stop); started <- ok }()
		}
		want := func(when string, n int) {
			t.Helper()
			if synctest.Wait(); len(started) != n {
				t.Fatalf("%s, %d calls have started, want %d", when, len(started), n)
			}
		}
		want("with two places", 2)
		c.resize(1, quickChildBytes)
		c.give(nil)
		want("after the lost place was given back", 2)
		c.give(nil)
		want("after the remaining one was", 3)
		c.resize(3, quickChildBytes)
		want("with two more places", 5)
	})
}
