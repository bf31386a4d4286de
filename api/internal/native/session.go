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
	if !h.Console {
		return console.ErrDisabled
	}
	if err := session.CheckOrigin(&ctx.Request.Header); err != nil {
		return err
	}
	if c.Forwarded || !ctx.IsPost() {
		return next(c)
	}
	if c.Conn.IsTLS() || ctx.IsTLS() {
		ctx.Request.Header.Set(fasthttp.HeaderXForwardedProto, "https")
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
	text, warnings, err := h.StringMember(c, "key")
	if err != nil {
		return err
	}
	key := []byte(strings.TrimSpace(text))
	ref, ok := h.findKey(key)
	if !ok {
		return errWrongKey
	}
	if err := h.writeSession(c, ref, warnings); err != nil {
		return err
	}
	session.SetCookie(c.HTTP, session.Seal(ref, key, h.Engine.Now()))
	return nil
}

// getSession handles GET /v1/session.
func (h *Handlers) getSession(c *web.Call) error {
	key, err := h.credential(&c.HTTP.Request.Header)
	if err != nil {
		return err
	}
	ref, ok := h.findKey(key)
	if !ok {
		return errNoSession
	}
	return h.writeSession(c, ref, &jsondec.Warnings{})
}

// deleteSession handles DELETE /v1/session. It works without a leader.
func deleteSession(c *web.Call) error {
	session.DeleteCookie(c.HTTP)
	return c.NoContent(nil)
}

// writeSession responds with the role and the account of a key.
func (h *Handlers) writeSession(c *web.Call, ref session.KeyRef, w *jsondec.Warnings) error {
	type account struct {
		ID   string `json:"id"`
		Name string `json:"name"`
	}
	v := struct {
		Role    string   `json:"role"`
		Account *account `json:"account"`
	}{Role: "operator"}
	if ref != (session.KeyRef{}) {
		a, err := h.Engine.Account(h.Context, engine.AccountID(ref.Account))
		if err != nil {
			return err
		}
		v.Role, v.Account = "account", &account{a.ID.String(), a.Name}
	}
	c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, v, w)
}

// sessionKey returns the key that a request's session was opened with, or nil without a cookie.
func (h *Handlers) sessionKey(header *fasthttp.RequestHeader) ([]byte, error) {
	if !h.Console {
		return nil, nil
	}
	ticket, err := session.Ticket(header)
	if ticket == nil {
		return nil, err
	}
	if key := session.Open(ticket, h.Engine.Now(), h.keyHash); key != nil {
		return key, nil
	}
	return nil, errNoSession
}

// findKey identifies an API key or the admin token.
func (h *Handlers) findKey(key []byte) (session.KeyRef, bool) {
	if h.IsAdmin(key) {
		return session.KeyRef{}, true
	}
	owner, id, ok := h.Engine.FindKey(key)
	return session.KeyRef{Account: uint64(owner), Key: uint64(id)}, ok
}

// keyHash returns the hash of an API key or of the current admin token.
func (h *Handlers) keyHash(ref session.KeyRef) (session.Hash, bool) {
	if hash := h.AdminHash.Load(); hash != nil && ref == (session.KeyRef{}) {
		return *hash, true
	}
	return h.Engine.KeyHash(engine.AccountID(ref.Account), engine.KeyID(ref.Key))
}
