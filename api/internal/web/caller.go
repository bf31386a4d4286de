package web

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/apicode"
)

// A Scope is what a caller may do, or what a route needs. A caller with the zero value may do
// nothing, and the router refuses a route with it.
type Scope string

// The scopes. All but NoScope have the names of account.Scope.
const (
	NoScope Scope = "none"    // of a route that needs no credentials
	Send    Scope = "send"    // sends and messages
	Read    Scope = "read"    // reads, without secrets and credentials
	Support Scope = "support" // Read, replays, resends, and what ends a blocked order or a missed run
	Backup  Scope = "backup"  // the operator's backups
	Full    Scope = "full"
)

// Covers reports whether a caller with scope s may do what needs the scope need.
func (s Scope) Covers(need Scope) bool {
	return s == Full || need == NoScope || s == need || s == Support && need == Read
}

// A CallerKind is a kind of credential.
type CallerKind uint8

// The kinds of credential.
const (
	Anonymous     CallerKind = iota
	AdminToken               // also through a session of the console, as are the next two
	OperatorToken            // made with the admin token
	APIKey
	OrgToken    // an organization's JWT
	PortalToken // an application's JWT
)

// A Caller says who makes a call. It is zero on a public route.
//
// A dialect only finds out who is calling, and [Caller.Require] enforces every route's scope. An
// operator token is a key of the operator's account, and a portal token names the restricted key
// that made it. So all share one lookup, expiry and revocation.
type Caller struct {
	// Key and KeyName identify an API key or an operator token. For a portal token, they identify the
	// key that made it, if that key is restricted.
	Key     engine.KeyID
	KeyName string

	Scope      Scope
	NoPayloads bool // barred from payloads and from receivers' responses
	NoSecrets  bool // a portal token that may not see its endpoints' secrets
	Kind       CallerKind
	App        fanout.ID // of a portal token
}

// CallerOf returns the Caller for an API key or an operator token.
func CallerOf(k *engine.Key) Caller {
	c := Caller{Kind: APIKey, Key: k.ID, KeyName: k.Name, Scope: Scope(k.Scope.String()), NoPayloads: k.NoPayloads}
	if k.Operator {
		c.Kind = OperatorToken
	}
	return c
}

// IsOperator reports whether the caller has the admin token or an operator token.
func (c *Caller) IsOperator() bool { return c.Kind == AdminToken || c.Kind == OperatorToken }

// Require returns a 403 unless the caller's scope covers need. The server calls it with the route's
// scope. A handler calls it for a part of a request that needs more.
func (c *Caller) Require(need Scope) error { return c.RequireBecause(need, "") }

// RequireBecause is Require with the reason why this request needs more than its route.
func (c *Caller) RequireBecause(need Scope, reason string) error {
	if c.Scope.Covers(need) {
		return nil
	}
	subject, needed := "this key", "the scope "+string(need)
	switch c.Kind {
	case OperatorToken:
		subject = "this token"
		if need != Read && need != Backup { // no operator token has another scope
			needed = "the admin token"
		}
	case PortalToken:
		subject = "the key that made this token"
	}
	if reason != "" {
		needed += ", because " + reason
	}
	return &problem.Problem{
		Status:  fasthttp.StatusForbidden,
		Message: apicode.InsufficientScope,
		Detail:  subject + " has the scope " + string(c.Scope) + ", and the request needs " + needed,
	}
}

// RequireFlow keeps a key with a smaller scope than full out of the endpoints' flows, because a
// send sets its flow's limits. field names the flow key in the error.
func (c *Caller) RequireFlow(field, key string) error {
	if c.Scope == Full {
		return nil
	}
	if _, isEndpoint := fanout.EndpointPrefix.Parse(key); !isEndpoint {
		return nil
	}
	return &problem.Problem{
		Status:  fasthttp.StatusForbidden,
		Message: apicode.InsufficientScope,
		Detail:  field + ` "` + key + `" is an endpoint's id, which needs the scope full; choose another flow key`,
	}
}
