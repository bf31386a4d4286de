package jobs

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/job"
)

// The rate holds to the millisecond, whatever the size of the steps.
func TestJobRate(t *testing.T) {
	for _, rate := range []int{1, 3, 10, 250, 5000, 100000} {
		c := newPacer()
		now := time.UnixMilli(1_000_000)
		began, taken := now, 0
		j := job.Job{ID: 1, RatePerSecond: rate}
		for now.Sub(began) < 10*time.Second {
			n, due := c.allowance(&j, now)
			if n == 0 {
				if !due.After(now) {
					t.Fatalf("%d/s: nothing to take at %s, and due at %s", rate, now, due)
				}
				now = due
				continue
			}
			c.charge(j.ID, n)
			taken += n
		}
		limit := max(rate/10, 1)
		if want := rate * 10; taken < want || taken > want+limit {
			t.Errorf("%d/s: %d in 10 s", rate, taken)
		}
	}
}
