package endpoints

import (
	"fmt"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/sigformat"
)

// handlingRoutes returns the routes for what an endpoint asks for. Each setting has its own, because
// a PUT of the endpoint from Svix's libraries would erase a field that they do not know.
func handlingRoutes(one string) []rest.Route {
	get := func(path string, h func(*rest.Call, *fanout.Endpoint) error) rest.Route {
		return rest.Route{Method: "GET", Path: one + path, Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(h)}
	}
	change := func(method, path string, access rest.Access, h rest.Handler) rest.Route {
		return rest.Route{Method: method, Path: one + path, Access: access, Scope: web.Full, Handler: h}
	}
	remove := func(path string, access rest.Access, clear func(*fanout.Endpoint)) rest.Route {
		return change("DELETE", path, access, func(c *rest.Call) error {
			return changeHandling(c, func(e *fanout.Endpoint) error { clear(e); return nil })
		})
	}
	// A stored response would keep a payload beyond its erasure.
	simulate := func(path string, access rest.Access, scope web.Scope, h func(*rest.Call, *fanout.Endpoint) error) rest.Route {
		return rest.Route{Method: "POST", Path: one + path + "/simulate", Access: access, Scope: scope, Handler: withEndpoint(h), Flags: rest.OwnIdempotency}
	}
	withCode := func(r rest.Route) rest.Route { r.Flags |= rest.TakesCode; return r }
	return []rest.Route{
		get("/filter", getFilter), change("PUT", "/filter", rest.ManageEndpoint, putFilter), remove("/filter", rest.ManageEndpoint, deleteFilter),
		simulate("/filter", rest.ViewBase, web.Read, simulateFilter),
		get("/transformation", getTransformation), withCode(change("PATCH", "/transformation", rest.ManageTransformations, patchTransformation)),
		withCode(simulate("/transformation", rest.ManageTransformations, web.Full, simulateTransformation)),
		get("/oauth", getSetting(showOAuth)), get("/oauth-config", getSettingState(showOAuth)),
		change("PUT", "/oauth", rest.ManageEndpoint, putOAuth), remove("/oauth", rest.ManageEndpoint, deleteOAuth),
		get("/ca", getCA), change("PUT", "/ca", rest.ManageEndpoint, putCA),
		get("/mtls", getSetting(showMTLS)), get("/mtls-config", getSettingState(showMTLS)),
		change("PUT", "/mtls", rest.ManageEndpoint, putMTLS), remove("/mtls", rest.ManageEndpoint, deleteMTLS),
		get("/signature-secret", getFormatSecret), change("PUT", "/signature-secret", rest.ManageEndpointSecret, putFormatSecret),
		remove("/signature-secret", rest.ManageEndpointSecret, func(e *fanout.Endpoint) { e.FormatSecrets = nil }),
		get("/order", getOrder), change("PUT", "/order", rest.ManageEndpoint, putOrder),
		{Method: "POST", Path: one + "/order/skip", Access: rest.ManageEndpoint, Scope: web.Support, Handler: withEndpoint(skipFirst)},
	}
}

func withEndpoint(h func(*rest.Call, *fanout.Endpoint) error) rest.Handler {
	return func(c *rest.Call) error {
		e, err := Find(c)
		if err != nil {
			return err
		}
		return h(c, &e)
	}
}

// changeHandling changes the endpoint of the path if the request is valid, and responds with 204.
func changeHandling(c *rest.Call, change func(*fanout.Endpoint) error) error {
	_, _, err := update(c, false, restriction{}, func(_ *rest.Call, e *fanout.Endpoint) error { return change(e) })
	return c.NoContent(err)
}

// featuresOf names the settings that are in effect for an endpoint, as their routes do.
func featuresOf(h *fanout.Handling) (names []string) {
	for _, f := range [...]struct {
		name string
		has  bool
	}{
		{"filter", h.Filter != nil}, {"transformation", h.Transforms()}, {"oauth", h.Credential.OAuth != nil},
		{"mtls", h.Credential.TLS != nil}, {"signature-secret", len(h.FormatSecrets) > 0}, {"order", h.Ordered},
	} {
		if f.has {
			names = append(names, f.name)
		}
	}
	return names
}

func getFormatSecret(c *rest.Call, e *fanout.Endpoint) error {
	format, err := c.Engine.Receivers().SignatureFormat(c.Account)
	if err != nil {
		return err
	}
	v := struct {
		Enabled         bool      `json:"enabled"`
		Header          *string   `json:"header"`
		OldKeyExpiresAt rest.Time `json:"oldKeyExpiresAt,omitzero"`
	}{len(e.FormatSecrets) > 0, nil, showSigning(&fanout.Endpoint{Secrets: e.FormatSecrets}, c.Now).OldKeyExpiresAt}
	if format != nil {
		v.Header = &format.Header
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, v)
}

func putFormatSecret(c *rest.Call) error {
	in := c.Body()
	field := in.Field("secret").Required()
	change := engine.SecretChange{Text: field.AnyText(), Grace: readGrace(in)}
	if n := len(change.Text); field.Given() && (n == 0 || n > sigformat.MaxSecretBytes) {
		field.Fail(fmt.Sprintf("must have 1 to %d bytes, not %d", sigformat.MaxSecretBytes, n))
	}
	if err := c.Err(); err != nil {
		return err
	}
	return c.NoContent(c.Engine.Receivers().SetFormatSecret(c.Context, c.Account, c.App.ID, c.PathValue("endpoint"), change))
}

// readGrace reads how long the old secret still signs.
func readGrace(in *rest.Object) time.Duration {
	if f := in.Field("gracePeriodSeconds"); f.Given() {
		return time.Duration(f.Int(0, maxGraceSeconds)) * time.Second
	}
	return defaultGrace
}
