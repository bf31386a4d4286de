package sendreq

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/view"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/weburl"
)

// A mask is what the API shows in place of a header's value or of a redacted body.

func errMaskedHeader(field, name string) error {
	return problem.Refused(field+"."+problem.Clip([]byte(name)), "it is the mask that the API shows in place of a value; give the real value")
}

var errMaskedBody = problem.Refused("body", "it is the mask that the API shows in place of a redacted body; give the real body")

// ErrMaskedUser is the reason for refusing a URL that has a mask in place of its user name and password.
var ErrMaskedUser = errors.New("it has the mask " + weburl.Masked + "@; remove that, or give the real user name and password")

func hasMaskedUser(url string) bool {
	_, rest, _ := strings.Cut(url, "://")
	return strings.HasPrefix(rest, weburl.Masked+"@")
}

// URLsOf returns the Request.StoredURLs of a schedule's send.
func URLsOf(s *engine.ScheduledSend) []string {
	urls := []string{s.Target.URL}
	for _, callback := range []*engine.Callback{s.Callback, s.FailureCallback} {
		if callback != nil {
			urls = append(urls, callback.Target.URL)
		}
	}
	return urls
}

// CheckBody refuses a body that is a mask.
func (r *Request) CheckBody() error {
	if view.IsRedacted(alias(r.Send.Body)) && !r.KeepsMasks {
		return errMaskedBody
	}
	return nil
}

// KeepMasked prepares the send that replaces a schedule's old one, which is zero for a new schedule. A mask
// stands for the old value if that still goes to the same origin. Any other mask is refused.
//
// A credential that the account may not send was dropped by the parser, so it cannot be kept either.
func KeepMasked(old, send *engine.ScheduledSend) error {
	staysRedacted := old.QStash.Redact == "" || old.QStash.Redact == send.QStash.Redact // or the kept value could be read
	mayKeep := staysRedacted && isSameOrigin(&old.Target, &send.Target) && old.QStash.Group == send.QStash.Group
	if view.IsRedacted(alias(send.Body)) {
		if !mayKeep || !bytes.Equal(send.Body, view.Body(&web.Caller{}, old.Body, &old.Params)) {
			return errMaskedBody
		}
		send.Body = old.Body
	}
	inCallback := func(field string, old, callback *engine.Callback) error {
		if callback == nil {
			return nil
		}
		old = cmp.Or(old, &engine.Callback{})
		return keepMasked(field+".headers", old.Headers, callback.Headers, staysRedacted && isSameOrigin(&old.Target, &callback.Target))
	}
	return cmp.Or(keepMasked("headers", old.Headers, send.Headers, mayKeep),
		inCallback("callback", old.Callback, send.Callback), inCallback("failure_callback", old.FailureCallback, send.FailureCallback))
}

func isSameOrigin(a, b *engine.Target) bool {
	return a.Scheme == b.Scheme && a.Host == b.Host && a.Port == b.Port
}

func keepMasked(field string, old, headers []engine.Header, mayKeep bool) error {
	for i, h := range headers {
		if !view.IsMask(h.Value) {
			continue
		}
		at := slices.IndexFunc(old, func(o engine.Header) bool { return strings.EqualFold(o.Name, h.Name) })
		switch {
		case at < 0:
			return errMaskedHeader(field, h.Name)
		case !mayKeep:
			return problem.Refused(field+"."+problem.Clip([]byte(h.Name)), "its stored value is kept only for the same scheme, host, port and redaction; give the real value")
		}
		headers[i].Value = old[at].Value
	}
	return nil
}
