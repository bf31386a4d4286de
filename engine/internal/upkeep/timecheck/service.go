package timecheck

import (
	"context"
	"fmt"
	"time"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/clock"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/wake"
)

const (
	checkInterval = time.Second
	saveInterval  = time.Minute
)

// Hooks notify the dispatcher. The check calls them.
type Hooks struct {
	WentBack func() // after core.Now has gone back
	Certain  func() // at each check while the clock is not doubted for being ahead
}

// A Service watches the clock of one engine. It is safe for concurrent use.
type Service struct {
	core  *core.Core
	fs    vfs.FS
	path  string
	hooks Hooks

	checkNow, saveNow, repairNow chan struct{}

	lead time.Duration // as last logged; owned by the check
}

// New returns a Service, and loads the core's clock from the file at path.
func New(c *core.Core, fs vfs.FS, path string, h Hooks) *Service {
	if err := c.Clock.Load(fs, path); err != nil && !oserror.IsNotExist(err) {
		c.Logger.Warn("the saved time cannot be read, so the clock is compared with the newest delivery", "file", path, "error", err)
	}
	return &Service{core: c, fs: fs, path: path, hooks: h,
		checkNow: make(chan struct{}, 1), saveNow: make(chan struct{}, 1), repairNow: make(chan struct{}, 1)}
}

// Witness shows the clock the latest time in newly applied entries.
func (s *Service) Witness(entries []state.Entry) {
	if at := latest(entries); at != 0 {
		s.core.Clock.Witness(at)
	}
}

// Replayed is Witness for the entries that a start replays. After a crash, they may show a leap
// that the clock's file lacks.
func (s *Service) Replayed(entries []state.Entry) { s.core.Clock.Replayed(latest(entries)) }

func latest(entries []state.Entry) (at int64) {
	for i := range entries {
		at = max(at, timeOf(&entries[i]))
	}
	return at
}

// timeOf returns when the leader accepted, attempted, replayed or changed an entry's deliveries, or 0.
func timeOf(e *state.Entry) int64 {
	switch {
	case e.InMemory != nil:
		return e.InMemory.ID.UnixMilli()
	case len(e.Deliveries) > 0:
		return e.Deliveries[0].ID.UnixMilli()
	case e.Effect != nil:
		switch kind, r, _ := command.Parse(e.Command); kind { // valid, since it has been applied
		case command.KindControl:
			c, _ := command.ReadControl(&r)
			return c.At
		case command.KindAmend:
			c, _ := command.ReadAmend(&r)
			return c.At
		case command.KindRedeliver:
			c, _ := command.ReadRedeliver(&r)
			return c.Step.At
		}
	}
	return e.Attempted.At
}

// BeginTerm compares the clock with the data. The applier calls it before the node accepts sends.
func (s *Service) BeginTerm(st *state.State) {
	s.core.Clock.BeginTerm(func() int64 {
		newest, err := st.NewestBefore(s.core.Now().Add(clock.Tolerance).UnixMilli())
		if err != nil {
			s.core.Logger.Error("some deliveries cannot be read to check the clock", "error", err)
		}
		return newest
	})
	wake.Signal(s.checkNow)
	wake.Signal(s.saveNow)
}

// Tasks returns the background work of the service.
func (s *Service) Tasks() []runner.Task {
	return []runner.Task{
		{Name: "clock_check", Every: checkInterval, Step: runner.Infallible(s.check), Wake: s.checkNow},
		{Name: "clock_save", Every: saveInterval, Step: runner.Periodic(func(context.Context) error { return s.Save() }), Wake: s.saveNow},
		{Name: "clock_repair", Every: checkInterval, Leader: true, Step: s.repair, Wake: s.repairNow},
	}
}

// check reacts to the clock's changes.
func (s *Service) check() {
	c := s.core
	wentBack, lead := c.Clock.Check(), c.Clock.Lead()
	leapt := (lead - s.lead).Abs() > clock.Tolerance
	switch {
	case leapt && c.Clock.MayHaveBeenOff():
		c.Logger.Warn("the server was off, or the clock has jumped ahead: nothing is deleted or expires by the new time for an hour; correct the clock if it is wrong",
			"leapt", lead.Round(time.Second), "trusted_time", c.TrustedNow().UTC())
	case leapt && lead > 0:
		c.Logger.Error("the clock has jumped ahead: nothing is deleted or expires by the new time for an hour; correct the clock if it is wrong",
			"leapt", lead.Round(time.Second), "trusted_time", c.TrustedNow().UTC())
	case leapt && lead < 0:
		c.Logger.Error("the clock has jumped back: the server keeps its own time and deletes nothing by age for an hour; correct the clock if it is wrong",
			"leapt", -lead.Round(time.Second), "own_time", c.Now().UTC())
	case leapt:
		c.Logger.Info("the clock is trusted again")
	case wentBack:
		c.Logger.Warn("the clock had jumped ahead and was corrected")
	}
	if leapt {
		s.lead = lead
	}
	if wentBack {
		s.hooks.WentBack()
	}
	if lead <= 0 {
		s.hooks.Certain()
	}
	if leapt || wentBack {
		wake.Signal(s.saveNow)
		wake.Signal(s.repairNow)
	}
}

// Save writes the clock's file. Apart from its task, only the shutdown may call it.
func (s *Service) Save() error {
	if err := s.core.Clock.Save(s.fs, s.path); err != nil {
		return fmt.Errorf("the time cannot be saved, so the next start may not trust the clock for an hour: %w", err)
	}
	return nil
}
