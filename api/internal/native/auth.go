package native

import (
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/targeturl"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// The credentials that a route can require.
const (
	Account  web.Access = iota + 1 // an API key; with the console on, also the admin token with account_id
	Owner                          // like Account, but account_id always works and requires the admin token
	Overview                       // like Owner, but the admin token alone stands for all accounts
	Signup                         // the admin token; none for POST with open sign-up
	Admin                          // the admin token
)

var (
	errAdminToken = &problem.Problem{
		Status:  fasthttp.StatusUnauthorized,
		Message: "admin token is missing or invalid",
		Detail:  "send it as \"Authorization: Bearer <admin token>\"",
	}
	errSignupClosed = &problem.Problem{
		Status:  fasthttp.StatusForbidden,
		Message: "sign-up is closed",
		Detail:  "to create accounts, start the server with an admin token or with open sign-up",
	}
	errAdminClosed = &problem.Problem{
		Status:  fasthttp.StatusForbidden,
		Message: "admin routes are closed",
		Detail:  "this server was started without an admin token; start it with one to use this route",
	}
	errSignupOrigin = &problem.Problem{
		Status:  fasthttp.StatusForbidden,
		Message: "sign-up from a web page is refused",
		Detail:  "the Origin header names another site; sign up with the command line or another client that is not a browser",
	}
)

// authorize checks the request's credentials and sets its account.
func (h *Handlers) authorize(c *web.Call) (err error) {
	if c.Route.Access == web.Public {
		return nil
	}
	key := web.Bearer(&c.HTTP.Request.Header)
	if key == nil {
		if key, err = h.sessionKey(&c.HTTP.Request.Header); err != nil {
			return err
		}
		if key != nil { // a shared cache takes only Authorization as a sign of private data
			c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
		}
	}
	c.Caller = web.Caller{Kind: web.AdminToken, Scope: web.Full}
	if _, id, ok := h.Engine.FindKey(key); ok {
		c.Caller.Kind, c.Caller.Key = web.APIKey, id
	} else if !h.IsAdmin(key) {
		c.Caller.Kind = web.Anonymous
	}
	switch c.Route.Access {
	case Account:
		var byOperator bool
		c.Account, byOperator, err = h.accountOf(key, c.HTTP.URI())
		c.State = onBehalf(byOperator)
		return err
	case Owner:
		return h.authorizeOwner(c, key)
	case Overview:
		if len(accountParameter(c.HTTP.URI())) == 0 && h.IsAdmin(key) {
			c.Account = engine.AllAccounts
			return nil
		}
		return h.authorizeOwner(c, key)
	case Signup:
		if c.HTTP.IsPost() {
			return h.authorizeSignup(c, key)
		}
	}
	return h.authorizeAdmin(key, errAdminClosed)
}

// credential returns the request's bearer token, or else the key of its session, or nil.
func (h *Handlers) credential(header *fasthttp.RequestHeader) ([]byte, error) {
	if key := web.Bearer(header); key != nil {
		return key, nil
	}
	return h.sessionKey(header)
}

// accountOf returns an API key's account, or the account that the operator names with account_id.
// With an API key, account_id is left to the handler as an unknown parameter.
func (h *Handlers) accountOf(key []byte, u *fasthttp.URI) (id engine.AccountID, byOperator bool, err error) {
	if text := accountParameter(u); len(text) > 0 && h.Console && h.IsAdmin(key) {
		id, err = h.namedAccount(text)
		return id, true, err
	}
	id, err = h.authenticate(key)
	return id, false, err
}

// authorizeOwner accepts an account's key, or the admin token with ?account_id=.
func (h *Handlers) authorizeOwner(c *web.Call, key []byte) (err error) {
	text := accountParameter(c.HTTP.URI())
	if len(text) == 0 {
		c.Account, err = h.authenticate(key)
		return err
	}
	if err := h.authorizeAdmin(key, errAdminClosed); err != nil {
		return err
	}
	c.Account, err = h.namedAccount(text)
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
func (h *Handlers) namedAccount(text []byte) (engine.AccountID, error) {
	id, err := engine.ParseAccountID(string(text))
	if err != nil {
		return 0, problem.Invalid("account_id", problem.Quote(text), "an id such as acc_...")
	}
	_, err = h.Engine.Account(h.Context, id)
	return id, err
}

// onBehalf is the State on Account routes. It is true if the operator has named the account.
type onBehalf bool

// hideAccountParameter hides the operator's account_id from a handler. It restores the parameter,
// because the request is authorized again after a change of leader.
func hideAccountParameter(handle web.Handler) web.Handler {
	return func(c *web.Call) error {
		if c.State == onBehalf(true) {
			args := c.HTTP.QueryArgs()
			args.Del("account_id")
			defer args.Set("account_id", c.Account.String())
		}
		return handle(c)
	}
}

func (h *Handlers) authorizeSignup(c *web.Call, key []byte) error {
	if h.OpenSignup && !h.IsAdmin(key) {
		return checkOrigin(c.HTTP.Request.Header.Peek(fasthttp.HeaderOrigin))
	}
	return h.authorizeAdmin(key, errSignupClosed)
}

// authorizeAdmin requires the admin token. It returns closed if the server has none.
func (h *Handlers) authorizeAdmin(key []byte, closed error) error {
	if h.AdminHash.Load() == nil {
		return closed
	}
	if !h.IsAdmin(key) {
		return errAdminToken
	}
	return nil
}

// authenticate returns the account of an API key. The admin token is a key of the operator's
// account, if that account exists.
func (h *Handlers) authenticate(key []byte) (engine.AccountID, error) {
	id, err := h.Engine.Authenticate(key)
	if err == nil || !h.IsAdmin(key) {
		return id, err
	}
	if _, absent := h.Engine.Account(h.Context, engine.OperatorAccount); absent != nil {
		return 0, err
	}
	return engine.OperatorAccount, nil
}

// identify implements web.Dialect.Identify.
func (h *Handlers) identify(header *fasthttp.RequestHeader) conns.Payer {
	key, _ := h.credential(header) // authorize reports the error
	if len(key) == 0 {
		return conns.Anonymous
	}
	switch id, err := h.Engine.Authenticate(key); {
	case err == nil:
		return conns.Payer{Account: id}
	case h.IsAdmin(key):
		return conns.Payer{Account: engine.OperatorAccount}
	}
	return conns.Anonymous
}

// checkKey returns an error if the request's key has become invalid.
func (h *Handlers) checkKey(c *web.Call) error {
	key, err := h.credential(&c.HTTP.Request.Header)
	if err == nil {
		_, err = h.authenticate(key)
	}
	return err
}

// mayTrust reports whether the request may create a trusted account. Without open sign-up, the
// route has checked the token.
func (h *Handlers) mayTrust(c *web.Call) bool {
	key, _ := h.credential(&c.HTTP.Request.Header) // nil after an error
	return !h.OpenSignup || h.IsAdmin(key)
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
