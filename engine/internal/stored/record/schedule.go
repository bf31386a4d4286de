package record

import (
	"errors"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// A Schedule is the small part of a schedule, which each run rewrites and a new leader reads.
type Schedule struct {
	ID                    string
	Cron, Zone            string // as given
	Paused, SkipIfPending bool
	CreatedAt, UpdatedAt  time.Time

	NextAt      time.Time // zero if it is paused, or has no further time
	PlannedFrom time.Time // the leader's time when it computed NextAt

	Made, Skipped, Missed int         // the numbers of runs
	MissedAt              time.Time   // when Missed last grew
	Last                  delivery.ID // of the last run that was made
	Recent                []Run       // newest first
}

// A Run is a run that was made, or consecutive ones that were not.
type Run struct {
	PlannedAt time.Time // of the first
	Outcome   string    // RunMade, RunSkipped or RunMissed
	Count     int
	Manual    bool
	Delivery  delivery.ID // if it was made
	Reason    string      // if it was missed for another cause than being overtaken by the next
}

// The outcomes of a run. They are stored.
const (
	RunMade    = "made"
	RunSkipped = "skipped"
	RunMissed  = "missed"
)

// A ScheduledSend is the part of a schedule that lists and runs read.
type ScheduledSend struct {
	ID, Description string

	// The search reads these parts of the target without a key.
	URL, Host string
	Port      uint16

	Record      []byte // a delivery.Record without its id and times
	DelayMillis int

	// The limits of its flow.
	Rate                             float64
	Parallelism, Quota, QuotaSeconds int
}

// maxSchedules is the number of an account's schedules.
const maxSchedules = 100_000

// The three records of a schedule have its id, and are written by one command.
var (
	Schedules = Declare(Kind[Schedule]{
		Prefix: 'c', Name: "schedule", Plural: "schedules", Protocol: protocol.Release0_3,
		MaxCount: maxSchedules, MaxBytes: 12 << 10,
		ID:     func(s *Schedule) string { return s.ID },
		Parts:  []Prefix{ScheduledSends.Prefix, ScheduledBodies.Prefix},
		Fields: scheduleFields,
		Agrees: func(s *Schedule, get Getter) error {
			if get(ScheduledSends.Named(s.ID)) == nil || get(ScheduledBodies.Named(s.ID)) == nil {
				return errors.New("its send is missing")
			}
			return nil
		},
		Describe: func(a account.ID, old, s *Schedule) *audit.Entry {
			if s != nil {
				return nil // package schedules describes it, with its send
			}
			return audit.New(a, audit.ScheduleDeleted, old.ID, "")
		},
	})
	ScheduledSends = Declare(Kind[ScheduledSend]{
		Prefix: 'C', Name: "schedule's send", Plural: "schedules", Protocol: protocol.Release0_3,
		MaxCount: maxSchedules, MaxBytes: 1 << 20,
		ID:     func(s *ScheduledSend) string { return s.ID },
		Fields: scheduledSendFields,
	})
	ScheduledBodies = Declare(Kind[Blob]{
		Prefix: 'B', Name: "schedule's body", Plural: "schedules", Protocol: protocol.Release0_3,
		MaxCount: maxSchedules, MaxBytes: 1 << 30, // the API and the log have lower limits
		Fields: blobFields,
	})
)

func scheduleFields(c *codec.Coder, s *Schedule) {
	c.String(&s.ID)
	c.String(&s.Cron)
	c.String(&s.Zone)
	c.Bool(&s.Paused)
	c.Bool(&s.SkipIfPending)
	c.Time(&s.CreatedAt)
	c.Time(&s.UpdatedAt)
	c.Time(&s.NextAt)
	c.Time(&s.PlannedFrom)
	c.Int(&s.Made)
	c.Int(&s.Skipped)
	c.Int(&s.Missed)
	c.Time(&s.MissedAt)
	c.Fixed(s.Last[:])
	for i := range codec.List(c, &s.Recent) {
		r := &s.Recent[i]
		c.Time(&r.PlannedAt)
		c.String(&r.Outcome)
		if r.Outcome == RunMade {
			c.Fixed(r.Delivery[:])
		}
		c.Int(&r.Count)
		c.Bool(&r.Manual)
		c.String(&r.Reason)
	}
}

func scheduledSendFields(c *codec.Coder, s *ScheduledSend) {
	c.String(&s.ID)
	c.String(&s.Description)
	c.String(&s.URL)
	c.String(&s.Host)
	c.Uint16(&s.Port)
	c.Int(&s.DelayMillis)
	c.Float64(&s.Rate)
	c.Int(&s.Parallelism)
	c.Int(&s.Quota)
	c.Int(&s.QuotaSeconds)
	c.Secret(func(c *codec.Coder) { c.Rest(&s.Record) })
}
