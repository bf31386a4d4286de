package session

import (
	"bytes"
	"net/http"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/publicurl"
)

const (
	cookieName = "harepost-session"

	// headerConsole must accompany the cookie. A page of another origin can set a header only after
	// a CORS preflight, which /v1 never approves.
	headerConsole = "X-Harepost-Console"
)

var (
	errNoHeader = forged("a request with the session cookie must have the header \"" + headerConsole + ": 1\"")
	errOrigin   = forged("the request comes from a page of another origin; a proxy must keep the Host header or set X-Forwarded-Host, or the server needs --public-url")
)

func forged(detail string) *problem.Problem {
	return &problem.Problem{Status: fasthttp.StatusForbidden, Message: "cross-origin request is refused", Detail: detail}
}

// IsFromConsole reports whether a request has the header that must accompany the cookie.
func IsFromConsole(h *fasthttp.RequestHeader) bool { return string(h.Peek(headerConsole)) == "1" }

// Ticket returns the ticket in a request's cookie, or nil. It returns an error instead if a page of
// another origin could have caused the request. public is the operator's setting, as below.
func Ticket(h *fasthttp.RequestHeader, public publicurl.URL) ([]byte, error) {
	ticket := findCookie(h)
	if len(ticket) == 0 {
		return nil, nil
	}
	if !IsFromConsole(h) {
		return nil, errNoHeader
	}
	if err := CheckOrigin(h, public); err != nil {
		return nil, err
	}
	return ticket, nil
}

// findCookie returns the cookie's value, or nil. h.Cookie would copy all cookies, which for many
// short ones takes far more memory than the head.
func findCookie(h *fasthttp.RequestHeader) []byte {
	for _, line := range h.PeekAll(fasthttp.HeaderCookie) {
		for pair := range bytes.SplitSeq(line, []byte(";")) {
			if value, ok := bytes.CutPrefix(bytes.TrimSpace(pair), []byte(cookieName+"=")); ok {
				return bytes.Trim(value, `"`)
			}
		}
	}
	return nil
}

// CheckOrigin refuses a request that a browser made for another origin. SameSite is not enough,
// because it admits other subdomains and ports. Browsers send Sec-Fetch-Site only over https and to
// loopback; otherwise Origin decides.
func CheckOrigin(h *fasthttp.RequestHeader, public publicurl.URL) error {
	same := true
	if site := h.Peek("Sec-Fetch-Site"); len(site) > 0 {
		same = string(site) == "same-origin"
	} else if origin := h.Peek(fasthttp.HeaderOrigin); len(origin) > 0 {
		_, host, found := bytes.Cut(origin, []byte("://"))
		same = found && bytes.EqualFold(host, h.Host()) || string(origin) == publicurl.Of(h, public).Origin()
	}
	if !same {
		return errOrigin
	}
	return nil
}

// SetCookie makes the browser store a ticket.
func SetCookie(ctx *fasthttp.RequestCtx, public publicurl.URL, ticket string) {
	writeCookie(ctx, public, ticket, int(Lifetime/time.Second))
}

// DeleteCookie makes the browser delete its ticket.
func DeleteCookie(ctx *fasthttp.RequestCtx, public publicurl.URL) { writeCookie(ctx, public, "", -1) }

// writeCookie sets no Path. The browser then takes the folder of /v1/session as it has requested it,
// including a sub-path that the server may never see.
func writeCookie(ctx *fasthttp.RequestCtx, public publicurl.URL, value string, maxAge int) {
	cookie := http.Cookie{
		Name: cookieName, Value: value, MaxAge: maxAge, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: usesHTTPS(&ctx.Request.Header, public),
	}
	ctx.Response.Header.Set(fasthttp.HeaderSetCookie, cookie.String())
}

// usesHTTPS reports whether the browser uses https. The headers need no trust: a client can only
// restrict its own cookie with them.
func usesHTTPS(h *fasthttp.RequestHeader, public publicurl.URL) bool {
	origin := h.Peek(fasthttp.HeaderOrigin)
	if bytes.HasPrefix(origin, []byte("https:")) || publicurl.Forwarded(h).Scheme == "https" {
		return true
	}
	// An operator may also open the console at a node's own address.
	return publicurl.Of(h, public).Scheme == "https" && !bytes.HasPrefix(origin, []byte("http:"))
}
