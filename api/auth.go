package api

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"net/url"
	"sync/atomic"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/resource"
	"github.com/harepost/harepost/api/internal/svix"
	"github.com/harepost/harepost/api/internal/targeturl"
	"github.com/harepost/harepost/engine"
)

// access is the kind of credential that a route requires.
type access uint8

const (
	public    access = iota // no key
	account                 // an API key
	owner                   // an API key, or the admin token with the parameter account_id
	signup                  // the admin token; none for POST with open sign-up
	admin                   // the admin token
	svixToken               // an API key or a JWT, which package svix checks
)

// An authorizer checks API keys and the admin token.
type authorizer struct {
	ctx        context.Context // for engine calls
	engine     *engine.Engine
	tokens     *svix.Tokens
	openSignup bool
	admin      atomic.Pointer[[sha256.Size]byte] // hash of the admin token; nil if there is none
}

// authorize checks the request's credentials and sets its account.
func (a *authorizer) authorize(c *call, required access) (err error) {
	switch required {
	case account:
		c.Account, err = a.authenticate(bearer(&c.HTTP.Request.Header))
		return err
	case owner:
		return a.authorizeOwner(c)
	case signup:
		if c.HTTP.IsPost() {
			return a.authorizeSignup(c)
		}
		return a.authorizeAdmin(c, errAdminClosed)
	case admin:
		return a.authorizeAdmin(c, errAdminClosed)
	}
	return nil
}

// authorizeOwner accepts an account's key, or the admin token with ?account_id=.
func (a *authorizer) authorizeOwner(c *call) error {
	text := string(c.HTTP.QueryArgs().Peek("account_id"))
	if text == "" {
		return a.authorize(c, account)
	}
	if err := a.authorizeAdmin(c, errAdminClosed); err != nil {
		return err
	}
	id, err := engine.ParseAccountID(text)
	if err != nil {
		return problem.Invalid("account_id", problem.Quote([]byte(text)), "an id such as acc_...")
	}
	c.Account = id
	_, err = a.engine.Account(a.ctx, id)
	return err
}

func (a *authorizer) authorizeSignup(c *call) error {
	if a.openSignup {
		return checkOrigin(c.HTTP.Request.Header.Peek(fasthttp.HeaderOrigin))
	}
	return a.authorizeAdmin(c, errSignupClosed)
}

// authorizeAdmin requires the admin token. It returns closed if the server has none.
func (a *authorizer) authorizeAdmin(c *call, closed error) error {
	if a.admin.Load() == nil {
		return closed
	}
	if !a.isAdmin(bearer(&c.HTTP.Request.Header)) {
		return errAdminToken
	}
	return nil
}

// authenticate returns the account of an API key. The admin token is a key of the operator's
// account, if that account exists.
func (a *authorizer) authenticate(key []byte) (engine.AccountID, error) {
	id, err := a.engine.Authenticate(key)
	if err == nil || !a.isAdmin(key) {
		return id, err
	}
	if _, absent := a.engine.Account(a.ctx, engine.OperatorAccount); absent != nil {
		return 0, err
	}
	return engine.OperatorAccount, nil
}

// isAdmin reports whether a token is the admin token.
func (a *authorizer) isAdmin(token []byte) bool {
	// Compare hashes, so that timing does not even reveal the token's length.
	given, want := sha256.Sum256(token), a.admin.Load()
	return want != nil && subtle.ConstantTimeCompare(given[:], want[:]) == 1
}

// identify returns the account of the request's key, or conns.Anonymous, and records it on the
// connection. It serves resource accounting and authorizes nothing.
func (a *authorizer) identify(c *call) engine.AccountID {
	key := bearer(&c.HTTP.Request.Header)
	if len(key) == 0 {
		return conns.Anonymous
	}
	if c.svix {
		id, _, _ := a.tokens.Identify(key)
		if id != conns.Anonymous {
			c.conn.SetAccount(id)
		}
		return id
	}
	id, err := a.engine.Authenticate(key)
	if err != nil {
		if !a.isAdmin(key) {
			return conns.Anonymous
		}
		id = engine.OperatorAccount
	}
	c.conn.SetAccount(id)
	return id
}

// CheckKey implements resource.Authorizer.
func (a *authorizer) CheckKey(c *resource.Call) error {
	_, err := a.authenticate(bearer(&c.HTTP.Request.Header))
	return err
}

// MayTrust implements resource.Authorizer. Without open sign-up, the route has checked the token.
func (a *authorizer) MayTrust(c *resource.Call) bool {
	return !a.openSignup || a.isAdmin(bearer(&c.HTTP.Request.Header))
}

// checkOrigin keeps web pages out of open sign-up. With DNS rebinding, a page could obtain an API
// key from a server on its visitor's machine, and then send requests from there. Browsers set the
// Origin header; other clients do not.
func checkOrigin(origin []byte) error {
	if len(origin) == 0 {
		return nil
	}
	if u, err := url.Parse(string(origin)); err == nil && targeturl.IsLoopback(u.Host) {
		return nil
	}
	return errSignupOrigin
}

// bearer returns the bearer token of the Authorization header, or nil.
func bearer(h *fasthttp.RequestHeader) []byte {
	const scheme = "Bearer "
	v := h.Peek(fasthttp.HeaderAuthorization)
	if len(v) < len(scheme) || !bytes.EqualFold(v[:len(scheme)], []byte(scheme)) {
		return nil
	}
	return bytes.Trim(v[len(scheme):], " ")
}

// SetAdminToken replaces Options.AdminToken while the server runs; an empty token disables
// the admin routes. Call it before [engine.Engine.SetOperatorSecrets], so that the old
// token cannot create a key after the engine has revoked the others.
func (s *Server) SetAdminToken(token string) {
	if token == "" {
		s.auth.admin.Store(nil)
		return
	}
	s.auth.admin.Store(new(sha256.Sum256([]byte(token))))
}
