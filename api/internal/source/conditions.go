package source

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/phrase"
)

// maxLag is how long a request may wait at its source without a condition.
const maxLag = time.Minute

// A finding is a condition that a reader has found.
type finding struct {
	kind  *condition.Kind
	since time.Time // zero if unknown
	count int64
	text  string // the end of a sentence about the source
}

// ReportConditions is the condition.Reporter of the sources.
func (set *Set) ReportConditions(survey *condition.Survey) error {
	for _, s := range set.All {
		st := s.Status()
		st.Account = s.accountID() // also if its database has never been reached
		add := func(kind *condition.Kind, since time.Time, count int64, command, format string, args ...any) {
			survey.Add(condition.Condition{
				Kind: kind, Subject: condition.Subject{Type: condition.OfSource, ID: st.Name, Account: uint64(st.Account)},
				Since: since, Count: count, Cause: "The source " + st.Name + " " + fmt.Sprintf(format, args...) + ".", Command: command,
			})
		}
		list := condition.Command("sources list")
		switch isLate := st.Lag() > maxLag; {
		case st.State == Failing:
			add(condition.SourceFailing, st.Since, st.Pending, list, "cannot be read: %.500s", st.Reason)
		case isLate && st.Reason != "":
			add(condition.SourceLagging, st.Oldest, st.Pending, list, "has requests that have to wait: %.500s", st.Reason)
		case isLate:
			add(condition.SourceLagging, st.Oldest, st.Pending, list, "has requests that are older than a minute")
		}
		for _, f := range st.findings {
			add(f.kind, f.since, f.count, list, "%.700s", f.text)
		}
		if st.Refused > 0 {
			add(condition.SourceRefused, time.Time{}, st.Refused, condition.Command("sources refused", st.Name),
				"has %s", phrase.Plural(st.Refused, "refused request", "refused requests"))
		}
	}
	return nil
}
