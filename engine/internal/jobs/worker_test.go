package jobs

import (
	"testing"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/reads"
	"github.com/harepost/harepost/engine/job"
)

func TestJobCountsFirstAndThenAdvancesOneStepAtATime(t *testing.T) {
	const n = MaxStepDeliveries + 1
	c := coretest.New(t)
	s := New(c, reads.New(c, nil, nil), Options{JobsPerAccount: 1})
	a := coretest.NewAccount(t, c)
	for range n {
		coretest.Accept(t, c, a, "x")
	}
	j, err := s.StartJob(t.Context(), a, job.Cancel, delivery.Filter{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	for step, want := range []int64{0, MaxStepDeliveries, n} {
		s.stepAll(t.Context())
		if j, err = s.Job(a, j.ID); err != nil || j.Matched != n || j.Done != want {
			t.Fatalf("after step %d: %+v, %v; want %d of %d done", step, j, err, want, n)
		}
	}
	if pending := c.State().Pending(); j.Status != job.Done || pending != 0 {
		t.Errorf("the job is %s with %d deliveries pending, want done with 0", j.Status, pending)
	}
}
