package credential

import (
	"slices"
	"strings"

	"github.com/harepost/harepost/internal/targeturl"
)

// A Party is a kind of user, which chooses URLs and owns credentials. Each has the rights of the
// lower ones. The values are stored.
type Party int8

// The parties. A customer is an application's token.
const (
	Stranger            Party = iota - 2 // may use nothing; a script on another origin counts as one
	CustomerWithoutURL                   // lacks ManageEndpoint, and so cannot change an endpoint's URL
	Customer                             // also a party that was not recorded
	CustomerWithSecrets                  // has ManageEndpoint and ViewEndpointSecret
	Company
)

// MayUse is the one rule for credentials: a credential goes only to URLs chosen by a party that may
// use it. It reports whether a URL that p has chosen may get a credential of owner.
//
// It decides on a change of an endpoint's URL, on a token URL, and on the URL from a script. The same
// origin is not enough, because another path may echo the request, or act on it.
func (p Party) MayUse(owner Party) bool { return p >= owner }

// Owner returns the party that has set a part of a credential.
func (s *Scope) Owner() Party {
	if s.ByCustomer {
		return Customer
	}
	return Company
}

// PasswordOwner owns the user name and password in an endpoint's URL, because it may read them.
const PasswordOwner = CustomerWithSecrets

// credentialWords mark the headers whose values no customer may read.
var credentialWords = []string{
	"auth", "bearer", "cookie", "credential", "jwt", "key", "pass", "pwd", "secret", "session", "signature", "token",
}

// HeaderOwner returns the lowest party that may read a header of an endpoint. Any header may be a
// credential, and its author is not recorded.
func HeaderOwner(name string) Party {
	name = strings.ToLower(name)
	if slices.ContainsFunc(credentialWords, func(word string) bool { return strings.Contains(name, word) }) {
		return Company
	}
	return CustomerWithSecrets
}

// MayVouch reports whether CAs that p has chosen may verify the token server, for requests to a target.
// These CAs decide which server gets the client's secret. A customer may always choose the CAs for the
// receiver's own origin.
func (c *Credential) MayVouch(p Party, target targeturl.Target) bool {
	o := c.OAuth
	return o == nil || c.TLS == nil || p.MayUse(o.Owner()) || !c.TLS.Origins.Allow(o.TokenURL) || OriginOf(o.TokenURL) == OriginOf(target)
}

// ForTokenURL reports which halves of c.TLS a token request may use, for requests to a target. warning
// names a half that is withheld although the token URL is among its origins.
func (c *Credential) ForTokenURL(target targeturl.Target) (identity, authorities bool, warning string) {
	o, t := c.OAuth, c.TLS
	switch {
	case o == nil || t == nil || !t.Origins.Allow(o.TokenURL):
		return false, false, ""
	case len(t.Chain) > 0 && !o.Owner().MayUse(t.Owner()):
		return false, true, "token requests lack the sender's client certificate, because a customer has chosen the token URL: " +
			"if the token server needs it, ask the sender to set the OAuth2 client"
	case len(t.CAs) > 0 && !c.MayVouch(t.Owner(), target):
		return true, false, "token requests do not trust a customer's CA, because the sender has set the OAuth2 client: " +
			"if the token server needs it, ask the sender to set the certificates"
	}
	return true, true, ""
}
