package api

import (
	"encoding/base64"
	"errors"
	"net/url"
	"strings"

	"github.com/harepost/harepost/engine"
)

// trusted reports whether the sender may use private targets and send credentials; see
// engine.Account. Only sends that need this pay for the lookup.
func (r *sendRequest) trusted() bool { return r.engine != nil && r.engine.Trusted(r.account) }

// isCredential reports whether a header carries credentials. Only trusted accounts may send these.
func isCredential(name string) bool {
	return strings.EqualFold(name, "Authorization") || strings.EqualFold(name, "Cookie")
}

// trustedTarget parses the target of a trusted account. A user name and password in the
// URL become the header Authorization, unless the send has one.
func (r *sendRequest) trustedTarget(raw string) (engine.Target, error) {
	plain, authorization, err := cutCredentials(raw)
	if err != nil {
		return engine.Target{}, err
	}
	t, err := r.trustedRules.parse(plain)
	if err != nil || authorization == "" {
		return t, err
	}
	t.URL = t.Scheme + "://" + masked + "@" + plain[strings.Index(plain, "://")+len("://"):]
	for _, h := range r.send.Headers {
		if strings.EqualFold(h.Name, "Authorization") {
			r.warn("the user name and password in target are not used: the send has the header Authorization")
			return t, nil
		}
	}
	r.send.Headers = append(r.send.Headers, engine.Header{Name: "Authorization", Value: authorization})
	return t, nil
}

// masked replaces a credential wherever a delivery is shown.
const masked = "***"

// cutCredentials takes the user name and password out of a URL, and returns them as the value
// of an Authorization header, "" if there are none.
func cutCredentials(raw string) (plain, authorization string, err error) {
	scheme, after, ok := strings.Cut(raw, "://")
	if !ok {
		return raw, "", nil
	}
	end := strings.IndexAny(after, "/?#\\")
	if end < 0 {
		end = len(after)
	}
	userinfo, _, found := strings.Cut(after[:end], "@")
	if !found {
		return raw, "", nil
	}
	name, password, _ := strings.Cut(userinfo, ":")
	user, err := url.PathUnescape(name)
	if err == nil {
		password, err = url.PathUnescape(password)
	}
	if err != nil || strings.Contains(user, ":") {
		return "", "", errors.New("its user name or password is not percent-encoded correctly")
	}
	authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	return scheme + "://" + after[len(userinfo)+1:], authorization, nil
}
