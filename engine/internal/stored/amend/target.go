package amend

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/internal/weburl"
)

// targetFor returns the new target of a delivery, or false if old does not begin with c.From.
//
// It compares the parsed parts, so "https://a.example" is no prefix of "https://a.example.org". The
// result always has the host of c.Target, which the caller has checked.
func (c *Change) targetFor(old *delivery.Target) (delivery.Target, bool) {
	t := c.Target
	if t.Host == "" {
		return *old, true
	}
	if c.From.Host == "" {
		return t, true
	}
	rest, ok := strings.CutPrefix(old.URI, c.From.URI)
	if strings.HasSuffix(c.From.URI, "/") {
		rest = "/" + rest
	}
	endsAtSegment := rest == "" || rest[0] == '/' || rest[0] == '?'
	if !ok || !sameOrigin(old, &c.From) || !endsAtSegment {
		return t, false
	}
	if strings.HasPrefix(rest, "/") {
		t.URI = strings.TrimSuffix(t.URI, "/")
	}
	t.URI += rest
	_, authority, _ := strings.Cut(t.URL, "://")
	authority, _, _ = strings.Cut(authority, "/")
	t.URL = t.Scheme + "://" + authority + t.URI
	return t, true
}

func sameOrigin(a, b *delivery.Target) bool {
	return a.Scheme == b.Scheme && a.Host == b.Host && a.Port == b.Port
}

// sameReceiver reports whether a request to b reaches the same server as one to a, and is as safe.
func sameReceiver(a, b *delivery.Target) bool {
	return sameOrigin(a, b) || a.Host == b.Host && a.Scheme == "http" && a.Port == 80 && b.Scheme == "https" && b.Port == 443
}

// HasPrefix reports whether c replaces a prefix of the URL, which has the given host and port.
func HasPrefix(c *Change, url, host string, port uint16) bool {
	scheme, rest, _ := strings.Cut(url, "://")
	uri := "/"
	if i := strings.IndexAny(rest, "/?"); i >= 0 {
		uri = "/" + strings.TrimPrefix(rest[i:], "/")
	}
	_, ok := c.targetFor(&delivery.Target{Scheme: strings.ToLower(scheme), Host: host, Port: port, URI: uri})
	return ok && c.From.Host != ""
}

func (c *Change) setTarget(rec *delivery.Record, t *delivery.Target) (err error) {
	if err := c.checkMove(rec, &rec.Target, t, rec.Headers); err != nil {
		return err
	}
	rec.Target = *t
	if rec.Callback, err = c.moveCallback(rec, rec.Callback); err != nil {
		return err
	}
	rec.FailureCallback, err = c.moveCallback(rec, rec.FailureCallback)
	return err
}

// moveCallback returns a callback after c, which moves it if it has the replaced prefix too. It
// then has the target's new host, so it gets the credentials that c sets in place of its own.
func (c *Change) moveCallback(rec *delivery.Record, old *delivery.Callback) (*delivery.Callback, error) {
	if old == nil || c.From.Host == "" {
		return old, nil
	}
	t, ok := c.targetFor(&old.Target)
	if !ok {
		return old, nil
	}
	moved := *old
	moved.Target, moved.Headers = t, nil
	for _, h := range old.Headers {
		if !weburl.IsCredential(h.Name) || !c.namesHeader(h.Name) {
			moved.Headers = append(moved.Headers, h)
		} else if i := slices.IndexFunc(c.SetHeaders, func(set delivery.Header) bool { return strings.EqualFold(set.Name, h.Name) }); i >= 0 {
			moved.Headers = append(moved.Headers, c.SetHeaders[i])
		}
	}
	return &moved, c.checkMove(rec, &old.Target, &t, old.Headers)
}

// checkMove refuses a URL that is too long, and to send data that no API shows to another server,
// where the caller could read it. Dropping credentials unasked would destroy them, and get the
// delivery rejected.
func (c *Change) checkMove(rec *delivery.Record, from, to *delivery.Target, headers []delivery.Header) error {
	switch {
	case outgrows(utf8.RuneCountInString(from.URL), utf8.RuneCountInString(to.URL), c.MaxURLChars):
		return Refuse("its target would be longer than %d characters: choose a shorter prefix", c.MaxURLChars)
	case sameReceiver(from, to):
		return nil
	case rec.QStash.Redact != "" && rec.CallbackOf != "":
		return Refuse("it repeats a message with Authorization, Cookie or redacted fields, which another host would reveal: let the old host forward it, or cancel it")
	case rec.QStash.Redact != "":
		return Refuse("it has redacted fields, which another host would reveal: cancel it and send it again")
	}
	for _, h := range headers {
		if weburl.IsCredential(h.Name) && !c.namesHeader(h.Name) {
			return Refuse("its header %s does not follow it to another host: set or remove that header in the same change", h.Name)
		}
	}
	return nil
}

// CallbackRedaction returns the redacted fields of a callback of source. In QStash's form its body
// repeats the source's headers, so credentials among them must keep it from moving to another host.
func CallbackRedaction(source *delivery.Record) string {
	q := &source.QStash
	if q.Enabled && q.Redact == "" && slices.ContainsFunc(source.Headers, func(h delivery.Header) bool { return weburl.IsCredential(h.Name) }) {
		return "body"
	}
	return q.Redact
}
