package svix

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/publicurl"
	"github.com/harepost/harepost/internal/svixtoken"
)

const (
	// appTokenLifetime applies without "expiry". Svix's open source server uses the same.
	appTokenLifetime = 28 * 24 * time.Hour
	minExpirySeconds = 3600
	maxExpirySeconds = 7 * 24 * 3600

	// maxFlagsBytes keeps a token small enough for a request's headers.
	maxFlagsBytes = 8192
)

func (t *Tokens) portalRoutes() []rest.Route {
	return []rest.Route{
		{Method: "POST", Path: "/auth/app-portal-access/{app}", Access: rest.Organization, Scope: web.Read, Handler: t.portalAccess, Flags: rest.OwnLookup | rest.OpensPortal, Doc: web.Doc{
			ID: "createAppToken", Tag: "Tokens", Summary: "Create an application's token",
			Description: "Give the token or the link to your customer.",
			Params:      []string{"IdempotencyKey"}, OptionalIn: "PortalAccessIn", Out: web.Out(200, "PortalAccess", "The token"),
			Responses: []string{"StorageFull"},
		}},
		{Method: "POST", Path: "/auth/dashboard-access/{app}", Access: rest.Organization, Scope: web.Read, Handler: t.portalAccess, Flags: rest.OwnLookup | rest.OpensPortal, Doc: web.Doc{
			ID: "createAppTokenOld", Tag: "Tokens", Summary: "Create an application's token", Deprecated: true,
			Description: "The older path of createAppToken.",
			Params:      []string{"IdempotencyKey"}, OptionalIn: "PortalAccessIn", Out: web.Out(200, "PortalAccess", "The token"),
			Responses: []string{"StorageFull"},
		}},
		{Method: "POST", Path: "/auth/app/{app}/expire-all", Access: rest.Organization, Scope: web.Full, Handler: expireAll, Flags: rest.OwnLookup, Doc: web.Doc{
			ID: "revokeAppTokens", Tag: "Tokens", Summary: "Revoke an application's tokens",
			Description: "Revokes all of them immediately.",
			Params:      []string{"IdempotencyKey"}, OptionalIn: "Revocation", Responses: []string{"Done"},
		}},
		{Method: "POST", Path: "/auth/logout", Access: rest.ViewBase, Scope: web.Read, Handler: logout, Doc: web.Doc{
			ID: "logout", Tag: "Tokens", Summary: "Revoke the request's token",
			Description: "Not implemented: use revokeAppTokens.",
			Responses:   []string{"NotImplemented"},
		}},
	}
}

type portalAccessJSON struct {
	URL   string `json:"url" schema:"pattern: '^https?://.*/console/portal#key='"` // A link that opens the portal with the token
	Token string `json:"token" schema:"pattern: '^[\\w-]+\\.[\\w-]+\\.[\\w-]+$'"`  // The JWT
}

// portalAccess issues an application's token.
func (t *Tokens) portalAccess(c *rest.Call) error {
	in := c.OptionalBody()
	claims, given := readClaims(in, c.Now), rest.ReadNestedApp(in.Field("application"))
	in.Accept("sessionId") // only for the sessionIds of expireAll
	if err := c.Err(); err != nil {
		return err
	}
	if err := t.limitToKey(c, &claims); err != nil {
		return err
	}
	app, err := c.EnsureApp(given)
	if err != nil {
		return err
	}
	claims.App, claims.Generation = app.ID, app.TokenGeneration
	if claims.Org, err = c.Engine.Catalog().OrgName(c.Context, c.Account); err != nil {
		return err
	}
	token, err := t.sign(claims, c.Now)
	if err != nil {
		return err
	}
	e := audit.New(c.Account, audit.PortalTokenIssued, audit.TokenID([]byte(token)), "")
	e.App = fanout.AppPrefix.Format(app.ID)
	e.Changes.Value("capabilities", "", claims.Capabilities)
	e.Changes.Value("expires_at", "", claims.ExpiresAt.Truncate(time.Second))
	c.Note(e)
	c.Reads = true
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, portalAccessJSON{publicurl.Of(&c.HTTP.Request.Header, c.PublicURL).String() + "/console/portal#key=" + token, token})
}

// limitToKey keeps a token within the restricted key that makes it. The key is checked on every use;
// the other claims tell the portal what to offer.
func (t *Tokens) limitToKey(c *rest.Call, claims *svixtoken.Claims) error {
	if c.Caller.Kind != web.APIKey && c.Caller.Kind != web.OperatorToken {
		return nil
	}
	k, err := t.maker(c.Account, c.Caller.Key)
	if err != nil || !k.Restricted() {
		return err
	}
	claims.Key, claims.NoPayloads = uint64(k.ID), k.NoPayloads
	if !k.ExpiresAt.IsZero() && k.ExpiresAt.Before(claims.ExpiresAt) {
		claims.ExpiresAt = k.ExpiresAt
	}
	if c.Caller.Scope == web.Full {
		return nil
	}
	isBeyondKey := func(name string) bool { return !c.May(rest.Capabilities[name]) }
	if i := slices.IndexFunc(claims.Capabilities, isBeyondKey); i >= 0 {
		return c.Caller.RequireBecause(web.Full, "a portal can do only what its key can, so leave "+claims.Capabilities[i]+" out of capabilities")
	}
	if claims.Capabilities == nil {
		claims.Capabilities = slices.DeleteFunc(slices.Sorted(maps.Keys(rest.Capabilities)), isBeyondKey)
		c.Warn("the portal cannot change endpoints, because this key has the scope " + string(c.Caller.Scope) + ": use a full key, or ask for readOnly")
	}
	return nil
}

// readClaims reads the fields that limit a token.
func readClaims(in *fields.Object, now time.Time) svixtoken.Claims {
	claims := svixtoken.Claims{ExpiresAt: now.Add(appTokenLifetime), Capabilities: readCapabilities(in)}
	if seconds := in.Field("expiry").Int(minExpirySeconds, maxExpirySeconds); seconds > 0 {
		claims.ExpiresAt = now.Add(time.Duration(seconds) * time.Second)
	}
	flags := in.Field("featureFlags")
	claims.FeatureFlags = rest.ReadNames(flags, 0, maxFlagsBytes)
	if len(jsonenc.Append(nil, claims.FeatureFlags)) > maxFlagsBytes {
		flags.Fail("must have at most 8192 bytes as JSON, so that the token fits into a header")
	}
	return claims
}

// readCapabilities returns the capabilities that both "capabilities" and "readOnly" allow, or nil
// for all. ViewBase is always included.
func readCapabilities(in *fields.Object) []string {
	field, readOnly := in.Field("capabilities"), in.Field("readOnly").Bool()
	if !field.Given() && !readOnly {
		return nil
	}
	names := []string{"ViewBase"}
	for _, name := range rest.ReadNames(field, 0, 2*len(rest.Capabilities)) {
		access, known := rest.Capabilities[name]
		if !known {
			field.Fail("must contain only " + strings.Join(slices.Sorted(maps.Keys(rest.Capabilities)), ", "))
		}
		if access != rest.ViewBase && (!readOnly || access == rest.ViewEndpointSecret) {
			names = append(names, name)
		}
	}
	return names
}

// expireAll revokes every token of an application immediately. Single tokens are not stored, so it
// cannot spare any for the fields "sessionIds" and "expiry".
func expireAll(c *rest.Call) error {
	c.OptionalBody().Accept("sessionIds", "expiry")
	if err := c.Err(); err != nil {
		return err
	}
	_, _, err := c.Engine.Catalog().UpdateApp(c.Context, c.Account, c.PathValue("app"), false, func(app *fanout.App) error {
		app.TokenGeneration++
		return nil
	})
	return c.NoContent(err)
}

func logout(*rest.Call) error {
	return &rest.Error{
		Status: fasthttp.StatusNotImplemented,
		Detail: "a single token cannot be revoked; POST /api/v1/auth/app/{app}/expire-all revokes all tokens of an application",
	}
}
