package endpoints

import (
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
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
	const simulates = rest.OwnIdempotency // a stored response would keep a payload beyond its erasure
	return []rest.Route{
		{Method: "GET", Path: one + "/filter", Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(getFilter), Doc: web.Doc{
			ID: "getEndpointFilter", Tag: "Endpoints", Summary: "Get an endpoint's filter",
			Description: "Numbers are returned as they were written.",
			Out:         web.Out(200, "EndpointFilter", "The filter"),
		}},
		{Method: "PUT", Path: one + "/filter", Access: rest.ManageEndpoint, Scope: web.Full, Handler: putFilter, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "setEndpointFilter", Tag: "Endpoints", Summary: "Set an endpoint's filter",
			Description: "It applies to messages that are accepted from now on, after the event types and channels. " +
				"If a name in it has a dot, the response has the header X-Harepost-Warning.",
			In: "EndpointFilter", Responses: []string{"Done", "StorageFull"},
		}},
		{Method: "DELETE", Path: one + "/filter", Access: rest.ManageEndpoint, Scope: web.Full, Handler: clearing(deleteFilter), Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "deleteEndpointFilter", Tag: "Endpoints", Summary: "Remove an endpoint's filter",
			Description: "The event types and channels still apply.",
			Responses:   []string{"Done"},
		}},
		{Method: "POST", Path: one + "/filter/simulate", Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(simulateFilter), Flags: simulates, Doc: web.Doc{
			ID: "simulateEndpointFilter", Tag: "Endpoints", Summary: "Try a filter on a message",
			Description: "Stores and sends nothing.",
			In:          "FilterTrial", Out: web.Out(200, "FilterResult", "The result"),
		}},
		{Method: "GET", Path: one + "/transformation", Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(getTransformation), Doc: web.Doc{
			ID: "getEndpointTransformation", Tag: "Endpoints", Summary: "Get an endpoint's script",
			Description: "Code and variables can hold secrets, so they need ManageTransformations or ViewEndpointSecret.",
			Out:         web.Out(200, "Transformation", "The script"),
		}},
		{Method: "PATCH", Path: one + "/transformation", Access: rest.ManageTransformations, Scope: web.Full, Handler: patchTransformation, Flags: rest.TakesCode | rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "patchEndpointTransformation", Tag: "Endpoints", Summary: "Change an endpoint's script",
			Description: "Code that does not compile or has no handler is refused. The next attempts of waiting messages run the new one. A server without " +
				"scripts responds 400 with transformations_disabled.",
			In: "TransformationPatch", Responses: []string{"Done", "StorageFull"},
		}},
		{Method: "POST", Path: one + "/transformation/simulate", Access: rest.ManageTransformations, Scope: web.Full, Handler: withEndpoint(simulateTransformation), Flags: simulates | rest.TakesCode, Doc: web.Doc{
			ID: "simulateEndpointTransformation", Tag: "Endpoints", Summary: "Try a script on a message",
			Description: "Stores and sends nothing. A script that would fail an attempt gets 400 with transformation_failed, and its logs follow the first line of detail.",
			In:          "TransformationTrial", Out: web.Out(200, "TransformationResult", "The request"),
		}},
		{Method: "GET", Path: one + "/oauth", Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(getSetting(showOAuth)), Doc: web.Doc{
			ID: "getEndpointOAuth", Tag: "Endpoints", Summary: "Get an endpoint's OAuth2 client",
			Description: "Secrets are left out.",
			Out:         web.Out(200, "OAuthState", "The client"),
		}},
		{Method: "GET", Path: one + "/oauth-config", Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(getSetting(showOAuth)), Doc: web.Doc{
			ID: "getEndpointOAuthState", Tag: "Endpoints", Summary: "Get the state of an endpoint's OAuth2 client",
			Description: "Svix's other path for getEndpointOAuth.",
			Out:         web.Out(200, "OAuthState", "The client"),
		}},
		{Method: "PUT", Path: one + "/oauth", Access: rest.ManageEndpoint, Scope: web.Full, Handler: putOAuth, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "setEndpointOAuth", Tag: "Endpoints", Summary: "Set an endpoint's OAuth2 client",
			Description: "Its attempts then carry an access token in Authorization.",
			In:          "OAuthIn", Responses: []string{"Done"},
		}},
		{Method: "DELETE", Path: one + "/oauth", Access: rest.ManageEndpoint, Scope: web.Full, Handler: clearing(deleteOAuth), Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "deleteEndpointOAuth", Tag: "Endpoints", Summary: "Remove an endpoint's OAuth2 client",
			Description: "Its secrets are deleted.",
			Responses:   []string{"Done"},
		}},
		{Method: "GET", Path: one + "/ca", Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(getCA), Doc: web.Doc{
			ID: "getEndpointCA", Tag: "Endpoints", Summary: "Get an endpoint's own CAs",
			Description: "They replace the server's for this endpoint.",
			Out:         web.Out(200, "CA", "The CAs"),
		}},
		{Method: "PUT", Path: one + "/ca", Access: rest.ManageEndpoint, Scope: web.Full, Handler: putCA, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "setEndpointCA", Tag: "Endpoints", Summary: "Set an endpoint's own CAs",
			Description: "Its client certificate stays.",
			In:          "CA", Responses: []string{"Done"},
		}},
		{Method: "GET", Path: one + "/mtls", Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(getSetting(showMTLS)), Doc: web.Doc{
			ID: "getEndpointMTLS", Tag: "Endpoints", Summary: "Get an endpoint's certificates",
			Description: "The private key is left out.",
			Out:         web.Out(200, "MTLSState", "The certificates"),
		}},
		{Method: "GET", Path: one + "/mtls-config", Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(getSetting(showMTLS)), Doc: web.Doc{
			ID: "getEndpointMTLSState", Tag: "Endpoints", Summary: "Get the state of an endpoint's certificates",
			Description: "Svix's other path for getEndpointMTLS.",
			Out:         web.Out(200, "MTLSState", "The certificates"),
		}},
		{Method: "PUT", Path: one + "/mtls", Access: rest.ManageEndpoint, Scope: web.Full, Handler: putMTLS, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "setEndpointMTLS", Tag: "Endpoints", Summary: "Set an endpoint's certificates",
			Description: "Replaces the client certificate. The CAs are kept if ca is omitted, and an empty ca removes them. The endpoint's URL must use https.",
			In:          "MTLSIn", Responses: []string{"Done"},
		}},
		{Method: "DELETE", Path: one + "/mtls", Access: rest.ManageEndpoint, Scope: web.Full, Handler: clearing(deleteMTLS), Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "deleteEndpointMTLS", Tag: "Endpoints", Summary: "Remove an endpoint's certificates",
			Description: "Its private key is deleted, and its CAs too.",
			Responses:   []string{"Done"},
		}},
		{Method: "GET", Path: one + "/signature-secret", Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(getFormatSecret), Doc: web.Doc{
			ID: "getEndpointSignatureSecret", Tag: "Endpoints", Summary: "Get the state of an endpoint's secret for the account's format",
			Description: "The secret is left out.",
			Out:         web.Out(200, "SignatureSecret", "The state of the secret"),
		}},
		{Method: "PUT", Path: one + "/signature-secret", Access: rest.ManageEndpointSecret, Scope: web.Full, Handler: putFormatSecret, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "setEndpointSignatureSecret", Tag: "Endpoints", Summary: "Set an endpoint's secret for the account's format",
			Description: "PUT /v1/signature-format sets the format. The standard signature keeps its own secret.",
			In:          "SignatureSecretIn", Responses: []string{"Done"},
		}},
		{Method: "DELETE", Path: one + "/signature-secret", Access: rest.ManageEndpointSecret, Scope: web.Full, Handler: clearing(deleteFormatSecret), Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "deleteEndpointSignatureSecret", Tag: "Endpoints", Summary: "Remove an endpoint's secret for the account's format",
			Description: "The text of its whsec_ secret then signs.",
			Responses:   []string{"Done"},
		}},
		{Method: "GET", Path: one + "/order", Access: rest.ViewBase, Scope: web.Read, Handler: withEndpoint(getOrder), Doc: web.Doc{
			ID: "getEndpointOrder", Tag: "Endpoints", Summary: "Get an endpoint's order",
			Description: "Shows which message is first, and how many wait behind it.",
			Out:         web.Out(200, "Order", "The order"),
		}},
		{Method: "PUT", Path: one + "/order", Access: rest.ManageEndpoint, Scope: web.Full, Handler: putOrder, Flags: rest.ActsOnEndpoint, Doc: web.Doc{
			ID: "setEndpointOrder", Tag: "Endpoints", Summary: "Order an endpoint's messages",
			Description: "Turning the order off affects new messages. Messages that already wait are still delivered one at a time.",
			In:          "OrderIn", Responses: []string{"Done"},
		}},
		{Method: "POST", Path: one + "/order/skip", Access: rest.ManageEndpoint, Scope: web.Support, Handler: withEndpoint(skipFirst), Doc: web.Doc{
			ID: "skipFirstMessage", Tag: "Endpoints", Summary: "Skip the first message of an order",
			Description: "The message stays failed and can be replayed. The next message is delivered. A message that has not failed needs the scope full.",
			Params:      []string{"IdempotencyKey"}, In: "Skip", Responses: []string{"Done", "Conflict"},
		}},
	}
}

// clearing returns the handler that removes a setting with clear.
func clearing(clear func(*fanout.Endpoint)) rest.Handler {
	return func(c *rest.Call) error {
		return changeHandling(c, func(e *fanout.Endpoint) error { clear(e); return nil })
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

type formatSecretJSON struct {
	// The endpoint has a secret for it. Otherwise the text of its whsec_ secret signs.
	Enabled bool `json:"enabled"`
	// The format's header; null if the account has no format
	Header *string `json:"header" schema:"maxLength: 256"`
	// Present while an older secret signs too
	OldKeyExpiresAt rest.Time `json:"oldKeyExpiresAt,omitzero"`
}

var shownFormatSecret = rest.Shown{Names: fields.NamesOf[formatSecretJSON](), Doubtful: []string{"header", "oldKeyExpiresAt"}, Mark: "enabled"}

func getFormatSecret(c *rest.Call, e *fanout.Endpoint) error {
	format, err := c.Engine.Receivers().SignatureFormat(c.Account)
	if err != nil {
		return err
	}
	v := formatSecretJSON{len(e.FormatSecrets) > 0, nil, showSigning(&fanout.Endpoint{Secrets: e.FormatSecrets}, c.Now).OldKeyExpiresAt}
	if format != nil {
		v.Header = &format.Header
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, v)
}

func putFormatSecret(c *rest.Call) error {
	in := c.Body()
	field := in.Field("secret").Required()
	change := engine.SecretChange{Text: field.Text(), Grace: rest.ReadGrace(in, defaultGrace)}
	if n := len(change.Text); field.Given() && (n == 0 || n > sigformat.MaxSecretBytes) {
		field.Fail(fmt.Sprintf("must have 1 to %d bytes, not %d", sigformat.MaxSecretBytes, n))
	}
	shownFormatSecret.Accept(in)
	if err := c.Err(); err != nil {
		return err
	}
	return c.NoContent(c.Engine.Receivers().SetFormatSecret(c.Context, c.Account, c.App.ID, c.PathValue("endpoint"), change))
}

func deleteFormatSecret(e *fanout.Endpoint) { e.FormatSecrets = nil }
