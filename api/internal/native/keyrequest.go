package native

import (
	"regexp"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/account"
)

// The scopes that a request may give to each kind of key.
var (
	keyScopes   = []account.Scope{account.ScopeFull, account.ScopeSend, account.ScopeRead, account.ScopeSupport}
	tokenScopes = []account.Scope{account.ScopeRead, account.ScopeBackup}
)

// restrictionField matches the fields that restrict a key, and their likely misspellings.
var restrictionField = regexp.MustCompile(`(?i)scope|payload|expir`)

// A keyRequest is the body of a request for an API key or an operator token.
type keyRequest struct {
	engine.KeyOptions
	wantsPayloads bool // "payloads" is true, not just omitted
	warnings      *jsondec.Warnings
}

// parseKeyRequest reads a body, which may be absent. A typo must not make a key stronger.
func parseKeyRequest(c *web.Call, scopes []account.Scope) (k keyRequest, err error) {
	in := c.OptionalBody()
	if name := readName(in); name != nil {
		k.Name = *name
	}
	if name, ok := in.Field("scope").LookupText(); ok {
		k.Scope, err = parseScope(name, scopes)
		in.Check(err)
	}
	if allowed := in.Field("payloads").OptBool(); allowed != nil {
		k.wantsPayloads, k.NoPayloads = *allowed, !*allowed
	}
	if text, ok := in.Field("expires_at").LookupText(); ok {
		k.ExpiresAt, err = parseExpiry(text)
		in.Check(err)
	}
	if len(in.Names(restrictionField.Match)) > 0 {
		in.Strict()
	} else if in.Shown("created_at").Given() {
		in.Accept(keyMembers...)
	}
	k.warnings, err = in.Finish()
	return k, err
}

func parseScope(name string, allowed []account.Scope) (account.Scope, error) {
	var names []string
	for _, scope := range allowed {
		if scope.String() == name {
			return scope, nil
		}
		names = append(names, scope.String())
	}
	return 0, problem.Invalid("scope", problem.Quote([]byte(name)), "one of "+strings.Join(names, ", "))
}

func parseExpiry(text string) (time.Time, error) {
	at, err := jsondec.ParseTime("expires_at", text)
	if err == nil && at.Unix() <= 0 { // the zero time would mean never
		err = problem.Invalid("expires_at", problem.Quote([]byte(text)), "a future RFC 3339 date such as 2031-06-10T14:22:10Z")
	}
	return at, err
}

// limitTo keeps the new key from exceeding its maker, whose scope is full. Omitted fields get the
// maker's values.
func (k *keyRequest) limitTo(maker *engine.Key) error {
	refuse := func(detail string) error {
		return &problem.Problem{Status: fasthttp.StatusForbidden, Message: "a key cannot create a stronger key", Detail: detail}
	}
	if maker.NoPayloads && k.wantsPayloads {
		return refuse(`this key has no payload access, so "payloads" must be false or omitted`)
	}
	k.NoPayloads = k.NoPayloads || maker.NoPayloads
	switch end := maker.ExpiresAt; {
	case k.ExpiresAt.IsZero():
		k.ExpiresAt = end
	case !end.IsZero() && k.ExpiresAt.Truncate(time.Millisecond).After(end):
		return refuse("this key expires at " + end.Format(time.RFC3339Nano) + `, so "expires_at" must not be later`)
	}
	return nil
}
