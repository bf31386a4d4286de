package transform

import (
	"fmt"
	"slices"
	"strings"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/credential"
)

// RestrictedWarning explains Output.Restricted at an endpoint that is not restricted itself.
const RestrictedWarning = "the script's URL is restricted to public addresses, unlike the endpoint's: " +
	"only a script that the sender has saved may reach a private one, and only on the endpoint's own origin"

// maxNamedHeaders bounds the headers that a warning names.
const maxNamedHeaders = 3

// withhold decides what a URL from a script gets of its endpoint, by [credential.Party.MayUse]. It
// adds a warning that names the rest.
func (out *Output) withhold(ep *fanout.Endpoint, author credential.Party) {
	out.Chooser = author
	if credential.OriginOf(out.Target) != credential.OriginOf(ep.Target) {
		out.Chooser = credential.Stranger
	}
	out.Restricted = ep.ByCustomer || out.Chooser != credential.Company

	var lacking []string
	needed := out.Chooser // the lowest party that would keep all
	keeps := func(owner credential.Party, what string, isReplaced bool) bool {
		may := out.Chooser.MayUse(owner)
		if !may && !isReplaced {
			lacking, needed = append(lacking, what), max(needed, owner)
		}
		return may
	}
	out.EndpointHeaders = slices.DeleteFunc(slices.Clone(ep.Headers), func(h delivery.Header) bool {
		return !keeps(credential.HeaderOwner(h.Name), fmt.Sprintf("header %.60s", h.Name), out.sets(h.Name))
	})
	if n := len(lacking); n > maxNamedHeaders {
		lacking = []string{fmt.Sprintf("%d headers", n)}
	}
	if ep.UserInfo != "" && out.UserInfo == "" && keeps(credential.PasswordOwner, "user name and password", out.sets("Authorization")) {
		out.UserInfo = ep.UserInfo
	}
	if o := ep.Credential.OAuth; o != nil {
		keeps(o.Owner(), "OAuth2 token", false)
	}
	if t := ep.Credential.TLS; t != nil && len(t.Chain) > 0 {
		keeps(t.Owner(), "client certificate", false)
	}
	if len(lacking) > 0 {
		out.Warnings = append(out.Warnings, "the request lacks the endpoint's "+strings.Join(lacking, ", ")+", because "+explain(out.Chooser, needed))
	}
}

// sets reports whether the script has set a header.
func (out *Output) sets(name string) bool {
	for own := range out.Headers {
		if strings.EqualFold(own, name) {
			return true
		}
	}
	return false
}

// explain says why a credential that the party needed may use is withheld from chooser's URL, and what to do.
func explain(chooser, needed credential.Party) string {
	const customers = "the script changes the URL and counts as a customer's: keep the URL, or "
	switch {
	case chooser == credential.Stranger:
		return "the script has chosen another origin: set that receiver's headers in the script, or give it an endpoint of its own"
	case needed == credential.Company:
		return customers + "ask the sender to save the script's code and variables"
	}
	return customers + "save the script's code and variables as the sender, or with a token that has ManageEndpoint and ViewEndpointSecret"
}
