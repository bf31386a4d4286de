package amend

import (
	"strings"
	"unicode/utf8"

	"github.com/harepost/harepost/engine/delivery"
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
	if !ok || !sameOrigin(old, &c.From) || rest != "" && rest[0] != '/' && rest[0] != '?' {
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

func (c *Change) setTarget(rec *delivery.Record, t *delivery.Target) error {
	if outgrows(utf8.RuneCountInString(rec.Target.URL), utf8.RuneCountInString(t.URL), c.MaxURLChars) {
		return Refuse("its target would be longer than %d characters: choose a shorter prefix", c.MaxURLChars)
	}
	if !sameReceiver(&rec.Target, t) {
		if err := c.checkDisclosure(rec); err != nil {
			return err
		}
	}
	rec.Target = *t
	return nil
}

// checkDisclosure refuses to send data that no API shows to another server, where the caller could
// read it. Dropping credentials unasked would destroy them, and get the delivery rejected.
func (c *Change) checkDisclosure(rec *delivery.Record) error {
	if q := &rec.QStash; q.Redact != "" || q.Enabled && rec.CallbackOf != "" { // a callback repeats its source's headers
		return Refuse("it has redacted fields, which another host would reveal: cancel it and send it again")
	}
	for _, h := range rec.Headers {
		if (strings.EqualFold(h.Name, "Authorization") || strings.EqualFold(h.Name, "Cookie")) && !c.namesHeader(h.Name) {
			return Refuse("its header %s does not follow it to another host: set or remove that header in the same change", h.Name)
		}
	}
	return nil
}
