// Package resource implements the handlers for accounts, keys, signing secrets, domains,
// deliveries, destinations and jobs.
//
// A handler parses its request, calls the engine and writes the JSON response, or returns an error.
// Package api does the routing, authorization and forwarding, and tests the handlers over HTTP.
package resource

import (
	"context"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

// Handlers has one method per operation. It is safe for concurrent use.
type Handlers struct {
	Engine          *engine.Engine
	Context         context.Context // for engine calls
	Auth            Authorizer
	MaxWarnings     int  // per response
	TrustedAccounts bool // new accounts are trusted by default
}

// An Authorizer makes the credential checks that cannot happen before a handler runs.
type Authorizer interface {
	// CheckKey returns an error if the request's key has become invalid.
	CheckKey(*Call) error
	// MayTrust reports whether the request may create a trusted account.
	MayTrust(*Call) bool
}

// A Call is a routed and authorized request. It is valid until the handler returns.
type Call struct {
	HTTP    *fasthttp.RequestCtx
	Account engine.AccountID // the authenticated account, on routes that have one
	Param   string           // the decoded path parameter, on routes that have one
	Reads   bool             // the request changes nothing; a handler sets it for a dry run
}
