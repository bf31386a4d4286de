package jobs

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
)

func TestBusyApplicationGetsAFifthOfTheWorker(t *testing.T) {
	var s shares
	busy, idle := appKey{1, fanout.ID{1}, false}, appKey{1, fanout.ID{2}, false}
	start := time.Unix(1_800_000_000, 0)
	var used time.Duration
	for now := start; now.Before(start.Add(10 * time.Second)); now = now.Add(time.Millisecond) {
		round := now
		for range 10 { // endpoints
			if s.wait(busy, round) <= 0 {
				s.charge(busy, 2*time.Millisecond)
				now, used = now.Add(2*time.Millisecond), used+2*time.Millisecond
			}
		}
		if s.endRound(round); s.wait(idle, now) > 0 {
			t.Fatal("an application that used no time must rest")
		}
	}
	if used != 2*time.Second {
		t.Errorf("used %v of 10s", used)
	}
}
