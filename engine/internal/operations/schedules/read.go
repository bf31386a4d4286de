package schedules

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/cron"
)

// A Schedule is a schedule as its owner sees it.
type Schedule struct {
	ID string
	Settings
	Location             *time.Location // from Zone or the expression
	CreatedAt, UpdatedAt time.Time

	Upcoming   []time.Time // empty while it is paused; the first has passed while a run waits
	WaitingFor string      // for a run that waits: "suspension", "storage" or "turn"

	Made, Skipped, Missed int
	MissedAt              time.Time // when a run was last counted as missed
	Recent                []Run     // newest first
}

// A Run is an entry of a schedule's list of runs.
type Run struct {
	PlannedAt time.Time // of the first, if it stands for several
	Outcome   string    // "made", "skipped" or "missed"
	Count     int
	Manual    bool
	Delivery  delivery.ID     // if it was made
	Reason    string          // if it was missed
	Status    delivery.Status // of its delivery; 0 if it has none, or that is no longer kept
}

// ReadOptions select the optional parts of a schedule.
type ReadOptions struct {
	Body    bool
	AllRuns bool // otherwise Recent ends with the last run that was made, and Upcoming has three times
}

// upcomingTimes returns the length of Schedule.Upcoming.
func (o ReadOptions) upcomingTimes() int {
	if o.AllRuns {
		return 5
	}
	return 3
}

// Get returns a schedule, or ErrNotFound.
func (s *Service) Get(ctx context.Context, a account.ID, id string, o ReadOptions) (view Schedule, err error) {
	k := key{a, id}
	err = s.withLock(ctx, k, func() error { // so that its records belong together
		v, err := s.read(k)
		if err == nil {
			view, err = s.view(k, &v, o)
		}
		return err
	})
	return view, err
}

// read returns a stored schedule, with its next time by this node's zone rules.
func (s *Service) read(k key) (record.Schedule, error) {
	v, err := catalog.ObjectsOf(s.catalog, record.Schedules).Get(k.account, k.id)
	if err == nil {
		applyZoneRules(&v)
	}
	return v, err
}

// maxPageBytes ends a page with large bodies early.
const maxPageBytes = 1 << 20

// List returns up to limit schedules in the order of their ids, starting after an id. next is the id
// after which the following page starts, or empty.
func (s *Service) List(ctx context.Context, a account.ID, after string, limit int, o ReadOptions) (list []Schedule, next string, err error) {
	page, err := catalog.ObjectsOf(s.catalog, record.Schedules).List(a, fanout.Cursor[string]{From: after, Limit: limit}, nil)
	if err != nil {
		return nil, "", err
	}
	size := 0
	for i := range page.Items {
		if size >= maxPageBytes {
			return list, next, nil
		}
		next = page.Items[i].ID
		if view, err := s.Get(ctx, a, next, o); err == nil {
			list, size = append(list, view), size+len(view.Send.Body)
		} else if !isGone(err) {
			return nil, "", err
		}
	}
	if page.Done {
		next = ""
	}
	return list, next, nil
}

// view completes a stored schedule. The caller must hold its lock.
func (s *Service) view(k key, v *record.Schedule, o ReadOptions) (view Schedule, err error) {
	view = Schedule{
		ID: v.ID, Settings: settingsOf(v), Location: time.FixedZone(v.Zone, 0), CreatedAt: v.CreatedAt, UpdatedAt: v.UpdatedAt,
		WaitingFor: s.waitingFor(k.account, v), Made: v.Made, Skipped: v.Skipped, Missed: v.Missed, MissedAt: v.MissedAt,
	}
	if view.Send, view.Description, err = s.readSend(k, o.Body); err != nil {
		return Schedule{}, err
	}
	if !v.NextAt.IsZero() {
		view.Upcoming = append(view.Upcoming, v.NextAt)
	}
	if times, err := cron.Parse(v.Cron, v.Zone); err == nil { // otherwise this node lacks the zone
		view.Location = times.Zone()
		for at := maxTime(v.NextAt, s.core.Now()); !v.NextAt.IsZero() && len(view.Upcoming) < o.upcomingTimes(); {
			if at = nextAfter(v, times, at); at.IsZero() {
				break
			}
			view.Upcoming = append(view.Upcoming, at)
		}
	}
	for _, r := range listedRuns(v) {
		status, err := s.statusOf(k.account, r.Delivery)
		if err != nil {
			return Schedule{}, err
		}
		view.Recent = append(view.Recent, Run{r.PlannedAt, r.Outcome, r.Count, r.Manual, r.Delivery, reasonOf(&r), status})
		if r.Outcome == record.RunMade && !o.AllRuns {
			break
		}
	}
	return view, nil
}

// reasonOf returns why a run was missed, or "".
func reasonOf(r *record.Run) string {
	if r.Outcome == record.RunMissed && r.Reason == "" {
		return "a later time came before the run could be made, as after downtime"
	}
	return r.Reason
}

// Matching returns the number of schedules whose targets c would change by their prefix, and the id of
// the first.
func (s *Service) Matching(a account.ID, c *amend.Change) (n int, first string, err error) {
	lower, upper := record.ScheduledSends.Range()
	err = s.core.Read(func(st *state.State) error {
		return st.Records().Visit(a, lower, upper, false, func(_, value []byte) (bool, error) {
			send, err := record.ScheduledSends.Decode(value, nil)
			if err == nil && amend.HasPrefix(c, send.URL, send.Host, send.Port) {
				n++
				if n == 1 {
					first = strings.Clone(send.ID)
				}
			}
			return true, err
		})
	})
	return n, first, err
}

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (s *Service) waitingFor(a account.ID, v *record.Schedule) string {
	switch err := s.core.Space.Ready(); {
	case !isDue(v, s.core.Now()):
		return ""
	case s.core.IsCopy():
		return "copy"
	case s.admit(a) != nil:
		return "suspension"
	case errors.Is(err, core.ErrDiskFull), errors.Is(err, core.ErrStorageFull):
		return "storage"
	}
	return "turn"
}

// statusOf returns the status of a delivery, or 0 if there is none with the id.
func (s *Service) statusOf(a account.ID, id delivery.ID) (status delivery.Status, err error) {
	if id.IsZero() {
		return 0, nil
	}
	err = s.core.Read(func(st *state.State) error {
		found, err := st.Find(a, id)
		status = found.Status
		return err
	})
	if errors.Is(err, state.ErrNotFound) {
		return 0, nil
	}
	return status, err
}
