package sviximport

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/weburl"
)

// A part is one setting of a source's endpoint, which one request copies.
type part struct {
	kind, name string // for problems
	route      string // below the endpoint; also the name of its command
	flags      string // of the command that sets it by hand
	body       any

	hidden   []string // the fields of --secrets without which it cannot be copied
	refusal  error    // of the destination
	supplied bool     // body has values from --secrets
	optional bool     // the endpoint's requests are the same without it

	present bool // the destination has such a setting
	same    bool // and it is known to be this one
	differs bool // or to be another one
}

// isRequired reports whether an endpoint must stay disabled without the part.
func isRequired(p part) bool { return !p.optional }

// parts returns the parts of e, compared with the settings that the destination has.
func (im *importer) parts(e *endpoint, present *settings, given Supplied) (parts []part) {
	s := &e.settings
	if t, had := s.script, present.script; t.Code != "" {
		if t.ByCustomer == nil || !im.keepsRestriction { // only a move has a source whose word counts
			t.ByCustomer = new(true)
		}
		sameAuthor := !im.keepsRestriction || had.ByCustomer == nil || s.script.ByCustomer == nil ||
			*had.ByCustomer == *t.ByCustomer && slices.Equal(had.Capabilities, t.Capabilities)
		parts = append(parts, part{
			kind: transformation, name: "transformation", route: "transformation", flags: "--code @FILE", body: t, optional: !t.Enabled,
			present: had.Code != "", same: t.Code == had.Code && t.Enabled == had.Enabled && maps.Equal(t.Variables, had.Variables) && sameAuthor,
		})
	}
	if s.filter != nil {
		parts = append(parts, part{
			kind: payloadFilter, name: "filter", route: "filter", flags: "--filter JSON", body: svixapi.Filter{Filter: &s.filter, Literal: true},
			present: present.filter != nil, same: bytes.Equal(s.filter, present.filter),
		})
	}
	if s.order.Ordered {
		parts = append(parts, part{
			kind: order, name: "order", route: "order", flags: "--on-failure " + s.order.OnFailure, body: s.order,
			present: present.order.Ordered, same: s.order == present.order,
		})
	}
	if s.hasIdentity || s.ca != "" { // first, because an OAuth2 client may need the certificate
		parts = append(parts, e.tlsPart(present, given))
	}
	if s.oauth != nil {
		parts = append(parts, e.oauthPart(present, &given.OAuth))
	}
	if s.hasSignatureSecret {
		p := part{kind: signatureSecret, name: "secret for the account's signature format", route: "signature-secret", flags: "--secret @FILE", present: present.hasSignatureSecret}
		p.body = map[string]any{"secret": p.need("signatureSecret", given.SignatureSecret), "gracePeriodSeconds": 0}
		parts = append(parts, p)
	}
	return parts
}

// need returns a value from --secrets, and notes whether it is missing.
func (p *part) need(field, value string) string {
	if value == "" {
		p.hidden = append(p.hidden, field)
	}
	p.supplied = true
	return value
}

// origins returns the origins of a credential. The default comes from the source's URL, never from the
// copy's, which a customer may have changed.
func (e *endpoint) origins(shown []string) []string {
	if u, err := weburl.Parse(e.URL); err == nil && len(shown) == 0 {
		return []string{u.Scheme + "://" + u.Host}
	}
	return shown
}

func (e *endpoint) oauthPart(present *settings, given *svixapi.OAuthSecrets) part {
	o := *e.settings.oauth
	shown := o.Native()
	p := part{kind: oauth, name: "OAuth client", route: "oauth", present: present.oauth != nil}
	if had := present.oauth; had != nil {
		p.differs = had.TokenURL != o.TokenURL || had.ClientID != o.ClientID || had.GrantType != o.GrantType || had.AuthMethod != o.AuthMethod ||
			!slices.Equal(strings.Fields(strings.Join(o.Scopes, " ")), had.Scopes) || o.JWT != nil && had.JWT != nil && *o.JWT != *had.JWT
	}
	p.flags = "--token-url " + terminal.Word(weburl.Mask(o.TokenURL)) + " --client-id " + terminal.Word(o.ClientID) + " --auth-method " + terminal.Word(shown.AuthMethod)
	for _, scope := range o.Scopes {
		p.flags += " --scope " + terminal.Word(scope)
	}
	o.Origins, o.ClientSecret = e.origins(o.Origins), given.ClientSecret // a client with a refresh token may have none
	if shown.GrantType == credential.RefreshToken {
		o.RefreshToken, p.flags = p.need("oauth.refreshToken", given.RefreshToken), p.flags+" --refresh-token @FILE"
	}
	if shown.AuthMethod == credential.SignedJWT {
		o.JWT = (*svixapi.JWTKey)(svixapi.CopyJWTKey(shown.Assertions, (*client.JWTKey)(given.JWT)))
		p.flags += jwtFlags(o.JWT)
		p.need("oauth.jwtParams.secretBase64", o.JWT.Key)
	} else if shown.AuthMethod != credential.CertificateOnly {
		p.flags += " --client-secret @FILE"
	}
	if credential.NeedsSecret(shown.GrantType, shown.AuthMethod) {
		p.need("oauth.clientSecret", o.ClientSecret)
	}
	o.ExtraParams = p.unmask("oauth.extraParams.", " --params JSON", o.ExtraParams, given.ExtraParams)
	o.ExtraHeaders = p.unmask("oauth.extraHeaders.", " -H 'NAME: VALUE'", o.ExtraHeaders, given.ExtraHeaders)
	p.body = o
	return p
}

// jwtFlags returns the flags that set a key with the settings of k.
func jwtFlags(k *svixapi.JWTKey) string {
	flags := " --jwt-key FILE"
	for _, f := range [][2]string{{"key-id", k.KeyID}, {"algorithm", k.Algorithm}, {"audience", k.Audience}, {"x5t", k.X5T}, {"x5t-s256", k.X5TS256}} {
		if f[1] != "" {
			flags += " --jwt-" + f[0] + " " + terminal.Word(f[1])
		}
	}
	if k.ExpirySeconds != 0 {
		flags += fmt.Sprintf(" --jwt-expiry %ds", k.ExpirySeconds)
	}
	return flags
}

// unmask returns the values that the source shows, with the given ones in place of masked ones.
func (p *part) unmask(prefix, flag string, shown, given map[string]string) map[string]string {
	if len(shown) > 0 {
		p.flags += flag
	}
	values := maps.Clone(shown)
	for _, name := range slices.Sorted(maps.Keys(shown)) {
		if shown[name] == weburl.Masked {
			values[name] = p.need(prefix+name, valueFold(given, name))
		}
	}
	return values
}

// tlsPart has the client certificate and the CA, because one request replaces both.
func (e *endpoint) tlsPart(present *settings, given Supplied) part {
	s, spec := &e.settings, svixapi.MTLSSpec{Origins: e.origins(e.settings.tlsOrigins), ByCustomer: e.settings.tlsByCustomer}
	p := part{kind: serverCA, name: "own CA", route: "mtls", present: (present.hasIdentity || !s.hasIdentity) && (present.ca != "" || s.ca == "")}
	p.differs = p.present && s.ca != "" && !slices.Equal(s.caFingerprints, present.caFingerprints)
	p.same = p.present && !p.differs && !s.hasIdentity
	if s.hasIdentity {
		p.kind, p.name, p.flags = mutualTLS, "client certificate", "--cert FILE --key FILE"
		spec.Identity = p.need("mtls.identity", given.MTLS.Identity)
	} else if present.hasIdentity { // the request would delete the certificate that the user has entered
		spec.Identity, p.flags = p.need("mtls.identity", given.MTLS.Identity), "--cert FILE --key FILE"
	}
	if spec.CA = cmp.Or(s.ca, present.ca); spec.CA != "" {
		p.flags = strings.TrimSpace(p.flags + " --ca FILE")
	}
	p.body = spec
	return p
}

// divide returns the parts to write, and those that the copy lacks and cannot get. A setting of the
// destination is replaced only with --overwrite, and only by a whole one.
func (im *importer) divide(s Subject, parts []part) (pending, lacking []part) {
	for _, p := range parts {
		switch whole := len(p.hidden) == 0; {
		case p.differs && im.Overwrite && !whole:
			im.report(s, notReplaced, "the endpoint's setting "+p.route+" differs in the source, which hides a part of it", p.action(s))
		case p.present && (p.same || !im.Overwrite || !whole):
		case whole:
			pending = append(pending, p)
		default:
			lacking = append(lacking, p)
		}
	}
	return pending, lacking
}

// writeParts copies parts to an endpoint, and returns those that the destination has refused.
func (im *importer) writeParts(ctx context.Context, s Subject, parts []part) (refused []part, err error) {
	if im.DryRun { // their routes have no dry run
		return nil, nil
	}
	for _, p := range parts {
		method, path := http.MethodPut, svixapi.EndpointPath(s.App, s.Endpoint)+"/"+p.route
		if p.kind == transformation {
			method = http.MethodPatch
		}
		switch _, err := im.Destination.Do(ctx, method, path, p.body, nil); {
		case isAbsent(err), isRefusal(err):
			p.refusal = err
		case err != nil:
			return nil, fmt.Errorf("%s %s: %w", method, path, err)
		default:
			continue
		}
		refused = append(refused, p)
	}
	return refused, nil
}

// reportParts lists the parts that the copy lacks.
func (im *importer) reportParts(s Subject, parts []part) {
	for _, p := range parts {
		detail := "the copy lacks the endpoint's " + p.name
		if p.refusal != nil {
			detail = "the endpoint's " + p.name + " was refused: " + p.refusal.Error()
		} else if len(p.hidden) > 0 {
			detail += ", because the source hides a part of it"
		}
		im.report(s, p.kind, detail, p.action(s))
	}
}

// action returns the two ways to copy a part that was not copied.
func (p *part) action(s Subject) string {
	action := "import again with --overwrite"
	switch {
	case len(p.hidden) > 0:
		action = "put " + strings.Join(p.hidden, " and ") + " into --secrets and import again"
	case p.refusal != nil && p.optional:
		action = "fix the cause and " + action
	case p.refusal != nil:
		action = "fix the cause and import again"
	}
	return action + ", or run " + s.command(p.route+" set", p.flags)
}

// reportSurplus lists the settings that only the destination has, of the kinds that any source shows.
// They may have been removed from the source since an earlier run.
func (im *importer) reportSurplus(s Subject, source, present *settings) {
	for _, setting := range []struct {
		route     string
		isSurplus bool
	}{
		{"transformation", present.script.Enabled && source.script.Code == ""},
		{"oauth", present.oauth != nil && source.oauth == nil},
		{"mtls", (present.hasIdentity || present.ca != "") && !source.hasIdentity && source.ca == ""},
	} {
		if setting.isSurplus {
			im.reportSurplusSetting(s, setting.route)
		}
	}
}

func (im *importer) reportSurplusSetting(s Subject, route string) {
	im.report(s, notInSource, "the copy keeps its setting "+route+", which the source does not have",
		"if it was removed there, run "+s.command(route+" remove", ""))
}
