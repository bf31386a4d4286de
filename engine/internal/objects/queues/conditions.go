package queues

import (
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/internal/phrase"
)

// Report adds the conditions of queues to a survey.
func (s *Service) Report(survey *condition.Survey) error {
	var failure error
	for _, a := range s.core.AccountsOf(survey) {
		list, err := s.List(a)
		for i := range list {
			report(survey, a, &list[i])
		}
		if len(list) >= lane.MaxQueues*4/5 { // sends create them, and nothing deletes them
			survey.Add(condition.Condition{
				Kind: condition.LimitNear, Subject: condition.Subject{Type: condition.OfAccount, ID: a.String(), Account: uint64(a)}, Count: int64(len(list)),
				Cause: fmt.Sprintf("The account has %d of at most %d queues.", len(list), lane.MaxQueues), Command: condition.Command("queues list"),
			})
		}
		if err != nil {
			failure = fmt.Errorf("read the queues of %s: %w", a, err)
		}
	}
	return failure
}

// report adds the condition of a queue, if it has one. The batch that ends a turn gives the next, so
// a backlog without a turn would never move.
func report(survey *condition.Survey, a account.ID, q *lane.Queue) {
	survey.Examined(1)
	if !q.Paused && (q.Lag == 0 || q.Active > 0) {
		return
	}
	c := condition.Condition{Subject: condition.Subject{Type: condition.OfQueue, ID: q.Name, Account: uint64(a)}, Count: q.Lag}
	waiting := phrase.Plural(q.Lag, "delivery waits", "deliveries wait")
	if q.Paused {
		c.Kind, c.Since, c.Command = condition.QueuePaused, q.UpdatedAt, condition.Command("queues resume", q.Name)
		c.Cause = fmt.Sprintf("The queue %s is paused; %s.", q.Name, waiting)
	} else {
		c.Kind, c.Command = condition.DeliveriesOverdue, condition.Command("queues get", q.Name)
		c.Cause = fmt.Sprintf("No delivery of the queue %s has its turn; %s.", q.Name, waiting)
	}
	survey.Add(c)
}
