package retention

import (
	"testing"
	"time"
)

// After a leap the clock is not trusted for an hour, so correcting it in time loses no data.
func TestClockLeapDropsNothingForAWhile(t *testing.T) {
	begin := time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	g := leapGuard{last: begin}
	now := begin
	minute := func() bool { now = now.Add(time.Minute); ok, _ := g.check(now); return ok }
	for range 100 {
		if !minute() {
			t.Fatal("a steady clock is not trusted")
		}
	}
	now = now.Add(10 * 24 * time.Hour)
	if ok, leapt := g.check(now); ok || leapt < 10*24*time.Hour {
		t.Errorf("a leap of ten days: trusted %v, leapt %v", ok, leapt)
	}
	for i := range 59 {
		if minute() {
			t.Fatalf("the clock is trusted after only %d minutes", i+1)
		}
	}
	now = now.Add(-10 * 24 * time.Hour) // corrected in the last minute
	if !minute() {
		t.Error("the corrected clock is not trusted")
	}
	now = now.Add(5 * time.Hour) // a leap that is not corrected
	g.check(now)
	for range 59 {
		minute()
	}
	if !minute() {
		t.Error("the clock is not trusted an hour after the leap")
	}
}
