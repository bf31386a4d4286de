package dispatch

import (
	"encoding/base64"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/delivery/transform"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/transport"
)

// resolveMessage completes the request from the current URL, headers and secrets of the endpoint.
func (w *attempter) resolveMessage(now time.Time) error {
	part, req := &w.record.Message, &w.request
	app, err := w.opts.Catalog.ViewByID(account.ID(w.record.Account), part.App)
	if errors.Is(err, fanout.ErrNotFound) {
		w.route.ending = appDeleted
		return nil
	}
	if err != nil {
		return err
	}
	ep := app.Endpoint(part.Endpoint)
	w.route.app, w.route.endpoint, w.route.policy = app, ep, &w.opts.Schedule
	if ep == nil {
		w.route.ending = endpointDeleted
		return nil
	}
	w.route.target = &ep.Target
	switch {
	case ep.Disabled:
		w.route.ending = endpointDisabled
	case !w.isResend() && !ep.Subscribes(part.EventType, part.Channels):
		w.route.ending = unsubscribed
	}
	undecided := w.awaitsFilter() // a miss takes precedence over those endings
	if w.route.ending != nil && !undecided {
		return nil
	}
	req.Owner = transform.OwnerOf(part.App)
	if ep.Credential != (credential.Credential{}) {
		w.route.credential = &ep.Credential
	}
	if err = w.takePayload(); errors.Is(err, fanout.ErrPayloadGone) {
		w.route.ending = payloadGone
		return nil
	}
	if err == nil && undecided {
		err = w.finishFilter()
	}
	for _, s := range ep.Secrets {
		if s.LiveAt(now) {
			req.Secrets = append(req.Secrets, s.Text)
		}
		if strings.HasPrefix(s.Text, "whsk_") { // an HMAC needs no id, and is spared the allocation
			req.EndpointID = fanout.EndpointPrefix.Format(ep.ID)
		}
	}
	req.Headers = append(req.Headers, transport.Header(reads.ContentTypeOf(part)))
	req.Headers, req.Credentials, req.Restricted = appendHeaders(req.Headers, ep), true, w.opts.Catalog.IsRestricted(app, ep)
	req.MessageID = fanout.MessagePrefix.Format(fanout.IDOf(part.ID))
	req.Test = part.Test
	req.Job = app.Inbox != nil && !ep.ByCustomer // the account's own handler
	req.NeverReject = true                       // the schedule retries every failure
	return err
}

// appendHeaders appends the headers for an endpoint. Its own Authorization header takes precedence
// over the credentials in its URL.
func appendHeaders(dst []transport.Header, ep *fanout.Endpoint) []transport.Header {
	basic := ep.UserInfo != ""
	for _, h := range ep.Headers {
		basic = basic && !strings.EqualFold(h.Name, "Authorization")
		dst = append(dst, transport.Header(h))
	}
	if basic {
		dst = append(dst, transport.Header{Name: "Authorization", Value: basicAuth(ep.UserInfo)})
	}
	return dst
}

// basicAuth converts the escaped "user:password" of a URL into an Authorization value.
func basicAuth(userInfo string) string {
	if !strings.Contains(userInfo, ":") {
		userInfo += ":"
	}
	if plain, err := url.PathUnescape(userInfo); err == nil { // otherwise % is meant literally
		userInfo = plain
	}
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(userInfo))
}
