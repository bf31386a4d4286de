package dispatch

import (
	"fmt"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/delivery/oauth"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

// maxTLSCredentials bounds the parsed certificates of a dispatcher. One that is dropped loses only
// its connections.
const maxTLSCredentials = 4096

// tlsCredentials are the transport's forms of the credentials in use.
type tlsCredentials = lru.Cache[tlsKey, *transport.TLSCredential]

type tlsKey struct {
	revision              [16]byte
	identity, authorities bool // the halves that it has
}

// tlsFor returns the given halves of t, which may be nil, for a request to a target.
func (d *Dispatcher) tlsFor(t *credential.TLS, target delivery.Target, identity, authorities bool) *transport.TLSCredential {
	if t == nil || !t.Origins.Allow(target) {
		return nil
	}
	key := tlsKey{t.Revision, identity, authorities}
	if known, ok := d.certificates.Get(key); ok {
		return known
	}
	certificate, roots := t.Certificate(), t.Roots()
	if !identity {
		certificate = nil
	}
	if !authorities {
		roots = nil
	}
	made := transport.NewTLSCredential(certificate, roots)
	if known, ok, _ := d.certificates.PeekOrAdd(key, made); ok {
		return known
	}
	return made
}

// resolveCredential sets the credential of a send, or w.refusal if it was deleted.
func (w *attempter) resolveCredential() error {
	stored, err := catalog.Shared(w.opts.Catalog, account.ID(w.record.Account), record.Credentials, w.record.Credential)
	if stored != nil {
		w.route.credential = &stored.Credential
	} else if err == nil {
		w.refusal = &refusal{code: codeCredential, detail: fmt.Sprintf("the credential %q does not exist: create it again", w.record.Credential)}
	}
	return err
}

// present gives the request its certificate and its token, or sets w.refusal. Every request with a
// credential passes here, whatever has chosen its target.
func (w *attempter) present(c *credential.Credential) {
	target := *w.route.target
	if w.script.mayUse(credential.Customer) && !c.Allows(target) {
		w.refusal = &refusal{code: codeCredential, detail: "the credential may not reach " + credential.OriginOf(target) + ": add that to its origins, or change the URL"}
		return
	}
	if c.TLS != nil {
		w.request.TLS = w.dispatcher.tlsFor(c.TLS, target, w.script.mayUse(c.TLS.Owner()), true)
	}
	if c.OAuth != nil && w.script.mayUse(c.OAuth.Owner()) {
		w.authorize(c, nil)
	}
}

// authorize sets the header Authorization, or w.refusal. refused is as for [oauth.Cache.Get].
func (w *attempter) authorize(c *credential.Credential, refused *oauth.Token) {
	a, o, req := account.ID(w.record.Account), w.opts, &w.request
	if !o.Covers(a, c.OAuth.TokenURL.Host) {
		w.refusal = &refusal{code: codeOAuth, detail: "the token server's domain is no longer verified"}
		return
	}
	if err := c.CheckCertificateOnly(); err != nil {
		w.refusal = &refusal{code: codeCredential, detail: "the OAuth2 client's " + err.Error()}
		return
	}
	holder := catalog.Holder{Account: a, App: w.record.Message.App, Endpoint: w.record.Message.Endpoint, Name: w.record.Credential}
	identity, authorities, warning := c.ForTokenURL(*w.route.target)
	if warning != "" && refused == nil {
		w.warnings = append(w.warnings, warning)
	}
	token, failure := w.dispatcher.tokens.Get(&oauth.Source{
		OAuth: c.OAuth,
		Request: transport.Request{
			Restricted: req.Restricted || c.OAuth.ByCustomer, Owner: req.Owner, Account: req.Account,
			TLS: w.dispatcher.tlsFor(c.TLS, c.OAuth.TokenURL, identity, authorities),
		},
		Save: func(refreshToken string) error {
			err := o.Catalog.SaveRefreshToken(holder, c.OAuth, refreshToken)
			if err != nil {
				o.Core.Logger.Error("a new refresh token could not be stored; after a restart its credential may have to be set again",
					"account", a, "delivery", w.record.ID, "error", err)
			}
			return err
		},
	}, refused)
	w.token = token
	if failure == nil {
		w.setHeader("Authorization", token.Authorization)
		req.Credentials = true // the API has already dropped the credential headers of an untrusted account
		return
	}
	w.refusal = &refusal{code: codeOAuth, detail: failure.Detail, outage: &failure.Result}
	if w.record.OfMessage() { // a send shares its destination with sends that need no token
		w.refusal.verdict = scheduler.Faulty
	}
	if failure.Result.Code == transport.CodeAddressBlocked { // logs the flag that would allow it
		o.Refusals.explain(&w.record, (*delivery.Target)(&c.OAuth.TokenURL), &failure.Result)
	}
}

// renewIfRefused makes the request once more with a new token, if the receiver has refused its token.
func (w *attempter) renewIfRefused() {
	used, first := w.token, w.result
	used.HideIn(&w.result)
	if oauth.IsRefused(&first) {
		w.authorize(w.route.credential, used)
		if w.token == nil {
			w.result.Detail += "; no new token: " + w.refusal.detail
			w.refusal = nil
			return
		}
		if w.token == used || w.request.Written != nil && !w.restorePayload() {
			return
		}
		w.send()
		w.token.HideIn(&w.result)
		w.result.Started, w.result.Latency = first.Started, time.Since(first.Started)
	}
	if w.result.Outcome == transport.Delivered {
		w.dispatcher.tokens.Accepted(w.token)
	}
}
