package native

import (
	"errors"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/console"
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/session"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

var (
	errWrongKey = &problem.Problem{
		Status:  fasthttp.StatusUnauthorized,
		Message: "key is invalid",
		Detail:  "sign in with an API key or the admin token of this server",
	}
	errNoSession = &problem.Problem{
		Status:  fasthttp.StatusUnauthorized,
		Message: "not signed in",
		Detail:  "the session is missing or has ended; sign in again",
	}
)

// guardSession runs around /v1/session. The leader checks the key, but only the first node knows
// the client's address and scheme.
func (h *Handlers) guardSession(c *web.Call, next web.Handler) error {
	ctx := c.HTTP
	asksAboutKey := c.Route.Method == fasthttp.MethodGet && web.Bearer(&ctx.Request.Header) != nil
	if !h.Console && !asksAboutKey {
		return console.ErrDisabled
	}
	c.ForwardScheme()
	if err := session.CheckOrigin(&ctx.Request.Header, h.PublicURL); err != nil {
		return err
	}
	if c.Forwarded || !ctx.IsPost() {
		return next(c)
	}
	refund, err := h.SignIns.Admit(session.ClientOf(ctx), h.Engine.Now())
	if err != nil {
		return err
	}
	err = next(c)
	if !errors.Is(err, errWrongKey) && ctx.Response.StatusCode() != fasthttp.StatusUnauthorized {
		refund()
	}
	return err
}

// createSession handles POST /v1/session. It writes nothing to the log.
func (h *Handlers) createSession(c *web.Call) error {
	text, warnings, err := readSoleText(c, "key")
	if err != nil {
		return err
	}
	key := []byte(strings.TrimSpace(text))
	ref, err := h.writeSession(c, key, errWrongKey.WithFlawOf(key), warnings)
	if err != nil {
		return err
	}
	session.SetCookie(c.HTTP, h.PublicURL, session.Seal(ref, key, h.Engine.Now()))
	return nil
}

// getSession handles GET /v1/session.
func (h *Handlers) getSession(c *web.Call) error {
	key, err := h.credential(&c.HTTP.Request.Header)
	if err != nil {
		return err
	}
	_, err = h.writeSession(c, key, errNoSession, &jsondec.Warnings{})
	return err
}

// deleteSession handles DELETE /v1/session. It works without a leader.
func deleteSession(c *web.Call) error {
	session.DeleteCookie(c.HTTP, c.PublicURL)
	return c.NoContent(nil)
}

// sessionJSON describes a caller.
type sessionJSON struct {
	// operator for the admin token or an operator token, account for an API key
	Role string `json:"role" schema:"enum: [operator, account]"`
	// The id and name of the key's account; null for the operator
	Account *accountNameJSON `json:"account" schema:"type: [object, 'null'], examples: [{id: acc_04t9qm2x7c3e0, name: acme}]"`
	// What the caller may do
	Scope web.Scope `json:"scope" schema:"enum: [full, send, read, support, backup]"`
	// false if the caller has no payload access
	Payloads bool `json:"payloads"`
	// The caller's key or operator token; null for the admin token
	Key *keyJSON `json:"key" schema:"oneOf: [{$ref: Key}, {type: 'null'}]"`
}

// writeSession describes the session of key. It returns unknown if there is no such key.
func (h *Handlers) writeSession(c *web.Call, key []byte, unknown error, w *jsondec.Warnings) (ref session.KeyRef, err error) {
	v := sessionJSON{Role: "operator", Scope: web.Full, Payloads: true}
	if !h.IsAdmin(key) {
		k, err := h.findKey(key)
		if _, expired := errors.AsType[*engine.KeyExpiredError](err); expired {
			return ref, err
		} else if err != nil {
			return ref, unknown
		}
		ref = session.KeyRef{Account: uint64(k.Account), Key: uint64(k.ID)}
		v.Scope, v.Payloads, v.Key = web.CallerOf(&k).Scope, !k.NoPayloads, new(showKey(&k))
		if !k.Operator {
			a, err := h.Engine.Accounts().Get(k.Account)
			if err != nil {
				return ref, err
			}
			v.Role, v.Account = "account", &accountNameJSON{a.ID.String(), a.Name}
		}
	}
	c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return ref, jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, v, w)
}

// sessionKey returns the key that a request's session was opened with, or nil without a cookie.
func (h *Handlers) sessionKey(header *fasthttp.RequestHeader) ([]byte, error) {
	if !h.Console {
		return nil, nil
	}
	ticket, err := session.Ticket(header, h.PublicURL)
	if ticket == nil {
		return nil, err
	}
	if key := session.Open(ticket, h.Engine.Now(), h.keyHash); key != nil {
		return key, nil
	}
	return nil, errNoSession
}

// keyHash returns the hash of an API key or of the current admin token.
func (h *Handlers) keyHash(ref session.KeyRef) (session.Hash, bool) {
	if hash := h.AdminHash.Load(); hash != nil && ref == (session.KeyRef{}) {
		return *hash, true
	}
	return h.Engine.Accounts().KeyHash(engine.AccountID(ref.Account), engine.KeyID(ref.Key))
}
