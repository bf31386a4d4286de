package rest

import (
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/credential"
)

// A Handler writes the response to a call, or returns an error to respond with.
type Handler func(*Call) error

// A Route is a web.Route with a Handler of this package.
type Route struct {
	Method  string
	Path    string // below /api/v1
	Access  Access // all that the token needs
	Scope   web.Scope
	Handler Handler
	Flags   web.Flags
	Doc     web.Doc

	Around, Outer func(*web.Call, web.Handler) error // see web.Route
}

// The flags of routes.
const (
	// OwnLookup leaves it to the handler to find {app}. It needs the access Organization.
	OwnLookup = web.DialectFlag << iota
	// OwnIdempotency leaves Call.Idempotency to the handler, so the response is not stored.
	OwnIdempotency
	// LargeBody allows a body of the size of a batch.
	LargeBody
	// TakesCode allows a customer a body with the longest script.
	TakesCode
	// Polls opens a route to the token of its polling endpoint.
	Polls
	// OpensPortal marks a route that makes a portal's token, which can do only what its maker can.
	OpensPortal
	// ActsOnEndpoint marks a route that changes or tests an endpoint, which is futile once its application has moved.
	ActsOnEndpoint

	LargeResponse = web.LargeResponse
)

// Access is a set of permissions.
type Access = web.Access

// The permissions. All but Organization are capabilities that an application's token can have.
const (
	ViewBase Access = 1 << iota
	ViewEndpointSecret
	ManageEndpointSecret
	ManageEndpoint
	ManageTransformations
	CreateAttempts
	Organization

	AllCapabilities = Organization - 1
)

// Capabilities maps the names in tokens and requests to permissions.
var Capabilities = map[string]Access{
	"ViewBase":              ViewBase,
	"ViewEndpointSecret":    ViewEndpointSecret,
	"ManageEndpointSecret":  ManageEndpointSecret,
	"ManageEndpoint":        ManageEndpoint,
	"ManageTransformations": ManageTransformations,
	"CreateAttempts":        CreateAttempts,
}

// A Grant describes an authenticated caller.
type Grant struct {
	Access Access

	// These are set for an application's token.
	OwnApp       *fanout.App // read-only
	FeatureFlags []string

	// OwnEndpoint is set for a polling endpoint's token, which is an application's token without further rights.
	OwnEndpoint fanout.ID
}

// May reports whether the caller has all of the permissions.
func (g *Grant) May(a Access) bool { return g.Access&a == a }

// MayReadScripts reports whether the caller may read an endpoint's script, which can hold secrets.
func (g *Grant) MayReadScripts() bool {
	return g.May(ManageTransformations) || g.May(ViewEndpointSecret)
}

// Party returns the party of a caller who changes something.
func (g *Grant) Party() credential.Party {
	switch {
	case !g.May(ManageEndpoint):
		return credential.CustomerWithoutURL
	case !g.May(ViewEndpointSecret):
		return credential.Customer
	case g.ByCustomer():
		return credential.CustomerWithSecrets
	}
	return credential.Company
}

// ByCustomer reports whether the caller has an application's token.
func (g *Grant) ByCustomer() bool { return !g.May(Organization) }
