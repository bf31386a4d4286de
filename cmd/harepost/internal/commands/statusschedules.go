package commands

import (
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// maxRunDelay is how long the run of a schedule may wait before "harepost status" reports it.
const maxRunDelay = time.Minute

// checkQueues reports paused queues. No route lists the queues of all accounts.
func (s *survey) checkQueues() error {
	if s.acrossAccounts() != "" {
		if s.pausedQueues > 0 {
			s.addWarning("queue", "harepost queues list --account-id ACCOUNT", "%s paused", terminal.Plural(s.pausedQueues, "queue is", "queues are"))
		}
		return nil
	}
	queues, err := s.api.Queues(s.ctx)
	n := 0
	for _, q := range queues {
		if !q.Paused {
			continue
		}
		if n++; n <= maxFindings {
			s.addWarning("queue", s.commandFor("", "queues resume", terminal.Word(q.Name)), "queue %s is paused; %s", q.Name, terminal.Plural(q.Lag, "delivery waits", "deliveries wait"))
		}
	}
	if n > maxFindings {
		s.addWarning("queue", s.commandFor("", "queues list"), "%s are paused", countOfMore(n, false, "queues"))
	}
	return err
}

// checkSchedules reports late runs, and the missed ones of the last day, in one page of schedules.
func (s *survey) checkSchedules() error {
	if s.acrossAccounts() != "" {
		if s.scheduleLag > maxRunDelay {
			s.addWarning("schedule", "harepost schedules list --account-id ACCOUNT", "a scheduled run is late by %s", terminal.ShortDuration(s.scheduleLag))
		}
		return nil
	}
	page, err := s.api.SchedulesPage(s.ctx, client.MaxPage, "")
	n := 0
	for _, v := range page.Data {
		var text string
		switch {
		case v.WaitingFor != "" && v.NextRunAt != nil && s.now.Sub(*v.NextRunAt) > maxRunDelay:
			text = "is late by " + terminal.ShortDuration(s.now.Sub(*v.NextRunAt)) + ", waiting for " + v.WaitingFor
		case s.now.Sub(v.LastMissedAt) < 24*time.Hour:
			text = "has missed runs, last noticed " + terminal.MomentText(&v.LastMissedAt, s.now)
		default:
			continue
		}
		if n++; n <= maxFindings {
			s.addWarning("schedule", s.commandFor("", "schedules get", terminal.Word(v.ID)), "schedule %s %s", v.ID, text)
		}
	}
	if n > maxFindings {
		s.addWarning("schedule", s.commandFor("", "schedules list"), "%s are late or have missed runs", countOfMore(n, page.NextCursor != nil, "schedules"))
	}
	if page.NextCursor != nil {
		s.Unchecked = append(s.Unchecked, "further schedules")
	}
	return err
}
