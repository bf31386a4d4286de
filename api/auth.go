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
	account                 // an API key; with the console on, also the admin token with account_id
	owner                   // like account, but account_id always works and requires the admin token
	overview                // like owner, but the admin token alone stands for all accounts
	signup                  // the admin token; none for POST with open sign-up
	admin                   // the admin token
	svixToken               // an API key or a JWT, which package svix checks
)

// An authorizer checks API keys, the admin token and sessions.
type authorizer struct {
	ctx        context.Context // for engine calls
	engine     *engine.Engine
	tokens     *svix.Tokens
	openSignup bool
	console    bool                              // see ConsoleOptions.Disabled
	admin      atomic.Pointer[[sha256.Size]byte] // hash of the admin token; nil if there is none
}

// authorize checks the request's credentials and sets its account.
func (a *authorizer) authorize(c *call, required access) (err error) {
	if required == public || required == svixToken {
		return nil
	}
	key := bearer(&c.HTTP.Request.Header)
	if key == nil {
		if key, err = a.sessionKey(&c.HTTP.Request.Header); err != nil {
			return err
		}
		if key != nil { // a shared cache takes only Authorization as a sign of private data
			c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
		}
	}
	switch required {
	case account:
		c.Account, c.onBehalf, err = a.accountOf(key, c.HTTP.URI())
		return err
	case owner:
		return a.authorizeOwner(c, key)
	case overview:
		if len(accountParameter(c.HTTP.URI())) == 0 && a.isAdmin(key) {
			c.Account = engine.AllAccounts
			return nil
		}
		return a.authorizeOwner(c, key)
	case signup:
		if c.HTTP.IsPost() {
			return a.authorizeSignup(c, key)
		}
	}
	return a.authorizeAdmin(key, errAdminClosed)
}

// credential returns the request's bearer token, or else the key of its session, or nil.
func (a *authorizer) credential(h *fasthttp.RequestHeader) ([]byte, error) {
	if key := bearer(h); key != nil {
		return key, nil
	}
	return a.sessionKey(h)
}

// accountOf returns an API key's account, or the account that the operator names with account_id.
// With an API key, account_id is left to the handler as an unknown parameter.
func (a *authorizer) accountOf(key []byte, u *fasthttp.URI) (id engine.AccountID, onBehalf bool, err error) {
	if text := accountParameter(u); len(text) > 0 && a.console && a.isAdmin(key) {
		id, err = a.namedAccount(text)
		return id, true, err
	}
	id, err = a.authenticate(key)
	return id, false, err
}

// authorizeOwner accepts an account's key, or the admin token with ?account_id=.
func (a *authorizer) authorizeOwner(c *call, key []byte) (err error) {
	text := accountParameter(c.HTTP.URI())
	if len(text) == 0 {
		c.Account, err = a.authenticate(key)
		return err
	}
	if err := a.authorizeAdmin(key, errAdminClosed); err != nil {
		return err
	}
	c.Account, err = a.namedAccount(text)
	return err
}

// accountParameter returns the value of account_id, or nil.
func accountParameter(u *fasthttp.URI) []byte {
	if len(u.QueryString()) == 0 {
		return nil
	}
	return u.QueryArgs().Peek("account_id")
}

// namedAccount returns the existing account for a value of account_id.
func (a *authorizer) namedAccount(text []byte) (engine.AccountID, error) {
	id, err := engine.ParseAccountID(string(text))
	if err != nil {
		return 0, problem.Invalid("account_id", problem.Quote(text), "an id such as acc_...")
	}
	_, err = a.engine.Account(a.ctx, id)
	return id, err
}

// runOnBehalf hides account_id from a handler. It restores the parameter, because the request is
// authorized again after a change of leader.
func runOnBehalf(c *call, h handler) error {
	args := c.HTTP.QueryArgs()
	args.Del("account_id")
	defer args.Set("account_id", c.Account.String())
	return h(c)
}

func (a *authorizer) authorizeSignup(c *call, key []byte) error {
	if a.openSignup && !a.isAdmin(key) {
		return checkOrigin(c.HTTP.Request.Header.Peek(fasthttp.HeaderOrigin))
	}
	return a.authorizeAdmin(key, errSignupClosed)
}

// authorizeAdmin requires the admin token. It returns closed if the server has none.
func (a *authorizer) authorizeAdmin(key []byte, closed error) error {
	if a.admin.Load() == nil {
		return closed
	}
	if !a.isAdmin(key) {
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
	if key == nil && !c.svix {
		key, _ = a.sessionKey(&c.HTTP.Request.Header) // authorize reports the error
	}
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
	key, err := a.credential(&c.HTTP.Request.Header)
	if err == nil {
		_, err = a.authenticate(key)
	}
	return err
}

// MayTrust implements resource.Authorizer. Without open sign-up, the route has checked the token.
func (a *authorizer) MayTrust(c *resource.Call) bool {
	key, _ := a.credential(&c.HTTP.Request.Header) // nil after an error
	return !a.openSignup || a.isAdmin(key)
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
