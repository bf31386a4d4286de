package native

import (
	"bytes"
	"cmp"
	"encoding/json/v2"
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/session"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/targeturl"
)

// The credentials that a route can require.
const (
	Account  web.Access = iota + 1 // an API key; with the console on, also the admin token with account_id
	Owner                          // like Account, but account_id always works and requires the admin token
	Overview                       // like Owner, but the admin token alone stands for all accounts
	Signup                         // like Admin; no credentials for POST with open sign-up
	Admin                          // the admin token, for which an operator token can stand on all of these
)

// AcrossAccounts flags the lists that the operator can get for all accounts together.
const AcrossAccounts = web.DialectFlag

// allAccounts is the account_id that asks for that.
const allAccounts = "all"

var (
	errAdminToken = &problem.Problem{
		Status:  fasthttp.StatusUnauthorized,
		Message: "admin token is missing or invalid",
		Detail:  "send it as \"Authorization: Bearer <admin token>\"",
	}
	errOperatorToken = &problem.Problem{
		Status:  fasthttp.StatusUnauthorized,
		Message: "operator token is invalid",
		Detail:  "it is mistyped or revoked, or the admin token has changed; create a new one with the admin token",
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
	key := h.bearer(&c.HTTP.Request.Header)
	if key == nil {
		if key, err = h.sessionKey(&c.HTTP.Request.Header); err != nil {
			return err
		}
		if key != nil { // a shared cache takes only Authorization as a sign of private data
			c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
		}
	}
	named := len(accountParameter(c.HTTP.URI())) > 0
	switch access := c.Route.Access; {
	case c.Route.Flags&AcrossAccounts != 0 && h.listsAllAccounts(c, key):
		c.Account = engine.AllAccounts
		c.Caller, err = h.authenticateOperator(key, errAdminClosed)
	case access == Account:
		c.Account, c.Caller, err = h.accountOf(key, c.HTTP.URI())
	case (access == Owner || access == Overview) && named:
		c.Account, c.Caller, err = h.namedAccount(key, c.HTTP.URI())
	case access == Overview && h.claimsOperator(key):
		c.Account = engine.AllAccounts
		c.Caller, err = h.authenticateOperator(key, errAdminClosed)
	case access == Owner || access == Overview:
		c.Account, c.Caller, err = h.authenticate(key)
	case access == Signup && c.HTTP.IsPost():
		c.Caller, err = h.authorizeSignup(c, key)
	case c.Route.Flags&web.Local != 0 && h.IsFollower() && isOperatorToken(key):
		c.Caller, err = h.authenticateOnLeader(key)
	default:
		c.Caller, err = h.authenticateOperator(key, errAdminClosed)
	}
	return err
}

// listsAllAccounts reports whether a request for a list means all accounts. Without account_id, the
// admin token as a bearer remains the API key of the operator's own account.
func (h *Handlers) listsAllAccounts(c *web.Call, key []byte) bool {
	if c.Route.Access == Account && !h.Console {
		return false
	}
	if id := accountParameter(c.HTTP.URI()); len(id) > 0 {
		return string(id) == allAccounts
	}
	return h.claimsOperator(key) && !h.IsAdmin(h.bearer(&c.HTTP.Request.Header))
}

// keyPrefix begins every API key and operator token.
const keyPrefix = "hp_"

// bearer returns the request's bearer token, or nil. In a request of the console, it ignores a token
// that cannot be one of this server's, because a proxy for single sign-on adds its own.
func (h *Handlers) bearer(header *fasthttp.RequestHeader) []byte {
	key := web.Bearer(header)
	if !bytes.HasPrefix(key, []byte(keyPrefix)) && session.IsFromConsole(header) && !h.IsAdmin(key) {
		return nil
	}
	return key
}

// credential returns the request's bearer token, or else the key of its session, or nil.
func (h *Handlers) credential(header *fasthttp.RequestHeader) ([]byte, error) {
	if key := h.bearer(header); key != nil {
		return key, nil
	}
	return h.sessionKey(header)
}

// accountOf returns an API key's account, or the account that the operator names with account_id.
// With an API key, checkParameters judges account_id.
func (h *Handlers) accountOf(key []byte, u *fasthttp.URI) (engine.AccountID, web.Caller, error) {
	if len(accountParameter(u)) == 0 || !h.claimsOperator(key) {
		return h.authenticate(key)
	}
	if h.Console {
		return h.namedAccount(key, u)
	}
	a, caller, err := h.authenticate(key)
	// A request for another account must not act on the operator's own instead.
	if id := string(accountParameter(u)); err == nil && id != a.String() && id != allAccounts {
		return 0, web.Caller{}, errAccountsClosed
	}
	return a, caller, err
}

var (
	errNoCustomers = &problem.Problem{
		Status:  fasthttp.StatusForbidden,
		Message: "the operator's own account has no applications",
		Detail:  "use an account's API key, or the admin token with ?account_id=acc_...",
	}
	errAccountsClosed = &problem.Problem{
		Status:  fasthttp.StatusForbidden,
		Message: "the operator cannot act for an account",
		Detail:  "this server was started with --no-console; use the account's API key",
	}
)

// AccountOf authenticates a request for an account's applications, with any credential that a
// route with the access Account takes.
func (h *Handlers) AccountOf(header *fasthttp.RequestHeader, u *fasthttp.URI) (a engine.AccountID, caller web.Caller, err error) {
	key, err := h.credential(header)
	if err != nil {
		return 0, web.Caller{}, err
	}
	switch {
	case h.claimsOperator(key) && !h.Console:
		err = errAccountsClosed
	case len(accountParameter(u)) > 0:
		a, caller, err = h.namedAccount(key, u)
	case h.IsAdmin(key):
		err = errNoCustomers
	default:
		a, caller, err = h.authenticate(key)
	}
	if err == nil && a == engine.OperatorAccount {
		err = errNoCustomers
	}
	return a, caller, err
}

// accountParameter returns the value of account_id, or nil.
func accountParameter(u *fasthttp.URI) []byte {
	if len(u.QueryString()) == 0 {
		return nil
	}
	return u.QueryArgs().Peek("account_id")
}

// namedAccount authenticates the operator, and returns the existing account that account_id names.
func (h *Handlers) namedAccount(key []byte, u *fasthttp.URI) (engine.AccountID, web.Caller, error) {
	caller, err := h.authenticateOperator(key, errAdminClosed)
	if err != nil {
		return 0, caller, err
	}
	text := accountParameter(u)
	id, err := engine.ParseAccountID(string(text))
	if err != nil {
		return 0, caller, problem.Invalid("account_id", problem.Quote(text), "an id such as acc_...")
	}
	_, err = h.Engine.Accounts().Get(id)
	return id, caller, err
}

// hideAccountParameter hides the operator's account_id from a handler. It restores the parameter,
// because the request is authorized again after a change of leader.
func (h *Handlers) hideAccountParameter(handle web.Handler) web.Handler {
	return func(c *web.Call) error {
		if c.Caller.IsOperator() && h.Console && len(accountParameter(c.HTTP.URI())) > 0 {
			args := c.HTTP.QueryArgs()
			defer args.Set("account_id", string(args.Peek("account_id")))
			args.Del("account_id")
		}
		return handle(c)
	}
}

func (h *Handlers) authorizeSignup(c *web.Call, key []byte) (web.Caller, error) {
	if h.OpenSignup && !h.claimsOperator(key) {
		return web.Caller{Scope: web.Full}, checkOrigin(c.HTTP.Request.Header.Peek(fasthttp.HeaderOrigin))
	}
	return h.authenticateOperator(key, errSignupClosed)
}

var adminCaller = web.Caller{Kind: web.AdminToken, Scope: web.Full}

func isOperatorToken(key []byte) bool {
	return bytes.HasPrefix(key, []byte(engine.OperatorTokenPrefix))
}

// claimsOperator reports whether key is the admin token, or has the form of an operator token.
func (h *Handlers) claimsOperator(key []byte) bool { return h.IsAdmin(key) || isOperatorToken(key) }

// authenticateOperator requires the admin token or an operator token. It returns closed if the
// server has no admin token.
func (h *Handlers) authenticateOperator(key []byte, closed error) (web.Caller, error) {
	switch {
	case h.AdminHash.Load() == nil:
		return web.Caller{}, closed
	case h.IsAdmin(key):
		return adminCaller, nil
	case !isOperatorToken(key):
		return web.Caller{}, errAdminToken
	}
	_, caller, err := h.authenticate(key)
	return caller, err
}

// IsOperator reports whether a request has the admin token, or an operator token that this node knows.
func (h *Handlers) IsOperator(header *fasthttp.RequestHeader) bool {
	_, err := h.authenticateOperator(h.bearer(header), errAdminClosed)
	return err == nil
}

// authenticateOnLeader authenticates an operator token on a follower's local route. The leader
// decides, because it knows the newest tokens and records their use. Without a leader this node's
// state decides, so that a backup still works.
func (h *Handlers) authenticateOnLeader(key []byte) (web.Caller, error) {
	caller, err := h.authenticateOperator(key, errAdminClosed)
	if err == errAdminClosed || caller.Kind == web.AdminToken {
		return caller, err
	}
	var s sessionJSON
	switch status, body := h.AskLeader(key, fasthttp.MethodGet, sessionPath); {
	case status == fasthttp.StatusUnauthorized:
		return web.Caller{}, cmp.Or[error](err, errOperatorToken)
	case status != fasthttp.StatusOK || json.Unmarshal(body, &s) != nil || s.Key == nil:
		return caller, err
	}
	caller = web.Caller{Kind: web.OperatorToken, Scope: s.Scope, NoPayloads: !s.Payloads}
	if s.Key.Name != nil {
		caller.KeyName = *s.Key.Name
	}
	caller.Key, err = engine.ParseKeyID(s.Key.ID)
	return caller, err
}

// authenticate returns the account of an API key. The admin token and the operator tokens are keys
// of the operator's account, if that account exists.
func (h *Handlers) authenticate(key []byte) (engine.AccountID, web.Caller, error) {
	k, err := h.findKey(key)
	if err == nil {
		return k.Account, web.CallerOf(&k), nil
	}
	if h.IsAdmin(key) {
		if _, absent := h.Engine.Accounts().Get(engine.OperatorAccount); absent == nil {
			return engine.OperatorAccount, adminCaller, nil
		}
	}
	return 0, web.Caller{}, err
}

// findKey returns an API key or an operator token, and records its use.
func (h *Handlers) findKey(key []byte) (engine.Key, error) {
	k, err := h.Engine.AuthenticateKey(key)
	if isOperatorToken(key) && (err == engine.ErrUnauthorized || h.AdminHash.Load() == nil) {
		return engine.Key{}, errOperatorToken
	}
	return k, err
}

// Identify implements web.Dialect.Identify.
func (h *Handlers) Identify(header *fasthttp.RequestHeader) conns.Payer {
	key, _ := h.credential(header) // authorize reports the error
	if len(key) == 0 {
		return conns.Anonymous
	}
	switch k, err := h.findKey(key); {
	case err == nil:
		return conns.Payer{Account: k.Account}
	case h.IsAdmin(key):
		return conns.Payer{Account: engine.OperatorAccount}
	}
	return conns.Anonymous
}

// checkKey returns an error if the request's key has become invalid.
func (h *Handlers) checkKey(c *web.Call) error {
	key, err := h.credential(&c.HTTP.Request.Header)
	if err == nil {
		_, _, err = h.authenticate(key)
	}
	return err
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
