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
	scopes        []account.Scope
	wantsPayloads bool // "payloads" is true, not just omitted
	warnings      *jsondec.Warnings
}

// parseKeyRequest reads a body, which may be absent. A typo must not make a key stronger, so a
// request that tries to restrict its key gets a 400 for an unknown field instead of a warning. So does
// a restriction in the query.
func (h *Handlers) parseKeyRequest(c *web.Call, scopes []account.Scope) (k keyRequest, err error) {
	for name := range c.HTTP.QueryArgs().All() {
		if restrictionField.Match(name) {
			return k, problem.Refused("parameter "+problem.Quote(name), `put restrictions into the JSON body, such as {"scope":"read"}`)
		}
	}
	k.scopes = scopes
	restricts, unknown := false, ""
	k.warnings, err = jsondec.ParseOptionalObject(c.HTTP.PostBody(), h.MaxWarnings, func(d *jsondec.Decoder, name []byte) error {
		restricts = restricts || restrictionField.Match(name)
		switch string(name) {
		case "name":
			return k.readName(d)
		case "scope":
			return k.readScope(d)
		case "payloads":
			allowed, given, err := d.ReadBool("payloads")
			k.wantsPayloads, k.NoPayloads = given && allowed, given && !allowed
			return err
		case "expires_at":
			return k.readExpiry(d)
		}
		unknown = problem.Quote(name)
		return d.SkipUnknown(name)
	})
	if err == nil && restricts && unknown != "" {
		err = &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "unknown field " + unknown,
			Detail:  "the allowed fields are name, scope, payloads and expires_at",
		}
	}
	return k, err
}

func (k *keyRequest) readName(d *jsondec.Decoder) error {
	name, given, err := d.ReadString("name")
	if err != nil || !given {
		return err
	}
	k.Name = string(name)
	return checkName(k.Name)
}

func (k *keyRequest) readScope(d *jsondec.Decoder) error {
	name, given, err := d.ReadString("scope")
	if err != nil || !given {
		return err
	}
	var names []string
	for _, scope := range k.scopes {
		if scope.String() == string(name) {
			k.Scope = scope
			return nil
		}
		names = append(names, scope.String())
	}
	return problem.Invalid("scope", problem.Quote(name), "one of "+strings.Join(names, ", "))
}

func (k *keyRequest) readExpiry(d *jsondec.Decoder) error {
	text, given, err := d.ReadString("expires_at")
	if err != nil || !given {
		return err
	}
	at, err := jsondec.ParseTime("expires_at", string(text))
	if err != nil {
		return err
	}
	if at.Unix() <= 0 { // the zero time would mean never
		return problem.Invalid("expires_at", problem.Quote(text), "a future RFC 3339 date such as 2031-06-10T14:22:10Z")
	}
	k.ExpiresAt = at
	return nil
}

// limitTo keeps the new key from exceeding its maker, whose scope is full. Omitted fields get the
// maker's values.
func (k *keyRequest) limitTo(maker *engine.Key) error {
	refuse := func(detail string) error {
		return &problem.Problem{Status: fasthttp.StatusForbidden, Message: "a key cannot create a stronger key", Detail: detail}
	}
	if maker.NoPayloads && k.wantsPayloads {
		return refuse(`this key is barred from payloads, so "payloads" must be false or omitted`)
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
