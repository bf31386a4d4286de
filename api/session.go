package api

import (
	"errors"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/console"
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/session"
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

// handleSession wraps handle for /v1/session. The leader checks the key, but only the first node
// knows the client's address and scheme.
func (s *Server) handleSession(c *call, r *route, h handler) error {
	ctx := c.HTTP
	if s.o.Console.Disabled {
		return console.ErrDisabled
	}
	if err := session.CheckOrigin(&ctx.Request.Header); err != nil {
		return err
	}
	if ctx.IsDelete() {
		return h(c) // signing out works without a leader
	}
	if c.forwarded || !ctx.IsPost() {
		return s.handle(c, r, h)
	}
	if c.conn.IsTLS() || ctx.IsTLS() {
		ctx.Request.Header.Set(fasthttp.HeaderXForwardedProto, "https")
	}
	refund, err := s.signIns.Admit(session.ClientOf(ctx), s.engine.Now())
	if err != nil {
		return err
	}
	err = s.handle(c, r, h)
	if !errors.Is(err, errWrongKey) && ctx.Response.StatusCode() != fasthttp.StatusUnauthorized {
		refund()
	}
	return err
}

// createSession handles POST /v1/session. It writes nothing to the log.
func (s *Server) createSession(c *call) error {
	text, warnings, err := s.resources.StringMember(&c.Call, "key")
	if err != nil {
		return err
	}
	key := []byte(strings.TrimSpace(text))
	ref, ok := s.auth.findKey(key)
	if !ok {
		return errWrongKey
	}
	if err := s.writeSession(c, ref, warnings); err != nil {
		return err
	}
	session.SetCookie(c.HTTP, session.Seal(ref, key, s.engine.Now()))
	return nil
}

// getSession handles GET /v1/session.
func (s *Server) getSession(c *call) error {
	key, err := s.auth.credential(&c.HTTP.Request.Header)
	if err != nil {
		return err
	}
	ref, ok := s.auth.findKey(key)
	if !ok {
		return errNoSession
	}
	return s.writeSession(c, ref, &jsondec.Warnings{})
}

// deleteSession handles DELETE /v1/session.
func deleteSession(c *call) error {
	session.DeleteCookie(c.HTTP)
	c.HTTP.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

// writeSession responds with the role and the account of a key.
func (s *Server) writeSession(c *call, ref session.KeyRef, w *jsondec.Warnings) error {
	b := []byte(`{"role":"operator","account":null`)
	if ref != (session.KeyRef{}) {
		a, err := s.engine.Account(s.ctx, engine.AccountID(ref.Account))
		if err != nil {
			return err
		}
		b = jsonenc.AppendString([]byte(`{"role":"account","account":{"id":`), a.ID.String())
		b = append(jsonenc.AppendString(append(b, `,"name":`...), a.Name), '}')
	}
	c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(w.AppendWarnings(b), '}', '\n'))
	return nil
}

// sessionKey returns the key that a request's session was opened with, or nil without a cookie.
func (a *authorizer) sessionKey(h *fasthttp.RequestHeader) ([]byte, error) {
	if !a.console {
		return nil, nil
	}
	ticket, err := session.Ticket(h)
	if ticket == nil {
		return nil, err
	}
	if key := session.Open(ticket, a.engine.Now(), a.keyHash); key != nil {
		return key, nil
	}
	return nil, errNoSession
}

// findKey identifies an API key or the admin token.
func (a *authorizer) findKey(key []byte) (session.KeyRef, bool) {
	if a.isAdmin(key) {
		return session.KeyRef{}, true
	}
	owner, id, ok := a.engine.FindKey(key)
	return session.KeyRef{Account: uint64(owner), Key: uint64(id)}, ok
}

// keyHash returns the hash of an API key or of the current admin token.
func (a *authorizer) keyHash(ref session.KeyRef) (session.Hash, bool) {
	if hash := a.admin.Load(); hash != nil && ref == (session.KeyRef{}) {
		return *hash, true
	}
	return a.engine.KeyHash(engine.AccountID(ref.Account), engine.KeyID(ref.Key))
}
