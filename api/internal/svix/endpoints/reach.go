package endpoints

import (
	"bytes"

	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// A reach says why the server would not call a URL; each text is "" if it would. It is found before an endpoint is
// changed, because a change holds a lock and must not wait for DNS.
type reach struct {
	ifRestricted, ifApproved string
	needsApproval            bool // at the call's application
}

const outOfReach = "is out of the server's reach: "

// findReach resolves a new name, but never for a customer, who could keep the account's lookups busy.
func findReach(c *rest.Call, t *engine.Target) (r reach) {
	if t.Host == "" {
		return r
	}
	u := engine.StoredURL{Account: c.Account, Host: t.Host, Port: t.Port, LooksUp: !c.ByCustomer()}
	r.ifApproved = c.Engine.WhyBlocked(c.Context, u)
	u.Restricted, u.LooksUp = true, false
	r.ifRestricted = c.Engine.WhyBlocked(c.Context, u)
	r.needsApproval = c.App != nil && needsApproval(c, &fanout.Endpoint{App: c.App.ID})
	return r
}

// check refuses the new URL of an endpoint if no message would arrive there. A backend may show the error to
// its customer, so it names addresses and settings only for a URL that the company has approved.
func (r reach) check(c *rest.Call, e *fanout.Endpoint) error {
	const public = "must have a public address and a port of HTTP, or no message would arrive"
	isRestricted := e.ByCustomer || r.needsApproval && e.IsUnapproved()
	switch {
	case isRestricted && r.ifRestricted == "", !isRestricted && r.ifApproved == "":
		return nil
	case c.ByCustomer():
		return rest.Invalid(public, "body", "url")
	case isRestricted && bytes.HasPrefix(c.HTTP.UserAgent(), []byte("svix-")): // its libraries send only the fields that they know
		return rest.Invalid(public+"; if the URL is your own, save it with --trust-target of `harepost endpoints create` or `harepost endpoints update`", "body", "url")
	case isRestricted:
		return rest.Invalid(public+`; if the URL is your own, approve it with "trustUrl":true, or --trust-target on the command line`, "body", "url")
	}
	return rest.Invalid(outOfReach+r.ifApproved, "body", "url")
}
