package customers

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/inorder"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/filter"
	"github.com/harepost/harepost/internal/panics"
	"github.com/harepost/harepost/internal/phrase"
)

// judge applies the rule for failing receivers to an endpoint's health.
func (s *Service) judge(a account.ID, endpoint fanout.ID, h *fanout.Health, now time.Time) destinations.Verdict {
	if h.State != fanout.StateFailing {
		return destinations.Verdict{}
	}
	f := destinations.Failures{First: h.FailingSince, Last: now, LastSuccess: h.LastSuccess}
	if h.Cause != nil { // otherwise retention has dropped the attempts
		f.Last, f.HTTPStatus = h.Cause.At, h.Cause.HTTPStatus
	}
	return s.destinations.Judge(state.LaneOfEndpoint(a, endpoint), f, now)
}

// ReportEndpoints is the condition.Reporter of endpoints, including those for operational webhooks.
func (s *Service) ReportEndpoints(sv *condition.Survey) error {
	return s.eachAccount(account.ID(sv.Account), func(a account.ID) (first error) {
		var cache state.HistoryCache
		report := func(ep *fanout.Endpoint) { // one endpoint's panic must not hide the others
			first = cmp.Or(first, panics.Catch(func() error { return s.reportEndpoint(sv, &cache, a, ep) }))
		}
		if len(sv.Apps) == 0 {
			sv.Examined(1)
			err := s.catalog.EachEndpoint(a, func(ep record.EndpointSummary) bool {
				sv.Examined(1)
				return s.needsCheck(a, ep) || s.isPaused(a, ep.ID)
			}, report)
			return cmp.Or(err, first)
		}
		seen := make(map[fanout.ID]bool)
		for _, app := range sv.Apps {
			_, view, err := s.findApp(a, app)
			first = cmp.Or(first, err)
			if view != nil && !seen[app] {
				seen[app] = true
				sv.Examined(view.Endpoints.Len())
				for ep := range view.Endpoints.All {
					report(ep)
				}
			}
		}
		return first
	})
}

// needsCheck is true for every endpoint that mayFail, or has a condition other than a pause. All
// further causes are optional fields: the reason for disabling, a filter, a certificate, an order and polling.
func (s *Service) needsCheck(a account.ID, ep record.EndpointSummary) bool {
	return ep.HasOptional || !ep.Disabled && (ep.HasFailingSince || s.stats.IsSuspect(stats.Subject{Account: a, ID: ep.ID}))
}

func (s *Service) isPaused(a account.ID, endpoint fanout.ID) bool {
	setting, _ := s.core.State().Directory().Setting(state.LaneOfEndpoint(a, endpoint))
	return setting.Paused
}

// mayFail is a cheap test that is true for every failing endpoint. The statistics know of a first
// failure, and the endpoint of lasting ones, even on a node that has lost its statistics.
func (s *Service) mayFail(a account.ID, ep *fanout.Endpoint) (may bool, err error) {
	if ep.Disabled {
		return false, nil
	}
	if may = !ep.FailingSince.IsZero() || s.stats.IsSuspect(stats.Subject{Account: a, ID: ep.ID}); may || !inorder.Blocks(ep) {
		return may, nil
	}
	err = s.core.Read(func(st *state.State) error {
		line, err := st.OrderOfEndpoint(a, ep.ID)
		may = line.Blocked
		return err
	})
	return may, err
}

// reportEndpoint adds the conditions of one endpoint, which may lack its secrets. A walk calls it only
// for the endpoints that needsCheck or isPaused selects.
func (s *Service) reportEndpoint(sv *condition.Survey, cache *state.HistoryCache, a account.ID, ep *fanout.Endpoint) error {
	if ep.Polling && !fanout.IsForListen(ep.Polling, ep.UID, ep.Description) {
		if err := s.reportConsumers(sv, a, ep); err != nil {
			return err
		}
	}
	paused := s.isPaused(a, ep.ID)
	disabled := ep.Disabled && ep.DisabledReason != "" && sv.Now.Sub(ep.UpdatedAt) < day
	expires := ep.Credential.TLS != nil && ep.Credential.TLS.ExpiresAt.Sub(sv.Now) < credential.ExpiryWarning
	var h fanout.Health
	mayFail, err := s.mayFail(a, ep)
	if mayFail || disabled || paused {
		h, err = s.presentHealth(a, ep)
	}
	verdict := s.judge(a, ep.ID, &h, sv.Now)
	awaitsApproval := s.awaitsApproval(a, ep, &h)
	verdict.IsFailing = verdict.IsFailing || awaitsApproval
	dropped, filterErr := s.countFiltered(cache, a, ep)
	never := ""
	if !ep.Disabled {
		never = filter.Never(ep.Filter)
	}
	if err = errors.Join(err, filterErr); err != nil || !(h.Blocked || verdict.IsFailing || disabled || paused || expires || dropped.count > 0 || never != "") {
		return err
	}
	view, err := s.catalog.ViewByID(a, ep.App)
	if errors.Is(err, fanout.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}

	r := s.newEndpointReport(sv, a, view, ep)
	switch {
	case awaitsApproval:
		r.addUnapproved(a, &h)
	case h.Blocked:
		r.add(condition.EndpointBlocked, h.BlockedSince, &h, r.command("endpoints order show"),
			"is blocked by its message %s, which has failed permanently (%s)%s", h.Cause.Message, causeText(h.Cause), waitingText(h.Waiting))
	case verdict.IsFailing:
		r.verdict = verdict
		r.add(condition.EndpointFailing, h.FailingSince, &h, r.command("endpoints get"), "is failing (%s)%s", causeText(h.Cause), waitingText(h.Waiting))
	case disabled:
		why := "it kept failing"
		if ep.DisabledReason == fanout.DisabledByReceiver {
			why = "its receiver asked for that"
		} else if h.Cause != nil {
			why += " (" + causeText(h.Cause) + ")"
		}
		r.add(condition.EndpointDisabled, ep.UpdatedAt, &fanout.Health{Cause: h.Cause}, r.command("endpoints enable"), "was disabled because %s", why)
	}
	if paused && view.Metadata[fanout.MoveMark] != "" {
		sv.Add(condition.Condition{
			Kind: condition.DestinationPaused, Subject: r.subject, Count: h.Waiting,
			Cause:  r.name + " is paused during its move to this server" + waitingText(h.Waiting) + ".",
			Advice: "Do not resume it, or its messages overtake those on the old server. `harepost servers move` resumes it; if that has stopped, run it again.",
		})
	} else if paused {
		r.add(condition.DestinationPaused, time.Time{}, &fanout.Health{Waiting: h.Waiting},
			condition.Command("destinations resume", lane.FlowPrefix+r.subject.ID), "is paused%s", waitingText(h.Waiting))
	}
	if never != "" {
		r.add(condition.FilterNeverMatches, ep.UpdatedAt, &fanout.Health{}, r.command("endpoints filter show"), "can get no message, because its filter %s", never)
	} else if dropped.count > 0 {
		r.addFiltered(&dropped)
	}
	if expires {
		sv.Add(expiry(sv.Now, r.subject, r.name, ep.Credential.TLS.ExpiresAt, r.command("endpoints mtls show")))
	}
	return nil
}

// An endpointReport adds the conditions of one endpoint to a survey.
type endpointReport struct {
	survey  *condition.Survey
	subject condition.Subject
	name    string // the beginning of a cause
	host    string // see Condition.Receiver

	isRestricted bool
	verdict      destinations.Verdict
}

func (s *Service) newEndpointReport(sv *condition.Survey, a account.ID, view *catalog.View, ep *fanout.Endpoint) endpointReport {
	named := nameEndpoint(cmp.Or(view.Endpoint(ep.ID), ep))
	r := endpointReport{survey: sv, isRestricted: s.catalog.IsRestricted(view, ep), subject: condition.Subject{Type: condition.OfEndpoint, ID: named.ID, Account: uint64(a), IsCustomer: view.IsCustomer()}}
	r.name, r.host = "The endpoint "+named.URLWithoutQuery(), lane.HostName(&ep.Target).Text
	if ep.Polling {
		r.name = "The polling endpoint " + cmp.Or(ep.UID, named.ID)
	}
	if view.Operational {
		r.name += " for operational webhooks"
	} else {
		r.name, r.subject.App = r.name+" of "+view.Name, condition.App(nameApp(&view.App))
	}
	return r
}

// command returns a command on the endpoint. One for operational webhooks has only its destination.
func (r *endpointReport) command(verb string) string {
	if app := r.subject.App; app.ID != "" {
		return condition.Command(verb, cmp.Or(app.UID, app.ID), r.subject.ID)
	}
	return condition.Command("destinations get", lane.FlowPrefix+r.subject.ID)
}

// add adds a condition that has the waiting messages and the cause of h. format continues the name.
func (r *endpointReport) add(kind *condition.Kind, since time.Time, h *fanout.Health, command, format string, args ...any) {
	c := condition.Condition{Kind: kind, Subject: r.subject, Since: since, Count: h.Waiting, Command: command,
		Cause: r.name + " " + fmt.Sprintf(format, args...) + "."}
	if h.Cause != nil {
		c.Code, c.Detail, c.Receiver = h.Cause.Code, h.Cause.Text, r.host
	}
	if kind == condition.EndpointFailing {
		r.verdict.Explain(&c)
	}
	if c.Code == condition.CodeBlocked && r.isRestricted {
		c.Advice = "The endpoint is restricted to public addresses, so its customer must change the URL. " +
			"If you trust this one, approve it with `harepost endpoints update APP ENDPOINT --target URL --trust-target`, and have its address in --egress-allow."
	}
	r.survey.Add(c)
}

func (r *endpointReport) addFiltered(f *filtered) {
	command := r.command("endpoints filter show")
	if !f.sample.IsZero() {
		command = condition.Command("endpoints filter try --message", fanout.MessagePrefix.Format(f.sample), r.subject.App.ID, r.subject.ID)
	}
	r.survey.Add(condition.Condition{Kind: condition.EndpointFiltered, Subject: r.subject, Since: f.since, Count: int64(f.count), Command: command,
		Cause: r.name + " has a filter that has dropped " + countText(f.count, maxFiltered, "recent message", "recent messages") + " and passed none."})
}

func causeText(c *fanout.FailedRequest) string {
	if c == nil {
		return "its attempts are no longer stored"
	}
	return cmp.Or(c.Text, c.Code)
}

func waitingText(n int64) string {
	if n == 0 {
		return ""
	}
	return "; " + phrase.Plural(n, "message waits", "messages wait")
}

// countText words a count that stops at limit.
func countText(n, limit int, one, many string) string {
	if n == limit {
		return "at least " + phrase.Plural(n, one, many)
	}
	return phrase.Plural(n, one, many)
}

// expiry returns the condition of a certificate that has expired, or soon will.
func expiry(now time.Time, subject condition.Subject, name string, at time.Time, command string) condition.Condition {
	verb := "expires"
	if at.Before(now) {
		verb = "expired"
	}
	return condition.Condition{
		Kind: condition.CertificateExpiring, Subject: subject, Since: at.Add(-credential.ExpiryWarning), ExpiresAt: at.UTC(), Command: command,
		Cause: fmt.Sprintf("%s has a certificate that %s on %s.", name, verb, at.UTC().Format("2006-01-02 at 15:04 UTC")),
	}
}

// ReportCredentials is the condition.Reporter of the certificates of stored credentials.
func (s *Service) ReportCredentials(sv *condition.Survey) error {
	return s.eachAccount(account.ID(sv.Account), func(a account.ID) error {
		sv.Examined(1)
		return s.catalog.EachCertificate(a, func(h catalog.Holder, at time.Time) {
			sv.Examined(1)
			if h.Name != "" && at.Sub(sv.Now) < credential.ExpiryWarning {
				subject := condition.Subject{Type: condition.OfCredential, ID: h.Name, Account: uint64(a)}
				sv.Add(expiry(sv.Now, subject, "The credential "+h.Name, at, condition.Command("credentials get", h.Name)))
			}
		})
	})
}

// ReportOrders is the condition.Reporter of the ordering keys of sends.
func (s *Service) ReportOrders(sv *condition.Survey) error {
	return s.eachAccount(account.ID(sv.Account), func(a account.ID) error {
		sv.Examined(1)
		steps := 10 * inorder.MaxCounted // then only small counts, so that the cost does not follow the backlog
		return s.eachBlocker(a, func(d *delivery.Delivery) error {
			sv.Examined(1)
			if !d.Message.ID.IsZero() {
				return nil
			}
			var waiting int
			limit := min(max(steps, 10), inorder.MaxCounted)
			err := s.core.Read(func(st *state.State) (err error) {
				waiting, err = st.WaitingBehind(a, d.OrderingKey, limit)
				return err
			})
			steps -= waiting
			sv.Examined(waiting / 10) // a step costs far less than a lookup
			if waiting == 0 && sv.Now.Sub(d.UpdatedAt) > condition.DeadLetterNews {
				return err
			}
			behind := "the next send with it will wait"
			if waiting > 0 {
				behind = countText(waiting, limit, "delivery waits", "deliveries wait") + " behind it"
			}
			sv.Add(condition.Condition{
				Kind: condition.OrderBlocked, Subject: condition.Subject{Type: condition.OfDelivery, ID: d.ID.String(), Account: uint64(a)},
				Since: d.UpdatedAt, Count: int64(waiting), Command: condition.Command("deliveries replay", d.ID.String()), Receiver: d.Destination(),
				Cause: fmt.Sprintf("The failed delivery %s blocks the ordering key %q; %s.", d.ID, d.OrderingKey, behind),
			})
			return err
		})
	})
}
