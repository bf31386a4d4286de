package messages

import (
	"encoding/base64"
	"net/url"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/internal/fanout"
	"github.com/harepost/harepost/transport"
)

// A Request is the HTTP request of one attempt. It reuses its buffers.
type Request struct{ transport.Request }

// Build sets r to an attempt of rec, with the endpoint's current URL, headers and secrets.
func (r *Request) Build(rec *delivery.Record, ep *fanout.Endpoint, number int, payload []byte, now time.Time) {
	secrets := r.Secrets[:0]
	for _, s := range ep.Secrets {
		if s.LiveAt(now) {
			secrets = append(secrets, s.Text)
		}
	}
	r.Request = transport.Request{
		Scheme:      ep.Target.Scheme,
		Host:        ep.Target.Host,
		Port:        ep.Target.Port,
		URI:         ep.Target.URI,
		Method:      rec.Method,
		Headers:     appendHeaders(r.Headers[:0], ep),
		Credentials: true,
		Body:        payload,
		Timeout:     rec.Policy.Timeout,
		DeliveryID:  rec.ID.String(),
		MessageID:   fanout.MessagePrefix.Format(fanout.IDOf(rec.Message.ID)),
		Attempt:     number,
		Secrets:     secrets,
		Restricted:  ep.ByCustomer,
	}
}

// appendHeaders appends the headers for an endpoint. Its own Authorization header takes precedence
// over the credentials in its URL.
func appendHeaders(dst []transport.Header, ep *fanout.Endpoint) []transport.Header {
	dst = append(dst, transport.Header{Name: "Content-Type", Value: "application/json"})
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
