package reads

import (
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/phrase"
)

// maxDeadLetters bounds the dead letters of an account that are counted.
const maxDeadLetters = 100

// ReportDeadLetters is the condition.Reporter of the accounts that have dead letters.
func (r *Reader) ReportDeadLetters(s *condition.Survey) (failure error) {
	for _, a := range r.core.AccountsOf(s) {
		if err := r.core.Read(func(st *state.State) error { return reportDeadLetters(s, st, a) }); err != nil {
			failure = fmt.Errorf("read the dead letters of %s: %w", a, err)
		}
	}
	return failure
}

func reportDeadLetters(s *condition.Survey, st *state.State, a account.ID) error {
	page, err := st.List(a, &delivery.Filter{Dead: true}, delivery.ID{}, maxDeadLetters)
	s.Examined(len(page.Deliveries))
	// A resend of release 0.2.0 is a delivery of its own, and leaves the failed one as it is.
	dead := slices.DeleteFunc(page.Deliveries, func(d delivery.Delivery) bool {
		if d.Message.ID.IsZero() {
			return false
		}
		arrived, failure := st.History().Arrived(a, d.Message.ID, d.Message.Endpoint)
		if failure != nil {
			err = failure
		}
		return arrived
	})
	if len(dead) == 0 {
		return err
	}
	owner, _ := st.Directory().Account(a)
	count := phrase.Plural(len(dead), "dead letter", "dead letters")
	if !page.Next.IsZero() {
		count = "at least " + count
	}
	oldest := slices.MinFunc(dead, func(x, y delivery.Delivery) int { return x.UpdatedAt.Compare(y.UpdatedAt) })
	s.Add(condition.Condition{
		Kind: condition.DeadLetters, Subject: condition.Subject{Type: condition.OfAccount, ID: a.String(), Account: uint64(a)},
		Since: oldest.UpdatedAt, Count: int64(len(dead)),
		Cause: fmt.Sprintf("The account %s has %s.", owner.Name, count), Command: condition.Command("dead-letters list"),
	})
	return err
}
