package listen

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/internal/provider"
	"github.com/harepost/harepost/internal/sigformat"
)

// standardFormat is the signature format of Standard Webhooks. Each of its headers is sent with two
// prefixes.
var standardFormat = sigformat.Format{
	Header: "Signature", SignedText: "{id}.{timestamp}.{body}", Hash: "sha256", Encoding: "base64", Layout: "v1,{signature}",
	Headers: map[string]string{"Id": "{id}", "Timestamp": "{timestamp}"},
}

// A signer signs messages with a polling endpoint's secret.
type signer struct {
	secret string // begins with whsec_
	key    []byte
}

func newSigner(secret string) (signer, error) {
	encoded, isHMAC := strings.CutPrefix(secret, "whsec_")
	key, err := base64.StdEncoding.DecodeString(encoded)
	if !isHMAC || err != nil {
		return signer{}, fmt.Errorf("the polling endpoint's secret begins with %.5q, and only a whsec_ secret can sign here: "+
			"rotate it to one, or use the endpoint that this command creates with --app, --inbox or a portal's link", secret)
	}
	return signer{secret, key}, nil
}

// secretFor returns what a handler verifies p's format with, or the standard one if p is nil.
func (s signer) secretFor(p *provider.Provider) string {
	if p == nil {
		return s.secret
	}
	return p.Local(s.secret).Secret
}

// sign returns the headers of a message that is posted to url. p is nil, or the provider as which the
// message was verified.
func (s signer) sign(m *message, p *provider.Provider, url string, now time.Time) http.Header {
	r, h := m.Request, http.Header{}
	for _, field := range r.Headers {
		h.Add(field.Name, field.Value)
	}
	standardFormat.Sign(&sigformat.Request{ID: m.ID, Time: now, Body: r.Body}, []string{string(s.key)}, func(name, value string) {
		h.Set("Svix-"+name, value)
		h.Set("Webhook-"+name, value)
	})
	if p != nil {
		out := provider.Outgoing{Method: r.Method, URL: url, ContentType: h.Get("Content-Type"), Headers: r.Headers, Body: r.Body, Now: now}
		p.Local(s.secret).Sign(&out, h.Set)
	}
	return h
}

// A providerRef is a provider as the API names it.
type providerRef struct {
	Name  string          `json:"provider"`
	Rules *provider.Rules `json:"rules"`
}

// find returns the provider, or an error if only a later release knows it. It returns nil for nil.
func (ref *providerRef) find() (*provider.Provider, error) {
	if ref == nil {
		return nil, nil
	}
	if p := provider.Find(ref.Name); p != nil {
		return p, nil
	}
	if ref.Name == provider.NameCustom && ref.Rules != nil {
		if field, _ := ref.Rules.Validate(); field == "" {
			return provider.Custom(*ref.Rules), nil
		}
	}
	return nil, exit.With(exit.Conflict, fmt.Errorf("this release cannot sign as the inbox's provider %q: use the server's release of harepost", ref.Name))
}
