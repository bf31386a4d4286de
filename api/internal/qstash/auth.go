package qstash

import (
	"bytes"
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// apiKey is the access of every route.
const apiKey web.Access = 1

// tokenParameter has the token of a client that cannot set headers, such as another service's
// webhook. It takes precedence, because that client's Authorization is not meant for this server.
const tokenParameter = "qstash_token"

var errToken = &problem.Problem{
	Status:  fasthttp.StatusUnauthorized,
	Message: "token is missing or invalid",
	Detail:  "set QSTASH_TOKEN to an account's API key, hp_live_...; `harepost qstash env` prints it",
}

func (a *API) authenticate(c *web.Call) error {
	key, err := a.findKey(&c.HTTP.Request.Header)
	if err == nil {
		c.Account, c.Caller = key.Account, web.CallerOf(&key)
	}
	return err
}

func (a *API) identify(header *fasthttp.RequestHeader) conns.Payer {
	if key, err := a.findKey(header); err == nil {
		return conns.Payer{Account: key.Account}
	}
	return conns.Anonymous
}

// findKey returns the request's API key, and records its use.
func (a *API) findKey(header *fasthttp.RequestHeader) (engine.Key, error) {
	token := tokenOf(header)
	key, err := a.Engine.AuthenticateKey(token)
	if err == engine.ErrUnauthorized || key.Operator {
		return engine.Key{}, errToken.WithFlawOf(token)
	}
	return key, err
}

// tokenOf returns the request's token, or nil.
func tokenOf(header *fasthttp.RequestHeader) []byte {
	_, query, _ := bytes.Cut(header.RequestURI(), []byte("?"))
	for len(query) > 0 {
		var parameter []byte
		parameter, query, _ = bytes.Cut(query, []byte("&"))
		if token, ok := cutToken(parameter); ok {
			return token
		}
	}
	return web.Bearer(header)
}

// cutToken returns the value of a query's parameter, and whether that parameter is the token.
func cutToken(parameter []byte) (token []byte, ok bool) {
	if bytes.IndexByte(parameter, '%') >= 0 {
		if decoded, err := url.QueryUnescape(string(parameter)); err == nil {
			parameter = []byte(decoded)
		}
	}
	return bytes.CutPrefix(parameter, []byte(tokenParameter+"="))
}
