package session

import (
	"bytes"
	"net/http"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

const (
	cookieName = "harepost-session"

	// headerConsole must accompany the cookie. A page of another origin can set a header only after
	// a CORS preflight, which /v1 never approves.
	headerConsole = "X-Harepost-Console"
)

var (
	errNoHeader = forged("a request with the session cookie must have the header \"" + headerConsole + ": 1\"")
	errOrigin   = forged("the request comes from a page of another origin; a proxy must pass the Host header on unchanged")
)

func forged(detail string) *problem.Problem {
	return &problem.Problem{Status: fasthttp.StatusForbidden, Message: "cross-origin request is refused", Detail: detail}
}

// Ticket returns the ticket in a request's cookie, or nil. It returns an error instead if a page of
// another origin could have caused the request.
func Ticket(h *fasthttp.RequestHeader) ([]byte, error) {
	ticket := h.Cookie(cookieName)
	if len(ticket) == 0 {
		return nil, nil
	}
	if string(h.Peek(headerConsole)) != "1" {
		return nil, errNoHeader
	}
	if err := CheckOrigin(h); err != nil {
		return nil, err
	}
	return ticket, nil
}

// CheckOrigin refuses a request that a browser made for another origin. SameSite is not enough,
// because it admits other subdomains and ports. Browsers send Sec-Fetch-Site only over https and to
// loopback; otherwise Origin decides.
func CheckOrigin(h *fasthttp.RequestHeader) error {
	same := true
	if site := h.Peek("Sec-Fetch-Site"); len(site) > 0 {
		same = string(site) == "same-origin"
	} else if origin := h.Peek(fasthttp.HeaderOrigin); len(origin) > 0 {
		_, host, found := bytes.Cut(origin, []byte("://"))
		same = found && bytes.EqualFold(host, h.Host())
	}
	if !same {
		return errOrigin
	}
	return nil
}

// SetCookie makes the browser store a ticket.
func SetCookie(ctx *fasthttp.RequestCtx, ticket string) {
	writeCookie(ctx, ticket, int(Lifetime/time.Second))
}

// DeleteCookie makes the browser delete its ticket.
func DeleteCookie(ctx *fasthttp.RequestCtx) { writeCookie(ctx, "", -1) }

func writeCookie(ctx *fasthttp.RequestCtx, value string, maxAge int) {
	// The headers need no trust: a client can only restrict its own cookie with them.
	isHTTPS := func(header string) bool { return bytes.HasPrefix(ctx.Request.Header.Peek(header), []byte("https")) }
	cookie := http.Cookie{
		Name: cookieName, Value: value, Path: "/v1", MaxAge: maxAge, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: isHTTPS(fasthttp.HeaderXForwardedProto) || isHTTPS(fasthttp.HeaderOrigin),
	}
	ctx.Response.Header.Set(fasthttp.HeaderSetCookie, cookie.String())
}
