package accounts

import (
	"fmt"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/phrase"
)

// ReportSuspended is the condition.Reporter of suspended accounts.
func (s *Service) ReportSuspended(survey *condition.Survey) error {
	for _, a := range s.core.AccountsOf(survey) {
		owner, _ := s.core.State().Directory().Account(a)
		if !owner.Suspended {
			continue
		}
		pending := s.core.State().PendingOf(a)
		survey.Add(condition.Condition{
			Kind: condition.AccountSuspended, Subject: condition.Subject{Type: condition.OfAccount, ID: a.String(), Account: uint64(a)}, Count: pending,
			Cause:   fmt.Sprintf("The account %s is suspended, so its sends are refused; %s.", owner.Name, phrase.Plural(pending, "delivery waits", "deliveries wait")),
			Command: condition.Command("accounts set --resume", a.String()),
		})
	}
	return nil
}
