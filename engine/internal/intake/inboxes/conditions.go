package inboxes

import (
	"cmp"
	"errors"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
)

// Report is the condition.Reporter of the inboxes that forward to no enabled endpoint.
func (s *Service) Report(sv *condition.Survey) (failure error) {
	const inboxesPerRead = 250
	for _, a := range s.core.AccountsOf(sv) {
		for _, id := range sv.Apps {
			if app, err := s.Find(a, id); err == nil {
				failure = cmp.Or(failure, s.reportInbox(sv, a, app))
			}
		}
		for c, more := (fanout.Cursor[fanout.ID]{Limit: inboxesPerRead}), len(sv.Apps) == 0; more; {
			page, err := s.List(a, c)
			failure, more = cmp.Or(failure, err), err == nil && !page.Done && len(page.Items) > 0
			for i := range page.Items {
				failure, c.From = cmp.Or(failure, s.reportInbox(sv, a, &page.Items[i])), page.Items[i].ID
			}
		}
	}
	return failure
}

func (s *Service) reportInbox(sv *condition.Survey, a account.ID, app *fanout.App) error {
	sv.Examined(1)
	view, err := s.catalog.ViewByID(a, app.ID)
	if errors.Is(err, fanout.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	var disabled *fanout.Endpoint
	hasListener := false
	for ep := range view.Endpoints.All {
		switch {
		case fanout.IsForListen(ep.Polling, ep.UID, ep.Description): // a laptop is no substitute for a disabled handler
			hasListener = true
		case !ep.Disabled:
			return nil
		default:
			disabled = ep
		}
	}
	id := fanout.AppPrefix.Format(app.ID)
	c := condition.Condition{
		Kind:    condition.InboxNotForwarding,
		Subject: condition.Subject{Type: condition.OfInbox, ID: id, Account: uint64(a), App: condition.App{ID: id, UID: app.UID, Name: app.Name}},
	}
	if disabled != nil {
		c.Since, c.Cause = disabled.UpdatedAt, "The inbox "+app.Name+" only stores its messages, because its endpoints are disabled."
		c.Command = condition.Command("endpoints enable", cmp.Or(app.UID, id), fanout.EndpointPrefix.Format(disabled.ID))
		sv.Add(c)
		return nil
	}
	last, err := s.LastReceived(a, app.ID)
	if !hasListener && sv.Now.Sub(last) < 24*time.Hour { // until then it is still being set up
		c.Cause, c.Command = "The inbox "+app.Name+" only stores its messages, because it has no endpoint.", condition.Command("inboxes get", cmp.Or(app.UID, id))
		sv.Add(c)
	}
	return err
}
