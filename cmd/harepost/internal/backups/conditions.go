package backups

import (
	"cmp"
	"fmt"
	"time"

	"github.com/harepost/harepost/internal/condition"
)

// maxDelay is how late a scheduled backup may be before that is an error.
const maxDelay = 2 * time.Hour

// ReportConditions is the condition.Reporter of the scheduled backups.
func (s *Scheduler) ReportConditions(survey *condition.Survey) error {
	s.mu.Lock()
	p := s.progress
	s.mu.Unlock()
	c := condition.Condition{Subject: condition.Subject{Type: condition.OfBackups}, Command: condition.Command("backup --now")}
	if late := p.overdue(survey.Now); late > 0 {
		c.Since = survey.Now.Add(-late)
	}
	switch err, isOverdue := cmp.Or(p.failure, p.blocked), p.overdue(survey.Now) > maxDelay; {
	case isOverdue && err != nil:
		c.Kind, c.Cause = condition.BackupOverdue, fmt.Sprintf("The scheduled backup is over two hours late: %.500s.", err)
	case isOverdue:
		c.Kind, c.Cause = condition.BackupOverdue, "The scheduled backup is over two hours late, and still running."
	case err != nil:
		c.Kind, c.Cause = condition.BackupFailing, fmt.Sprintf("The last backup had an error: %.500s.", err)
	default:
		return nil
	}
	survey.Add(c)
	return nil
}
