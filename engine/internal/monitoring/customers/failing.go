package customers

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/phrase"
)

// Customers' failures likely have a common cause when at least minManyFailing endpoints fail, and
// more than one in manyFailingShare of those in use.
const (
	minManyFailing   = 20
	manyFailingShare = 5
)

// eachFailing calls fn with the failing endpoints of an account.
func (s *Service) eachFailing(a account.ID, fn func(*examined)) (first error) {
	needsCheck := func(ep record.EndpointSummary) bool { return s.needsCheck(a, ep) }
	err := s.catalog.EachEndpoint(a, needsCheck, func(ep *fanout.Endpoint) {
		e, err := s.examineIfFailing(a, ep)
		first = cmp.Or(first, err)
		if e != nil {
			fn(e)
		}
	})
	return cmp.Or(err, first)
}

// examineIfFailing returns nil unless an endpoint is failing.
func (s *Service) examineIfFailing(a account.ID, ep *fanout.Endpoint) (*examined, error) {
	if may, err := s.mayFail(a, ep); !may {
		return nil, err
	}
	e, err := s.examine(stats.Subject{Account: a, ID: ep.ID})
	if e == nil || e.Health.State != fanout.StateFailing {
		return nil, err
	}
	return e, nil
}

// ReportManyFailing is the condition.Reporter of the accounts in which too many customers fail.
func (s *Service) ReportManyFailing(sv *condition.Survey) error {
	return s.eachAccount(account.ID(sv.Account), func(a account.ID) error {
		sv.Examined(1)
		late := s.lateCustomers(a)
		if s.stats.CountSuspects(a)+len(late) < minManyFailing {
			return nil
		}
		starts := make(map[fanout.ID]time.Time)
		err := s.eachFailing(a, func(e *examined) {
			sv.Examined(1)
			if id := e.endpoint.ID; !e.IsInbox && (e.Health.Blocked || late[id] != nil || s.judge(a, id, &e.Health, sv.Now).IsFailing) {
				starts[id] = e.Health.FailingSince
				delete(late, id)
			}
		})
		for id, l := range late {
			starts[id] = l.Condition.Since
		}
		if err != nil || len(starts) < minManyFailing {
			return err
		}
		inUse, err := s.countInUse(sv, a, starts)
		if err != nil || inUse >= manyFailingShare*len(starts) {
			return err
		}
		// It began with the endpoint that made them too many.
		sorted := slices.SortedFunc(maps.Values(starts), time.Time.Compare)
		c := condition.Condition{
			Kind: condition.ManyEndpointsFailing, Subject: condition.Subject{Type: condition.OfAccount, ID: a.String(), Account: uint64(a)},
			Since: sorted[max(minManyFailing-1, inUse/manyFailingShare)], Count: int64(len(starts)), Command: condition.Command("endpoints failing"),
			Cause: fmt.Sprintf("Of %s in use, %s.", phrase.Plural(inUse, "endpoint", "endpoints"), phrase.Plural(len(starts)-len(late), "is failing", "are failing")),
		}
		addLate(&c, late)
		sv.Add(c)
		return nil
	})
}

// lateCustomers returns the customers' endpoints that have kept failing some messages.
func (s *Service) lateCustomers(a account.ID) map[fanout.ID]*destinations.Late {
	endpoints := make(map[fanout.ID]*destinations.Late)
	for _, late := range s.destinations.LateLanes(a) {
		if late.IsFailing && late.Condition.Subject.IsCustomer {
			endpoints[late.Endpoint] = late
		}
	}
	return endpoints
}

// addLate describes the endpoints that accept new messages, but have late ones. Only a retry shows
// whether they have been repaired, or still reject those messages.
func addLate(c *condition.Condition, endpoints map[fanout.ID]*destinations.Late) {
	var oldest *destinations.Late
	var count int64
	for _, late := range endpoints {
		count += late.Condition.Count
		if oldest == nil || late.Condition.Since.Before(oldest.Condition.Since) {
			oldest = late
		}
	}
	if oldest == nil {
		return
	}
	text := fmt.Sprintf("%s new messages, but %s there. %s", phrase.Plural(len(endpoints), "endpoint accepts", "endpoints accept"),
		phrase.Plural(count, "late delivery waits for its retry", "late deliveries wait for their retries"), oldest.Oldest)
	failing := int(c.Count) - len(endpoints)
	if failing > 0 {
		text = c.Cause + " Another " + text
	}
	c.Cause = text
	if failing < len(endpoints) && oldest.EventType != "" { // the type keeps the company's own sends out
		c.Command = condition.Command(destinations.RetryCommand + " --until 5m --event-type=" + phrase.Word(oldest.EventType))
		c.Advice = "If you have removed the cause, retry them now, one event type at a time. Otherwise look for a cause that they share, such as a changed payload."
	}
}

// countInUse counts the enabled endpoints that are failing, or have had a success in the last day. It
// stops when the failing ones are not too many.
func (s *Service) countInUse(sv *condition.Survey, a account.ID, failing map[fanout.ID]time.Time) (n int, first error) {
	n = len(failing)
	isEnough := func() bool { return n >= manyFailingShare*len(failing) }
	selects := func(ep record.EndpointSummary) bool {
		_, isFailing := failing[ep.ID]
		return !ep.Disabled && !isFailing && !isEnough()
	}
	err := s.catalog.EachEndpoint(a, selects, func(ep *fanout.Endpoint) {
		sv.Examined(1)
		first = cmp.Or(first, s.core.Read(func(st *state.State) error {
			streak, err := st.History().Streak(a, ep.App, ep.ID, sv.Now.Add(-day), sv.Now.Add(time.Minute))
			if !streak.LastSuccess.IsZero() {
				n++
			}
			return err
		}))
	})
	return n, cmp.Or(err, first)
}

// AllFailingEndpoints returns a page of the failing and the disabled endpoints, in the order of their
// accounts and applications. after is empty, or the next of the page before; next is empty on the last
// page. The account 0 stands for all.
func (s *Service) AllFailingEndpoints(of uint64, after string, limit int) (page []fanout.EndpointReport, next string, err error) {
	accounts := s.core.AccountsOf(&condition.Survey{Account: of})
	for _, a := range slices.Sorted(slices.Values(accounts)) {
		var first error
		selects := func(ep record.EndpointSummary) bool {
			return next == "" && (ep.Disabled || s.needsCheck(a, ep)) && positionOf(a, ep.App, ep.ID) > after
		}
		err := s.catalog.EachEndpoint(a, selects, func(ep *fanout.Endpoint) {
			if next != "" {
				return
			}
			e, err := s.examineIfFailing(a, ep)
			if ep.Disabled {
				e, err = s.examine(stats.Subject{Account: a, ID: ep.ID})
			}
			if e != nil {
				err = s.countLastDay(a, e.endpoint, &e.Health)
				page = append(page, e.EndpointReport)
			}
			first = cmp.Or(first, err)
			if len(page) == limit {
				next = positionOf(a, ep.App, ep.ID)
			}
		})
		if err := cmp.Or(err, first); err != nil || next != "" {
			return page, next, err
		}
	}
	return page, "", nil
}

// positionOf returns a text that sorts as a walk finds endpoints.
func positionOf(a account.ID, app, endpoint fanout.ID) string {
	return fmt.Sprintf("%016x", uint64(a)) + hex.EncodeToString(app[:]) + hex.EncodeToString(endpoint[:])
}
