package endpoints

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/view"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/targeturl"
	"github.com/harepost/harepost/internal/weburl"
)

// getSetting returns the handler that responds with a setting, and whether the endpoint has it.
func getSetting[T any](show func(*rest.Call, *fanout.Endpoint) *T) func(*rest.Call, *fanout.Endpoint) error {
	return func(c *rest.Call, e *fanout.Endpoint) error {
		config := show(c, e)
		return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
			Enabled bool `json:"enabled"`
			Config  *T   `json:"config"`
		}{config != nil, config})
	}
}

// oauthJSON is view.OAuth with the names of this API.
type oauthJSON struct {
	// The token server's URL, which is subject to SSRF protection
	TokenURL string `json:"tokenUrl" schema:"maxLength: 8192"`
	// The client's id
	ClientID string `json:"clientId" schema:"maxLength: 1024"`
	// How tokens are requested. Default: the first.
	GrantType string `json:"grantType" schema:"enum: [clientCredentials, refreshToken]"`
	// How the client authenticates itself. Default: the first. The third sends a signed assertion (RFC 7523). The last uses
	// only the client certificate of the mTLS settings (RFC 8705).
	AuthMethod string `json:"authMethod" schema:"enum: [clientSecretBasic, clientSecretPost, clientSecretJwt, tlsClientAuth]"`
	// The scopes to request, of 1,024 bytes together
	Scopes []string `json:"scopes" schema:"type: [array, 'null'], items: {type: string, maxLength: 1024}, maxItems: 512"`
	// Values other than audience, resource and scope are masked.
	ExtraParams map[string]string `json:"extraParams" schema:"additionalProperties: {maxLength: 4096}, maxProperties: 16"`
	// The values are masked.
	ExtraHeaders map[string]string `json:"extraHeaders" schema:"additionalProperties: {maxLength: 4096}, maxProperties: 16"`
}

// jwtJSON is view.JWT with the names of this API.
type jwtJSON struct {
	SigningAlgorithm string `json:"signingAlgorithm" schema:"enum: [RS256, PS256, ES256]"` // Their algorithm
	SecretID         string `json:"secretId,omitempty" schema:"maxLength: 1024"`           // Their kid
	TokenExpirySecs  int    `json:"tokenExpirySecs" schema:"minimum: 1, maximum: 3600"`    // Their lifetime
	Audience         string `json:"audience,omitempty" schema:"maxLength: 1024"`           // Their aud, unless that is the token URL
	X5T              string `json:"x5t,omitempty" schema:"maxLength: 40"`                  // The certificate's SHA-1 thumbprint, in hex
	X5TS256          string `json:"x5tS256,omitempty" schema:"maxLength: 64"`              // Its SHA-256 thumbprint, in hex
}

type oauthConfigJSON struct {
	oauthJSON
	// The settings of its assertions, if it sends any
	JWT *jwtJSON `json:"jwtParams,omitzero"`
	// The origins that may get its tokens
	Origins []string `json:"origins" schema:"items: {maxLength: 300}, minItems: 1, maxItems: 32"`
	// A customer has set it, so its token server is restricted like an endpoint.
	ByCustomer bool `json:"byCustomer,omitzero" schema:"examples: [true]"`
}

func showOAuth(c *rest.Call, e *fanout.Endpoint) *oauthConfigJSON {
	o := e.Credential.OAuth
	if o == nil {
		return nil
	}
	v := oauthJSON(view.ShowOAuth(&c.Caller, o))
	v.GrantType, v.AuthMethod = credential.CamelCase(v.GrantType), credential.CamelCase(v.AuthMethod)
	return &oauthConfigJSON{v, (*jwtJSON)(view.ShowJWT(o)), o.Origins, o.ByCustomer}
}

func putOAuth(c *rest.Call) error {
	in, err := parsePart(c)
	if err != nil {
		return err
	}
	given := view.ReadOAuth(in.Object)
	return putPart(c, in, func(e *fanout.Endpoint, origins credential.Origins, byCustomer bool) (err error) {
		if err := view.CheckUnmasked(given); err != nil {
			return err
		}
		old := e.Credential.OAuth
		if old != nil {
			given.TokenURL = weburl.Unmask(given.TokenURL, old.TokenURL.URL)
		}
		e.Credential.OAuth, err = credential.NewOAuth(given, origins, byCustomer, func(raw string) (targeturl.Target, error) {
			t, userInfo, reason := checkURL(c, raw)
			if userInfo != "" {
				reason = "must have no user name or password: give them as clientId and clientSecret"
			}
			if reason != "" {
				return t, errors.New(reason)
			}
			return t, nil
		})
		e.Credential.OAuth.Inherit(old)
		return cmp.Or(err, e.Credential.CheckCertificateOnly())
	})
}

func deleteOAuth(e *fanout.Endpoint) { e.Credential.OAuth = nil }

// certificateJSON is view.Certificate with the names of this API.
type certificateJSON struct {
	Subject     string    `json:"subject" schema:"maxLength: 32768"`              // Whose it is
	Issuer      string    `json:"issuer" schema:"maxLength: 32768"`               // Which authority has signed it
	Fingerprint string    `json:"fingerprint" schema:"pattern: '^[0-9a-f]{64}$'"` // Its SHA-256
	ExpiresAt   time.Time `json:"expiresAt"`                                      // When it expires
}

type mtlsConfigJSON struct {
	// The client's certificate, followed by its intermediates
	Certificates []certificateJSON `json:"certificates" schema:"maxItems: 256"`
	// The authorities
	CA []certificateJSON `json:"ca" schema:"maxItems: 256"`
	// When a certificate of the client, or the last authority, expires
	ExpiresAt time.Time `json:"expiresAt"`
	// The origins that they are used with
	Origins []string `json:"origins" schema:"items: {maxLength: 300}, minItems: 1, maxItems: 32"`
	// Why receivers refuse the certificates, or soon will
	Warnings []string `json:"warnings" schema:"items: {maxLength: 256}, maxItems: 3"`
	// A customer has set them.
	ByCustomer bool `json:"byCustomer,omitzero" schema:"examples: [true]"`
}

var shownMTLS = rest.Shown{Names: fields.NamesOf[mtlsConfigJSON](), Doubtful: []string{"certificates"}, Mark: "expiresAt"}

func showMTLS(c *rest.Call, e *fanout.Endpoint) *mtlsConfigJSON {
	t := e.Credential.TLS
	if t == nil {
		return nil
	}
	show := func(ders []string) []certificateJSON {
		return view.ShowCertificates(ders, func(v view.Certificate) certificateJSON { return certificateJSON(v) })
	}
	warnings := t.Warnings(c.Now)
	if _, _, withheld := e.Credential.ForTokenURL(e.Target); withheld != "" {
		warnings = append(warnings, withheld)
	}
	return &mtlsConfigJSON{show(t.Chain), show(t.CAs), t.ExpiresAt, t.Origins, warnings, t.ByCustomer}
}

const needsHTTPS = "needs an endpoint whose URL begins with https://"

// putMTLS keeps the authorities if the request has none, because Svix sets them only with putCA.
func putMTLS(c *rest.Call) error {
	in, err := parsePart(c)
	if err != nil {
		return err
	}
	asked := view.ReadTLS(in.Object)
	ca := in.Field("ca", "serverCaCert", "caCert") // the names in older libraries
	asked.CA = ca.Text()
	keepsCA := asked.Identity != "" && !ca.Given()
	shownMTLS.Accept(in.Object)
	return putPart(c, in, func(e *fanout.Endpoint, origins credential.Origins, byCustomer bool) (err error) {
		if e.Target.Scheme != "https" {
			return rest.Invalid(needsHTTPS, "body", "identity")
		}
		given := *asked
		if keepsCA {
			given.CA = e.Credential.TLS.CAText()
		}
		e.Credential.TLS, err = credential.NewTLS(&given, origins, byCustomer, c.Now)
		return err
	})
}

func deleteMTLS(e *fanout.Endpoint) { e.Credential.TLS = nil }

func getCA(c *rest.Call, e *fanout.Endpoint) error {
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
		Cert *string `json:"cert"`
	}{jsonenc.OrNull(e.Credential.TLS.CAText())})
}

// putCA changes only the authorities, so it needs no private key.
func putCA(c *rest.Call) error {
	text := c.Body().Field("cert").Text()
	return changeHandling(c, func(e *fanout.Endpoint) (err error) {
		switch t := e.Credential.TLS; {
		case t != nil && !t.ByCustomer && text != "" && !e.Credential.MayVouch(c.Party(), e.Target): // t would stay the company's
			return rest.Invalid("would also verify the sender's token server: ask the sender to change the CA", "body", "cert")
		case t != nil:
			e.Credential.TLS, err = t.WithCA(text, c.Now)
		case text == "":
		case e.Target.Scheme != "https":
			return rest.Invalid(needsHTTPS, "body", "cert")
		default:
			e.Credential.TLS, err = credential.NewTLS(&credential.TLSInput{CA: text}, credential.Origins{credential.OriginOf(e.Target)}, c.ByCustomer(), c.Now)
		}
		if invalid, ok := errors.AsType[*credential.FieldError](err); ok {
			return rest.Invalid(invalid.Reason, "body", "cert")
		}
		return err
	})
}

// parsePart parses the body of a part. Call.Body runs first, because it words the errors of syntax and
// limits the number of fields.
func parsePart(c *rest.Call) (*fields.SecretBody, error) {
	c.Body().AcceptIf(func([]byte) bool { return true }) // putPart checks the fields
	if err := c.Err(); err != nil {
		return nil, err
	}
	return fields.ParseSecretBody(c.HTTP.PostBody()), nil
}

// putPart reads the fields that all parts have. It calls set with the body's origins, or else with the
// endpoint's.
func putPart(c *rest.Call, in *fields.SecretBody, set func(e *fanout.Endpoint, origins credential.Origins, byCustomer bool) error) error {
	given, byCustomer := in.Field("origins").Texts(), in.Field("byCustomer").Bool() || c.ByCustomer()
	err := in.Err()
	if err == nil {
		for f := range in.Unknown() {
			if f.Given() { // a SecretBody also lists those that are null
				return rest.UnknownField(f, credential.CamelCase(f.Advice()))
			}
		}
		err = changeHandling(c, func(e *fanout.Endpoint) (err error) {
			origins := credential.Origins{credential.OriginOf(e.Target)}
			if given != nil {
				if origins, err = credential.ParseOrigins(given); err != nil {
					return err
				}
			}
			return set(e, origins, byCustomer)
		})
	}
	if invalid, ok := errors.AsType[*credential.FieldError](err); ok {
		return rest.Invalid(invalid.Reason, append([]string{"body"}, strings.Split(credential.CamelCase(invalid.Field), ".")...)...)
	}
	return err
}

// checkCredentialMove is checkMove for a token or a certificate that the company has set, and for a
// script, which can put a secret from its code or variables anywhere in a request.
func checkCredentialMove(c *rest.Call, e *fanout.Endpoint) error {
	if e.Transforms() && !c.MayReadScripts() {
		return rest.Invalid("cannot be changed while the endpoint has a script that this token may not read: ask the sender to change the URL", "body", "url")
	}
	if e.Script != nil && hidesVariables(c, e.Script) {
		return rest.Invalid("cannot be changed while the endpoint's script has the sender's variables: remove them, or ask the sender to change the URL", "body", "url")
	}
	o, t := e.Credential.OAuth, e.Credential.TLS
	p := c.Party()
	hasForeignOAuth := o != nil && !p.MayUse(o.Owner())
	hasForeignCertificate := t != nil && len(t.Chain) > 0 && !p.MayUse(t.Owner())
	if hasForeignOAuth || hasForeignCertificate {
		return rest.Invalid("cannot be changed while the endpoint has OAuth2 or mTLS settings from the sender: remove them, or ask the sender to change the URL", "body", "url")
	}
	return nil
}
