package customers

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/phrase"
)

// pollingHealth is presentHealth for a polling endpoint. A consumer that is away is not failing.
func (s *Service) pollingHealth(a account.ID, ep *fanout.Endpoint) (fanout.Health, error) {
	h := fanout.Health{State: fanout.StateIdle}
	list, err := s.opts.Readers(a, ep)
	for _, c := range list {
		h.Waiting = max(h.Waiting, int64(c.Waiting))
		if c.ConfirmedAt.After(h.LastSuccess) {
			h.LastSuccess = c.ConfirmedAt
		}
	}
	if ep.Disabled {
		h.State = fanout.StateDisabled
	} else if s.core.Now().Sub(h.LastSuccess) < day {
		h.State = fanout.StateHealthy
	}
	return h, err
}

// reportConsumers adds the condition of a polling endpoint's consumer that has lost most, or else has most to lose.
func (s *Service) reportConsumers(sv *condition.Survey, a account.ID, ep *fanout.Endpoint) error {
	list, err := s.opts.Readers(a, ep)
	sv.Examined(len(list))
	var worst *fanout.ConsumerStatus
	for i := range list {
		c := &list[i]
		if sv.Now.Sub(c.MissedAt) < day {
			c.Dropped += c.Missed
		}
		if (c.Dropped > 0 || c.IsAtRisk(sv.Now)) && (worst == nil || cmp.Or(cmp.Compare(c.Dropped, worst.Dropped), cmp.Compare(c.Waiting, worst.Waiting)) > 0) {
			worst = c
		}
	}
	if err != nil || worst == nil {
		return err
	}
	view, err := s.catalog.ViewByID(a, ep.App)
	if errors.Is(err, fanout.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	text := "has no consumer, and "
	if worst.Name != "" {
		text = "has the consumer " + worst.Name + ", for which "
	}
	if worst.Dropped > 0 {
		text += fmt.Sprintf("retention has dropped %s%s", phrase.Plural(worst.Dropped, "unread message", "unread messages"), waitingText(int64(worst.Waiting)))
	} else {
		text += fmt.Sprintf("%s; retention may drop the first at %s", phrase.Plural(worst.Waiting, "message waits", "messages wait"), worst.DropsAt.UTC().Format(time.RFC3339))
	}
	r := s.newEndpointReport(sv, a, view, ep)
	r.add(condition.ConsumerBehind, worst.Oldest, &fanout.Health{Waiting: int64(worst.Waiting + worst.Dropped)}, r.command("consumers list"), "%s", text)
	return nil
}
