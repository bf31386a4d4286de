package sendreq

import (
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/weburl"
)

// trusted reports whether the sender may use private targets and send credentials; see
// engine.Account. Only sends that need this pay for the lookup.
func (r *Request) trusted() bool {
	return r.parser.Engine != nil && r.parser.Engine.Accounts().IsTrusted(r.account)
}

var errTwoCredentials = errors.New("it has a user name and password, and the send has the header Authorization; give one of them")

// trustedTarget parses the target of a trusted account. A user name and password in the
// URL become the header Authorization.
func (r *Request) trustedTarget(raw string) (engine.Target, error) {
	t, authorization, err := r.parser.TrustedTargets.ParseWithCredentials(raw)
	if err != nil || authorization == "" {
		return t, err
	}
	hasHeader := slices.ContainsFunc(r.Send.Headers, func(h engine.Header) bool { return strings.EqualFold(h.Name, "Authorization") })
	switch isMask := hasMaskedUser(raw); {
	case hasHeader && isMask: // as the API shows a send with a user name and password
		return t, nil
	case hasHeader:
		return t, errTwoCredentials
	case isMask && !r.KeepsMasks:
		return t, ErrMaskedUser
	case isMask:
		authorization = weburl.Masked
	}
	r.Send.Headers = append(r.Send.Headers, engine.Header{Name: "Authorization", Value: authorization})
	return t, nil
}

// TrustAdvice tells how an account comes to send anywhere.
const TrustAdvice = "the operator can trust the account with `harepost accounts set ACCOUNT --trusted`"

// adviseTrust adds the next step to the refusal of a URL, if the account's trust is all that is missing.
// It does not advise a way to a link-local address.
func (r *Request) adviseTrust(raw string, p *problem.Problem) error {
	t, _, refused := r.parser.TrustedTargets.ParseWithCredentials(raw)
	address, _ := netip.ParseAddr(t.Host) // invalid for a name
	if refused == nil && !address.IsLinkLocalUnicast() {
		p.Detail = "to allow this URL, " + TrustAdvice + "; if its address is private, the server's --egress-allow must have it too"
	}
	return p
}
