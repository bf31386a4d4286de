package endpoints

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/targeturl"
	"github.com/harepost/harepost/internal/weburl"
)

// readURL reads an endpoint's URL. The catalog checks whether the account has verified its domain.
func readURL(c *rest.Call, f fields.Field) (t engine.Target, userInfo string) {
	if !f.Given() {
		return t, ""
	}
	raw := f.Text()
	if strings.Contains(raw, weburl.Masked) && c.PathValue("endpoint") != "" {
		stored, _ := Find(c) // the change reports any error
		raw = weburl.Unmask(raw, withMaskedUser(&stored))
	}
	t, userInfo, reason := checkURL(c, raw)
	if reason != "" {
		f.Fail(reason)
	}
	return t, userInfo
}

// checkURL parses a URL that the server is to call. The reason for refusing it continues a field's name.
func checkURL(c *rest.Call, raw string) (t engine.Target, userInfo, reason string) {
	t, userInfo, err := parseURL(raw, c.EndpointURLs)
	switch {
	// Programs search a 422 for two phrases of Svix's server, which stand in these messages.
	case errors.Is(err, targeturl.ErrScheme):
		reason = "is not a valid endpoint URL: " + err.Error() + "; its scheme must be http or https"
	case err != nil:
		reason = "is not a valid endpoint URL: " + err.Error()
	case c.HTTPSOnly && t.Scheme != "https" && c.ByCustomer():
		reason = "must begin with https:// (endpoint_https_only)"
	case c.HTTPSOnly && t.Scheme != "https":
		reason = "must begin with https:// (endpoint_https_only, the server's --svix-https-only)"
	case !c.Engine.Accounts().IsTrusted(c.Account):
		if _, err := c.Targets.Parse(strings.TrimSuffix(t.URL, t.URI)); err != nil {
			reason = whyUntrusted(c, err)
		}
	}
	return t, userInfo, reason
}

// whyUntrusted words the error of a URL that only a trusted account may use.
func whyUntrusted(c *rest.Call, err error) string {
	isHTTP := errors.Is(err, targeturl.ErrOnlyHTTPS)
	switch {
	case isHTTP && c.ByCustomer():
		return "must begin with https:// (endpoint_https_only)"
	case isHTTP:
		return "needs a trusted account: " + err.Error() + " (endpoint_https_only)"
	case c.ByCustomer():
		return "is not allowed: " + err.Error()
	}
	return "needs a trusted account: " + err.Error()
}

// parseURL returns a URL in normal form, and separately its user name and password.
func parseURL(raw string, rules *targeturl.Rules) (t engine.Target, userInfo string, err error) {
	if t, userInfo, err = rules.ParseEndpoint(raw); err != nil {
		return t, "", err
	}
	defaultPort := ":443"
	if t.Scheme == "http" {
		defaultPort = ":80"
	}
	authority := net.JoinHostPort(t.Host, strconv.Itoa(int(t.Port)))
	t.URL = t.Scheme + "://" + strings.TrimSuffix(authority, defaultPort) + t.URI
	if utf8.RuneCountInString(joinURL(t.URL, userInfo)) > rules.MaxChars {
		return t, "", fmt.Errorf("it is longer than %d characters when encoded", rules.MaxChars)
	}
	return t, userInfo, nil
}

// joinURL puts the user name and password back into a URL.
func joinURL(url, userInfo string) string {
	if userInfo == "" {
		return url
	}
	return strings.Replace(url, "://", "://"+userInfo+"@", 1)
}

// shownURL returns the URL of e as the caller may see it.
func shownURL(c *rest.Call, e *fanout.Endpoint) string {
	if c.May(rest.ViewEndpointSecret) {
		return joinURL(e.Target.URL, e.UserInfo)
	}
	return c.Caller.ShowURL(withMaskedUser(e))
}

func withMaskedUser(e *fanout.Endpoint) string {
	if e.UserInfo == "" {
		return e.Target.URL
	}
	return joinURL(e.Target.URL, weburl.Masked)
}

// setURL changes the URL of e. A masked URL that is sent back unchanged keeps its credentials.
func setURL(c *rest.Call, e *fanout.Endpoint, t engine.Target, userInfo string) error {
	if userInfo != weburl.Masked {
		e.UserInfo = userInfo
	}
	switch {
	case t == e.Target:
		return nil
	case userInfo == weburl.Masked:
		return rest.Invalid("must have the user name and password instead of "+weburl.Masked, "body", "url")
	case c.ByCustomer() && weburl.IsBadPort(t.Port):
		return rest.Invalid(fmt.Sprintf("has the port %d, which belongs to another protocol: use one such as 443 or 8443", t.Port), "body", "url")
	}
	e.Target = t
	return cmp.Or(checkMove(c, e.Headers), checkCredentialMove(c, e))
}
