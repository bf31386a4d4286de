package raftstore

import (
	"testing"
	"time"
)

func TestLeaderViewCatchesUpAfterEachAbsence(t *testing.T) {
	v, now := leaderView{timeout: time.Second}, time.Now()
	for _, step := range []struct {
		what               string
		after              time.Duration
		committed, applied uint64
		want               bool
	}{
		{"a heartbeat has no position", 0, 0, 0, false},
		{"far behind", 0, 900, 0, false},
		{"the leader has moved on", 0, 1500, 900, false},
		{"near", 0, 1510, 1500, false},
		{"reached", 0, 1512, 1510, true},
		{"a burst", 0, 1700, 1512, true},
		{"a heartbeat after an absence", time.Second, 0, 1700, false},
		{"nothing was missed", 0, 1700, 1700, true},
	} {
		now = now.Add(step.after)
		v.observe(now, step.committed, step.applied)
		if got := v.caughtUp(now, step.applied); got != step.want {
			t.Errorf("%s: caught up is %v", step.what, got)
		}
	}
	if v.caughtUp(now.Add(time.Second), 1700) {
		t.Error("caught up with a silent leader")
	}
}
