package schedules

import (
	"context"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/keylock"
	"github.com/harepost/harepost/internal/wake"
)

// An Intake turns runs into deliveries.
type Intake interface {
	// Prepare sets Accepts or Err in runs of one account. It may commit other commands first.
	Prepare(ctx context.Context, term uint64, a account.ID, runs []*RunRequest)
}

// A RunRequest asks for the deliveries of one run.
type RunRequest struct {
	ScheduleID string
	Number     int // of the runs that were made before
	PlannedAt  time.Time
	NextAt     time.Time // of the schedule's next run; zero if it has none
	Send       Template

	// Accepts has at least one command. The schedule is advanced by the last, so the intake must
	// leave out any other that an earlier try has committed.
	Accepts []core.Command
	Err     error
}

// AttachedBytes bounds what the advanced schedule adds to the last of the accepts.
const AttachedBytes = 16 << 10

// A Service holds the schedules of all accounts. It is safe for concurrent use.
type Service struct {
	core      *core.Core
	intake    Intake
	isRunning func(delivery.ID) bool // an attempt is in flight

	catalog *catalog.Service

	locks   keylock.Locks[key] // taken before the catalog's
	table   timetable
	changed chan struct{} // wakes the task

	// Owned by the task.
	refillAt time.Time // when it tries again to read all schedules, or zero
	fillErr  error     // why

	runs   map[string]*metrics.Counter // by outcome
	errors *metrics.Counter
}

// New returns a Service, and registers its metrics.
func New(c *core.Core, objects *catalog.Service, in Intake, isRunning func(delivery.ID) bool) *Service {
	s := &Service{
		core: c, intake: in, isRunning: isRunning, changed: make(chan struct{}, 1), runs: make(map[string]*metrics.Counter),
		catalog: objects,
		errors:  c.Metrics.Set.NewCounter("harepost_schedule_errors_total"),
	}
	for _, outcome := range [...]string{record.RunMade, record.RunSkipped, record.RunMissed} {
		s.runs[outcome] = c.Metrics.Set.NewCounter(`harepost_schedule_runs_total{outcome="` + outcome + `"}`)
	}
	c.Metrics.Set.NewGauge("harepost_schedules_active", func() (n float64) {
		s.table.each(func(_ account.ID, schedules int, _ time.Time) { n += float64(schedules) })
		return n
	})
	c.Metrics.Set.NewGauge("harepost_schedule_lag_seconds", func() float64 { return s.lag().Seconds() })
	return s
}

// lag returns for how long the oldest due run has waited. A suspended account's are meant to wait.
func (s *Service) lag() (longest time.Duration) {
	now := s.core.Now()
	s.table.each(func(a account.ID, _ int, first time.Time) {
		if late := now.Sub(first); late > longest && s.admit(a) == nil {
			longest = late
		}
	})
	return longest
}

// admit returns an error if an account is deleted or suspended.
func (s *Service) admit(a account.ID) error {
	switch owner, exists := s.core.State().Directory().Account(a); {
	case !exists:
		return core.ErrUnauthorized
	case owner.Suspended:
		return core.ErrSuspended
	}
	return nil
}

// Wake makes the engine look for due runs.
func (s *Service) Wake() { wake.Signal(s.changed) }

// Forget frees the memory of a deleted account.
func (s *Service) Forget(a account.ID) { s.table.forget(a) }

// withLock calls fn while it holds the lock of a schedule.
func (s *Service) withLock(ctx context.Context, k key, fn func() error) error {
	if err := s.locks.Lock(ctx, k); err != nil {
		return err
	}
	defer s.locks.Unlock(k)
	return fn()
}
