package commands

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/nearest"
)

// How many conditions of one kind "harepost status" lists.
const (
	maxOfEachKind = 5
	maxOfOneKind  = 1000 // with --kind; the route's limit
)

// readConditions adds the server's list, and the total of each kind that it has cut off.
func (s *survey) readConditions() error {
	o := client.ConditionOptions{AllAccounts: s.isOperator && s.accountID == "", Kind: s.kind, Limit: maxOfEachKind}
	if s.kind != "" {
		o.Limit = maxOfOneKind
	}
	list, err := s.api.Conditions(s.ctx, o)
	if err != nil {
		return err
	}
	rows, err := s.api.Rows()
	if err != nil {
		return err
	}
	s.Conditions, s.hasList = append(s.Conditions, rows...), true
	for _, k := range list.Kinds {
		listed := 0
		for _, c := range list.Data {
			if c.Kind != k.Kind {
				continue
			}
			listed++
			e := conditionEntry(k.Kind, k.Severity, c.Cause, c.NextStep.Command)
			e.facts, e.advice = "since "+terminal.MomentText(&c.Since, s.now), c.NextStep.Text
			if a := c.Subject.Account; a != nil && o.AllAccounts {
				e.facts += ", account " + cmp.Or(a.Name, a.ID)
			}
			s.add(e)
		}
		if k.Total <= listed {
			continue
		}
		text, command := totalText(k.Title, k.Kind, terminal.CountText(int64(k.Total))), ""
		if k.Kind == s.kind {
			text += fmt.Sprintf("; these are the oldest %s", terminal.CountText(int64(listed)))
		} else {
			command = condition.Command("status --kind", k.Kind) + s.flags.AccountFlag()
		}
		s.add(conditionEntry(k.Kind, k.Severity, text+".", command))
	}
	return nil
}

// totalText sums up the conditions of a kind.
func totalText(title, kind, total string) string {
	return fmt.Sprintf("%s (%s): %s in all", title, kind, total)
}

// conditionEntry returns an entry for a kind. A newer server's kind is its own check, and its
// severity a warning unless this command knows it.
func conditionEntry(kind, severity, text, command string) entry {
	e := entry{finding: finding{condition.Severity(severity), kind, text, command}, kind: kind}
	if e.Severity != condition.Error && e.Severity != condition.Notice {
		e.Severity = condition.Warning
	}
	if k := condition.Find(kind); k != nil {
		e.Check = k.Check
	}
	return e
}

// unknownKind returns the error for a value of --kind.
func unknownKind(text string) error {
	var names []string
	for _, k := range condition.Kinds {
		names = append(names, k.Name)
	}
	hint := cmp.Or(nearest.Question(nearest.Names(text, names)), "; the kinds are "+strings.Join(names, ", "))
	return exit.Usagef("--kind %q is not a kind of condition%s", text, hint)
}
