package svix

import (
	"encoding/binary"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// MirrorRoot is the path under which Mirror serves the routes.
const MirrorRoot = "/v1/fan-out"

// Credentials are the means by which another dialect identifies an account.
type Credentials interface {
	Identify(*fasthttp.RequestHeader) conns.Payer
	AccountOf(*fasthttp.RequestHeader, *fasthttp.URI) (engine.AccountID, web.Caller, error)
}

// Mirror returns the routes of /api/v1 once more, for the credentials of /v1: a session of the
// console, or the operator naming an account. Proxies open /api/v1 to customers, so it must accept
// neither. Unlike /api/v1, the mirror allows no other origin.
func (a *API) Mirror(from Credentials) *web.Dialect {
	m := mirror{a, from}
	d := &web.Dialect{
		Root: MirrorRoot, LimitBody: m.limitBody, Begin: m.begin, Identify: from.Identify,
		Authenticate: m.authorize, WriteError: rest.WriteError, LazyMetrics: true, Statuses: statuses,
	}
	a.addRoutes(d, a.accountRoutes())
	return d
}

type mirror struct {
	*API
	from Credentials
}

func (mirror) begin(c *web.Call) (done bool, err error) {
	routeAsItem(c)
	c.ForwardScheme()
	return false, nil
}

func (m mirror) limitBody(r *web.Resource, h *fasthttp.RequestHeader, u *fasthttp.URI) (web.BodyLimit, error) {
	if r == nil {
		return web.BodyLimit{}, problem.ErrNotFound
	}
	account, caller, err := m.from.AccountOf(h, u)
	if err != nil {
		account = conns.Anonymous.Account
	}
	return m.bodyLimit(r, h, conns.Payer{Account: account}, caller, err)
}

func (m mirror) authorize(call *web.Call) (err error) {
	c := m.newCall(call)
	if c.Account, c.Caller, err = m.from.AccountOf(&c.HTTP.Request.Header, c.HTTP.URI()); err != nil {
		return err
	}
	c.Grant = accountGrant(c.Caller.Scope)
	c.Idempotency = idempotencyHash(call, binary.BigEndian.AppendUint64(nil, uint64(c.Caller.Key)))
	return nil
}
