package dispatch

import (
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/sigformat"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

// The codes of attempts that fail before their request. Like the transport's, they are part of the API.
const (
	codeScript     transport.Code = "script_error"
	codeOAuth      transport.Code = "oauth_failure"
	codeCredential transport.Code = "credential_error"
)

// A refusal is why an attempt fails without a request. It is retried like any other failure.
type refusal struct {
	code   transport.Code
	detail string
	body   []byte // kept, encrypted and erased like a response

	verdict scheduler.Verdict
	pause   time.Duration     // of the destination
	outage  *transport.Result // of a token request, which the server's own outage may have failed
}

// prepare makes the steps between a resolved delivery and its request: the script, the credential and
// the provider's or the account's own signature. A step can set w.refusal or w.route.ending.
func (w *attempter) prepare() error {
	if len(w.received) > 0 {
		if err := record.ReadReceived(&w.original, w.received); err != nil {
			return err
		}
	}
	if ep := w.route.endpoint; ep != nil && ep.Transforms() {
		if err := w.transform(); err != nil || w.route.ending != nil {
			return err
		}
	}
	if c := w.route.credential; c != nil && w.refusal == nil {
		w.present(c)
	}
	t, req := w.route.target, &w.request
	req.Scheme, req.Host, req.Port, req.URI = t.Scheme, t.Host, t.Port, t.URI
	if len(req.Secrets) == 0 || w.refusal != nil {
		return nil
	}
	if len(w.received) > 0 { // the account's own format is for its customers, and may have the provider's headers
		w.forward()
		return nil
	}
	format, err := catalog.Shared(w.opts.Catalog, account.ID(w.record.Account), record.SignatureFormats, "")
	if format != nil {
		w.signAs(format)
	}
	return err
}

// signAs adds the headers of an account's own format to a signed request.
func (w *attempter) signAs(f *record.SignatureFormat) {
	req, own := &w.request, f.Secrets
	r := sigformat.Request{ID: req.DeliveryID, Method: req.Method, URL: w.route.target.URL, Time: time.Now(), Body: req.Body}
	if ep := w.route.endpoint; ep != nil { // a secret of the account would let one customer sign for another
		r.ID, r.EventType, own = req.MessageID, w.record.Message.EventType, ep.FormatSecrets
	}
	var secrets []string
	for _, s := range own {
		if s.LiveAt(w.opts.Core.Now()) {
			secrets = append(secrets, s.Text)
		}
	}
	if len(secrets) == 0 { // a receiver does not know an Ed25519 private key
		secrets = slices.DeleteFunc(slices.Clone(req.Secrets), func(s string) bool { return fanout.PublicSecret(s) != s })
	}
	if len(secrets) > 0 {
		f.Sign(&r, secrets, w.setHeader)
	}
}

// fail sets the result of an attempt that began at a time, and has a refusal.
func (w *attempter) fail(began time.Time) {
	r := w.refusal
	w.result = transport.Result{Code: r.code, Detail: r.detail, Body: r.body, Started: began, Latency: max(w.opts.Core.Now().Sub(began), 0)}
	if r.outage != nil && r.outage.Postponed {
		w.result = *r.outage
	}
}
