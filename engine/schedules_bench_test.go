package engine

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/must"
)

// BenchmarkSchedules has 100,000 schedules on a real disk, of which 10,000 are due each hour. An
// operation lasts from their due time until the receiver has their last request. It also reports
// how long a restarted server takes to know all schedules.
func BenchmarkSchedules(b *testing.B) {
	stored, due := 100_000, 10_000
	if testing.Short() {
		stored, due = 1000, 100
	}
	target, received := rawReceiver(b)
	var clock wallClock
	start := stamp("2027-01-01 00:00Z")
	clock.set(time.Until(start))
	o, dir := testOptions(b, nil), b.TempDir()
	o.LogSegmentBytes, o.State, o.Now = 0, state.Options{}, clock.now
	trustSteps(&o)
	e, err := Open(dir, o)
	must.NoError(b, err)
	defer func() { must.NoError(b, e.Close()) }()
	a, s := newAccount(b, e), sendTo(target, benchBody())
	s.Sign = true
	send, err := e.ScheduledSend(b.Context(), a, s, 0)
	must.NoError(b, err)
	const creators = 250
	var creating sync.WaitGroup
	for first := range creators {
		creating.Go(func() {
			for i := first; i < stored; i += creators {
				succeeds(b)(e.Schedules().Update(b.Context(), a, e.Schedules().NewID(), true, func(s *ScheduleSettings) error {
					if s.Cron, s.Zone, s.Send = "0 0 1 7 *", "UTC", send; i < due {
						s.Cron, s.Zone = "0 * * * *", "America/New_York"
					}
					return nil
				}))
			}
		})
	}
	creating.Wait()
	must.NoError(b, e.Close())

	began := time.Now()
	e, err = Open(dir, o)
	must.NoError(b, err)
	active := e.core.Metrics.Set.GetOrCreateGauge("harepost_schedules_active", nil)
	awaitCondition(b, fmt.Sprint(stored, " schedules"), func() bool { return active.Get() == float64(stored) })
	startMillis := time.Since(began).Milliseconds()

	for hour := int64(1); b.Loop(); hour++ {
		clock.set(time.Until(start.Add(time.Duration(hour) * time.Hour)))
		e.schedules.Wake() // as its timer would
		awaitCondition(b, "the runs", func() bool { return received.Load() >= hour*int64(due) })
	}
	b.ReportMetric(float64(startMillis), "start-ms")
}
