package endpoints

import (
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/private"
)

// BlockedWarning returns a warning if the server will not call an endpoint's URL or its token URL, and
// otherwise "". Such a URL is no error, because releases have accepted it. With looksUp, a new name is
// resolved first, but never for a customer, who could keep the account's lookups busy.
func BlockedWarning(c *rest.Call, e *fanout.Endpoint, looksUp bool) string {
	warn := func(name, host string, port uint16, restricted bool) string {
		reason := private.Of(c.Engine).WhyBlocked(c.Context, private.StoredURL{
			Account: uint64(c.Account), Host: host, Port: port, Restricted: restricted, LooksUp: looksUp && !c.ByCustomer(),
		})
		switch {
		case reason == "":
			return ""
		case c.ByCustomer():
			return "no message will arrive, because " + name + " must have a public address"
		}
		return "no message will arrive, because " + name + " is blocked: " + reason
	}
	if e.Polling {
		return ""
	}
	warning := warn("the endpoint's URL", e.Target.Host, e.Target.Port, e.ByCustomer)
	if o := e.Credential.OAuth; o != nil && warning == "" {
		warning = warn("the endpoint's token URL", o.TokenURL.Host, o.TokenURL.Port, e.ByCustomer || o.ByCustomer)
	}
	return warning
}

// isReachedAlike reports whether the address guard treats two versions of an endpoint in the same way.
func isReachedAlike(old, e *fanout.Endpoint) bool {
	return old.Target == e.Target && old.ByCustomer == e.ByCustomer && old.Credential.OAuth == e.Credential.OAuth
}
