package endpoints

import (
	"errors"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/credentialview"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/targeturl"
)

// settingJSON is Svix's shape for a setting that an endpoint may lack.
type settingJSON[T any] struct {
	Enabled bool `json:"enabled"`
	Config  *T   `json:"config,omitzero"`
}

func respondSetting[T any](c *rest.Call, config *T) error {
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, settingJSON[T]{config != nil, config})
}

// oauthJSON is credentialview.OAuth with the names of this API.
type oauthJSON struct {
	TokenURL     string            `json:"tokenUrl"`
	ClientID     string            `json:"clientId"`
	GrantType    string            `json:"grantType"`
	AuthMethod   string            `json:"authMethod"`
	Scopes       []string          `json:"scopes"`
	ExtraParams  map[string]string `json:"extraParams"`
	ExtraHeaders map[string]string `json:"extraHeaders"`
}

func getOAuth(c *rest.Call, e *fanout.Endpoint) error {
	type config struct {
		oauthJSON
		Origins []string `json:"origins"`
	}
	o := e.Credential.OAuth
	if o == nil {
		return respondSetting[config](c, nil)
	}
	v := oauthJSON(*credentialview.ShowOAuth(o))
	v.GrantType, v.AuthMethod = credential.CamelCase(v.GrantType), credential.CamelCase(v.AuthMethod)
	return respondSetting(c, &config{v, o.Origins})
}

func putOAuth(c *rest.Call) error {
	var in struct {
		credential.OAuthInput
		Origins []string `json:"origins"`
	}
	return putPart(c, &in, &in.Origins, func(e *fanout.Endpoint, origins credential.Origins) (err error) {
		if err := credentialview.CheckUnmasked(&in.OAuthInput); err != nil {
			return err
		}
		e.Credential.OAuth, err = credential.NewOAuth(&in.OAuthInput, origins, c.ByCustomer(), func(raw string) (targeturl.Target, error) {
			t, userInfo, reason := checkURL(c, raw)
			if userInfo != "" {
				reason = "must have no user name or password: give them as clientId and clientSecret"
			}
			if reason != "" {
				return t, errors.New(reason)
			}
			return t, nil
		})
		return err
	})
}

func deleteOAuth(e *fanout.Endpoint) { e.Credential.OAuth = nil }

// certificateJSON is credentialview.Certificate with the names of this API.
type certificateJSON struct {
	Subject     string    `json:"subject"`
	Issuer      string    `json:"issuer"`
	Fingerprint string    `json:"fingerprint"`
	ExpiresAt   time.Time `json:"expiresAt"`
}

func getMTLS(c *rest.Call, e *fanout.Endpoint) error {
	type config struct {
		Certificates []certificateJSON `json:"certificates"`
		CA           []certificateJSON `json:"ca"`
		ExpiresAt    time.Time         `json:"expiresAt"`
		Origins      []string          `json:"origins"`
		Warnings     []string          `json:"warnings"`
	}
	t := e.Credential.TLS
	if t == nil {
		return respondSetting[config](c, nil)
	}
	show := func(ders []string) []certificateJSON {
		return credentialview.ShowCertificates(ders, func(v credentialview.Certificate) certificateJSON { return certificateJSON(v) })
	}
	return respondSetting(c, &config{show(t.Chain), show(t.CAs), t.ExpiresAt, t.Origins, t.Warnings(c.Now)})
}

func putMTLS(c *rest.Call) error {
	var in struct {
		credential.TLSInput
		Origins []string `json:"origins"`
	}
	return putPart(c, &in, &in.Origins, func(e *fanout.Endpoint, origins credential.Origins) (err error) {
		if e.Target.Scheme != "https" {
			return rest.Invalid("needs an endpoint whose URL begins with https://", "body", "identity")
		}
		e.Credential.TLS, err = credential.NewTLS(&in.TLSInput, origins, c.ByCustomer(), c.Now)
		return err
	})
}

func deleteMTLS(e *fanout.Endpoint) { e.Credential.TLS = nil }

// putPart decodes the body into in, and calls set with the origins in it, or else with the endpoint's.
func putPart(c *rest.Call, in any, given *[]string, set func(*fanout.Endpoint, credential.Origins) error) error {
	c.Body() // words the errors of syntax
	err := c.Err()
	if err == nil {
		err = credentialview.Decode(c.HTTP.PostBody(), in, false)
	}
	if err == nil {
		err = changeHandling(c, func(e *fanout.Endpoint) (err error) {
			origins := credential.Origins{credential.OriginOf(e.Target)}
			if *given != nil {
				if origins, err = credential.ParseOrigins(*given); err != nil {
					return err
				}
			}
			return set(e, origins)
		})
	}
	if invalid, ok := errors.AsType[*credential.FieldError](err); ok {
		return rest.Invalid(invalid.Reason, append([]string{"body"}, strings.Split(credential.CamelCase(invalid.Field), ".")...)...)
	}
	return err
}

// checkCredentialMove is checkMove for a token or a certificate that the company has set.
func checkCredentialMove(c *rest.Call, e *fanout.Endpoint) error {
	o, t := e.Credential.OAuth, e.Credential.TLS
	if c.ByCustomer() && (o != nil && !o.ByCustomer || t != nil && !t.ByCustomer && len(t.Chain) > 0) {
		return rest.Invalid("cannot be changed while the endpoint has OAuth2 or mTLS settings from the sender: remove them, or ask the sender to change the URL", "body", "url")
	}
	return nil
}
