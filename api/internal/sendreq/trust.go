package sendreq

import (
	"strings"

	"github.com/harepost/harepost/engine"
)

// trusted reports whether the sender may use private targets and send credentials; see
// engine.Account. Only sends that need this pay for the lookup.
func (r *Request) trusted() bool { return r.parser.Engine != nil && r.parser.Engine.Trusted(r.account) }

// trustedTarget parses the target of a trusted account. A user name and password in the
// URL become the header Authorization, unless the send has one.
func (r *Request) trustedTarget(raw string) (engine.Target, error) {
	t, authorization, err := r.parser.TrustedTargets.ParseWithCredentials(raw)
	if err != nil || authorization == "" {
		return t, err
	}
	for _, h := range r.Send.Headers {
		if strings.EqualFold(h.Name, "Authorization") {
			r.Warn("the user name and password in target are not used: the send has the header Authorization")
			return t, nil
		}
	}
	r.Send.Headers = append(r.Send.Headers, engine.Header{Name: "Authorization", Value: authorization})
	return t, nil
}
