// Package native is the dialect of /v1, Harepost's own API.
//
// routes.go has its routes. A handler parses its request, calls the engine and writes the JSON
// response, or returns an error. Package api tests the handlers over HTTP.
package native

import (
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/session"
	"github.com/harepost/harepost/api/internal/source"
	"github.com/harepost/harepost/api/internal/web"
)

// Handlers has one method per operation. It is safe for concurrent use.
type Handlers struct {
	*web.Env
	Sends   *sendreq.Parser
	Sources *source.Set
	SignIns *session.Limiter

	// Parameters has the names of each operation's query parameters, by the operation's id.
	Parameters map[string][]string

	OpenSignup      bool // anyone may create an account
	Dev             bool // every sign-up is by the server's developer
	TrustedAccounts bool // new accounts are trusted by default
	Console         bool // sessions work, and the admin token may act for any account

	replays web.Replayer
}
