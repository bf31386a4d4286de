package api

import (
	"fmt"

	"github.com/harepost/harepost/api/internal/console"
	"github.com/harepost/harepost/api/internal/native"
	"github.com/harepost/harepost/api/internal/qstash"
	"github.com/harepost/harepost/api/internal/session"
	"github.com/harepost/harepost/api/internal/svix"
	"github.com/harepost/harepost/api/internal/web"
)

// SvixOptions configure the routes under /api/v1, which work with Svix's client libraries.
type SvixOptions struct {
	// JWTSecret verifies tokens: a shared secret, or a private or public key in PEM format. If it is
	// empty or a public key, the server signs its tokens with a secret of its own.
	JWTSecret    string
	JWTAlgorithm string // HS256, HS384, HS512, RS256, RS384, RS512 or EdDSA; HS256
	HTTPSOnly    bool   // refuse endpoints with http, even for trusted accounts
}

// newRouter returns the router for all dialects. It is the only place that knows them.
func (s *Server) newRouter() (*web.Router, error) {
	site, err := console.New(console.Config(s.o.Console))
	if err != nil {
		return nil, fmt.Errorf("api: option Console: %w", err)
	}
	fanOut, err := svix.New(s.env, svix.Config(s.o.Svix), s.o.customerWork, s.inboxes)
	if err != nil {
		return nil, fmt.Errorf("api: option Svix: %w", err)
	}
	own := &native.Handlers{
		Env: s.env, Sends: s.sends, Sources: s.sources, SignIns: session.NewLimiter(), Parameters: queryParameters(),
		OpenSignup: s.o.OpenSignup, Dev: s.o.Dev, TrustedAccounts: s.o.TrustedAccounts, Console: !s.o.Console.Disabled,
	}
	v2 := &qstash.API{Env: s.env, Sends: s.sends}
	return web.NewRouter(own.Dialect(s.routes(own, fanOut)...), fanOut.Dialect(), fanOut.Mirror(own), fanOut.Ingest(),
		v2.Dialect(), s.inboxes.Dialect(), site.Dialect()), nil
}
