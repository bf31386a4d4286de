package customers

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/panics"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	previewTime    = 20 * time.Second // for all lookups; a command waits 30 s by default
	previewLookups = 32               // at a time
)

// UnrestrictedReporter returns the condition.Reporter for a server whose endpoints can reach private ranges.
// If the caller asks for this kind, it also lists the endpoints that --restrict-endpoints would block.
// That needs a DNS lookup for each, which is too slow for every list.
func (s *Service) UnrestrictedReporter(ranges string) condition.Reporter {
	return func(sv *condition.Survey) error {
		hasEndpoints := false
		err := s.eachAccount(account.ID(sv.Account), func(a account.ID) (err error) {
			sv.Examined(1)
			if !hasEndpoints {
				hasEndpoints, err = s.catalog.HasCustomerEndpoint(a)
			}
			return err
		})
		if !hasEndpoints {
			return err
		}
		risk := condition.Condition{
			Kind: condition.EndpointsUnrestricted, Subject: condition.Subject{Type: condition.OfServer},
			Cause:   "Endpoints that are created with an API key can reach " + ranges + ", even if a customer has chosen their URL.",
			Command: condition.Command("status --kind", condition.EndpointsUnrestricted.Name),
		}
		if sv.Wanted == risk.Kind {
			var summary string
			summary, err = s.previewRestriction(sv)
			risk.Cause, risk.Command = risk.Cause+" "+summary, ""
		}
		sv.Add(risk)
		return err
	}
}

// UnapprovedReporter returns the condition.Reporter for a server with --restrict-endpoints. It makes the same
// list on request, so that a user who has missed it before an upgrade gets no false all-clear.
func (s *Service) UnapprovedReporter(sv *condition.Survey) error {
	if sv.Wanted != condition.EndpointsUnrestricted {
		return nil
	}
	_, err := s.previewRestriction(sv)
	return err
}

// previewRestriction adds a condition for each endpoint that the setting would block, and sums them up.
func (s *Service) previewRestriction(sv *condition.Survey) (summary string, err error) {
	ctx, cancel := context.WithTimeout(s.core.Context(), previewTime)
	defer cancel()
	var (
		checks             panics.Group
		slots              = make(chan struct{}, previewLookups)
		adding             sync.Mutex
		blocked, unchecked atomic.Int64
	)
	check := func(a account.ID, view *catalog.View, ep *fanout.Endpoint) {
		slots <- struct{}{}
		checks.Go(func() {
			defer func() { <-slots }()
			if s.needsPrivateAddress(ctx, ep) {
				blocked.Add(1)
				adding.Lock()
				defer adding.Unlock()
				s.reportWouldBeBlocked(sv, a, view, ep)
			} else if ctx.Err() != nil {
				unchecked.Add(1)
			}
		})
	}
	err = panics.Catch(func() error { // the checks must not outlast the survey
		return s.eachAccount(account.ID(sv.Account), func(a account.ID) error { return s.eachUnapproved(a, check) })
	})
	checks.Wait()
	summary = fmt.Sprintf("--restrict-endpoints would block %s.", phrase.Plural(blocked.Load(), "endpoint", "endpoints"))
	if n := unchecked.Load(); n > 0 {
		summary += fmt.Sprintf(" Up to %d more were not resolved in time: ask again.", n)
	}
	return summary, err
}

// eachUnapproved visits the endpoints of an account that the setting would restrict.
func (s *Service) eachUnapproved(a account.ID, visit func(account.ID, *catalog.View, *fanout.Endpoint)) (failure error) {
	err := s.catalog.EachEndpoint(a, func(record.EndpointSummary) bool { return true }, func(listed *fanout.Endpoint) {
		_, view, err := s.findApp(a, listed.App)
		failure = cmp.Or(failure, err)
		if view == nil {
			return
		}
		ep := view.Endpoint(listed.ID) // it has the token URL, which is stored encrypted
		if ep != nil && view.LacksApproval(ep) {
			visit(a, view, ep)
		}
	})
	return cmp.Or(err, failure)
}

func (s *Service) reportWouldBeBlocked(sv *condition.Survey, a account.ID, view *catalog.View, ep *fanout.Endpoint) {
	r := s.newEndpointReport(sv, a, view, ep)
	r.subject.IsCustomer = false // the decision is the company's
	sv.Add(condition.Condition{
		Kind: condition.EndpointsUnrestricted, Subject: r.subject, Since: ep.CreatedAt,
		Cause:   r.name + " has a URL that --restrict-endpoints blocks until it is approved.",
		Advice:  r.approvalAdvice(a),
		Command: r.command("endpoints get --account-id " + a.String()),
	})
}

func (r endpointReport) approvalAdvice(a account.ID) string {
	return "If you trust the URL, approve it: `" + r.command("endpoints update --account-id "+a.String()) + " --target URL --trust-target`."
}

// needsPrivateAddress reports whether only a request that is not restricted can reach ep, or its token URL.
func (s *Service) needsPrivateAddress(ctx context.Context, ep *fanout.Endpoint) bool {
	needs := func(host string, port uint16) bool {
		return s.opts.IsBlocked(ctx, host, port, true) && !s.opts.IsBlocked(ctx, host, port, false)
	}
	o := ep.Credential.OAuth
	return needs(ep.Target.Host, ep.Target.Port) || o != nil && !o.ByCustomer && needs(o.TokenURL.Host, o.TokenURL.Port)
}

// repeatedLookupWait bounds the lookup of a name that an attempt has resolved, but that may have left the cache.
const repeatedLookupWait = 250 * time.Millisecond

// awaitsApproval reports whether ep fails only because its URL is not approved. No retry can change that.
func (s *Service) awaitsApproval(a account.ID, ep *fanout.Endpoint, h *fanout.Health) bool {
	if ep.Disabled || h.State != fanout.StateFailing || h.Cause == nil || h.Cause.Code != condition.CodeBlocked || !s.catalog.NeedsApproval(a, ep) {
		return false
	}
	ctx, cancel := context.WithTimeout(s.core.Context(), repeatedLookupWait)
	defer cancel()
	return s.needsPrivateAddress(ctx, ep)
}

// addUnapproved reports an endpoint that awaits approval as the company's trouble, not as its customer's.
func (r endpointReport) addUnapproved(a account.ID, h *fanout.Health) {
	r.subject.IsCustomer = false
	r.survey.Add(condition.Condition{
		Kind: condition.EndpointFailing, Subject: r.subject, Since: h.FailingSince, Count: h.Waiting, Code: h.Cause.Code,
		Cause:   r.name + " is in your own network, but its URL is not approved" + waitingText(h.Waiting) + ".",
		Advice:  r.approvalAdvice(a) + " Its messages then arrive with their next retries.",
		Command: r.command("endpoints get"),
	})
}
