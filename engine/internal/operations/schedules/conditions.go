package schedules

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/cron"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	// failingRuns is the number of overdue runs at which a schedule is failing. A frequent schedule's
	// runs leave its list long before they use up their attempts.
	failingRuns = 3

	// failingAfter is longer than a deploy. The run of a rare schedule is retried for hours before it is given up.
	failingAfter = 5 * time.Minute

	maxRunDelay = time.Minute    // a run that has waited longer is late
	missedFor   = 24 * time.Hour // how long a missed run is reported

	schedulesPerRead = 256
)

// Report adds the conditions of schedules to a survey.
func (s *Service) Report(survey *condition.Survey) error {
	return s.report(survey, func(c condition.Condition) {
		if c.Kind != condition.ScheduleLate || !s.core.IsCopy() {
			survey.Add(c)
		}
	})
}

// CountFailing returns the number of schedules that have the condition schedule_failing.
func (s *Service) CountFailing() (n int, err error) {
	err = s.report(&condition.Survey{Now: s.core.Now()}, func(c condition.Condition) {
		if c.Kind == condition.ScheduleFailing {
			n++
		}
	})
	return n, err
}

// report calls add with the conditions of the schedules. It skips the schedules of a suspended account,
// which are meant to wait.
func (s *Service) report(survey *condition.Survey, add func(condition.Condition)) (failure error) {
	for _, a := range s.core.AccountsOf(survey) {
		for from, _ := record.Schedules.Range(); from != nil && s.admit(a) == nil; {
			if err := s.core.Err(); err != nil {
				return err
			}
			page, next, err := s.readStored(a, from)
			survey.Examined(len(page))
			for i := range page {
				if failed := s.reportOne(a, &page[i], survey.Now, add); failed != nil {
					err = failed
				}
			}
			from = next
			if err != nil {
				failure = fmt.Errorf("check the schedules of %s: %w", a, err)
			}
		}
	}
	return failure
}

// A stored is a schedule as it was read. A malformed one has only its id.
type stored struct {
	record.Schedule
	isMalformed bool
}

// readStored reads a page of an account's schedules from a key on. next is nil after the last page.
func (s *Service) readStored(a account.ID, from []byte) (page []stored, next []byte, err error) {
	prefix, upper := record.Schedules.Range()
	err = s.core.Read(func(st *state.State) error {
		if !st.Records().Used() {
			return nil
		}
		return st.Records().Visit(a, from, upper, false, func(key, value []byte) (bool, error) {
			if len(page) == schedulesPerRead {
				next = slices.Clone(key)
				return false, nil
			}
			v, err := record.Schedules.Decode(slices.Clone(value), nil)
			v.ID = string(key[len(prefix):])
			page = append(page, stored{v, err != nil})
			return true, nil
		})
	})
	return page, next, err
}

func (s *Service) reportOne(a account.ID, read *stored, now time.Time, add func(condition.Condition)) error {
	v, receiver := &read.Schedule, ""
	raise := func(kind *condition.Kind, since time.Time, count int, verb, text string) {
		add(condition.Condition{
			Kind: kind, Subject: condition.Subject{Type: condition.OfSchedule, ID: v.ID, Account: uint64(a)}, Since: since, Count: int64(count),
			Cause: "The schedule " + v.ID + " " + text + ".", Command: condition.Command("schedules "+verb, v.ID), Receiver: receiver,
		})
	}
	if read.isMalformed {
		raise(condition.ScheduleFailing, time.Time{}, 1, "get", "cannot be read, so it does not run")
		return nil
	}
	applyZoneRules(v)
	if isDue(v, now.Add(-maxRunDelay)) {
		raise(condition.ScheduleLate, v.NextAt, 1, "get", "is late, because "+s.whyLate(a, v))
	}
	if now.Sub(v.MissedAt).Abs() < missedFor && makeUpRun(v.Recent) < 0 {
		text, count := "has missed a run", 1
		if i := slices.IndexFunc(v.Recent, isMissedRun); i >= 0 {
			count = v.Recent[i].Count
			text = "has missed " + phrase.Plural(count, "run", "runs") + ": " + reasonOf(&v.Recent[i])
		}
		raise(condition.ScheduleMissed, v.MissedAt, count, "run", text)
	}
	failed, err := s.failedRuns(a, v)
	if n := len(failed); n > 0 {
		runs := strings.TrimPrefix(phrase.Plural(n, "run has", "runs have"), "1 ")
		receiver = s.receiverOf(a, v.ID)
		raise(condition.ScheduleFailing, failed[n-1], n, "get", "is failing: its last "+runs+" not arrived")
	}
	return err
}

// receiverOf returns the destination of a schedule's runs, or "" if its send cannot be read.
func (s *Service) receiverOf(a account.ID, id string) string {
	var rec delivery.Record
	send, err := catalog.ObjectsOf(s.catalog, record.ScheduledSends).Get(a, id)
	if err != nil || (&delivery.Row{Record: send.Record}).DecodeRecord(&rec) != nil {
		return ""
	}
	return lane.NameOf(&rec).String()
}

// whyLate returns what a due run waits for, as a clause.
func (s *Service) whyLate(a account.ID, v *record.Schedule) string {
	if _, err := cron.Parse(v.Cron, v.Zone); err != nil {
		return "the leader cannot read its expression or lacks its time zone"
	}
	if _, _, err := s.readSend(key{a, v.ID}, false); err != nil {
		return "its send cannot be read"
	}
	if s.waitingFor(a, v) == "storage" {
		return "the storage is full"
	}
	return "its run waits for its turn, or for the account's rate limit"
}

func isMissedRun(r record.Run) bool { return r.Outcome == record.RunMissed }

// makeUpRun returns the index of the last run that was made on request, or -1 if a miss is later.
func makeUpRun(recent []record.Run) int {
	if i := slices.IndexFunc(recent, func(r record.Run) bool { return r.Manual || isMissedRun(r) }); i >= 0 && recent[i].Manual {
		return i
	}
	return -1
}

// failedRuns returns the planned times of the runs after the last that was delivered, newest first,
// if one of them was given up or has failed for failingAfter, or if failingRuns are overdue.
func (s *Service) failedRuns(a account.ID, v *record.Schedule) (planned []time.Time, err error) {
	if v.NextAt.IsZero() {
		return nil, nil
	}
	givenUp, retriedSince := false, time.Time{}
	for _, r := range listedRuns(v) {
		status, err := s.statusOf(a, r.Delivery)
		if err != nil {
			return nil, err
		}
		// A run that is gone was most likely delivered, and an earlier dead letter outlasts it.
		if status == delivery.Delivered || status == 0 && !r.Delivery.IsZero() {
			break
		}
		isInFirstAttempt := status == delivery.Queued && s.isRunning(r.Delivery)
		if status != 0 && status != delivery.Canceled && !isInFirstAttempt {
			planned, givenUp = append(planned, r.PlannedAt), givenUp || status.Dead()
		}
		if status == delivery.Retrying {
			retriedSince = r.PlannedAt
		}
	}
	if givenUp {
		return planned, nil
	}
	if len(planned) < failingRuns && retriedSince.IsZero() {
		return nil, nil
	}
	send, err := catalog.ObjectsOf(s.catalog, record.ScheduledSends).Get(a, v.ID)
	if isGone(err) {
		return nil, nil
	}
	due := s.core.Now().Add(-time.Duration(send.DelayMillis) * time.Millisecond)
	hasFailedLong := !retriedSince.IsZero() && due.Sub(retriedSince) >= failingAfter
	if planned = slices.DeleteFunc(planned, due.Before); err != nil || len(planned) < failingRuns && !hasFailedLong {
		return nil, err
	}
	return planned, nil
}
