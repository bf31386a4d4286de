package native

import (
	"errors"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

var errLastKey = &problem.Problem{
	Status:  fasthttp.StatusConflict,
	Message: "this is the account's last unrestricted key",
	Detail: "the other keys have a smaller scope, no payload access or an expiry, so none of them can replace it; " +
		"create another key without restrictions first, or add ?force=true",
}

// ListKeys handles GET /v1/keys. The engine limits the keys per account, so there is no paging.
func (h *Handlers) ListKeys(c *web.Call) error {
	keys := h.Engine.Accounts().Keys(c.Account)
	return writeList(c, jsonenc.Each(keys, showKey))
}

type newKeyJSON struct {
	keyJSON
	APIKey string `json:"api_key" schema:"pattern: '^hp_live_[0-9A-Za-z]{32}$'"` // The API key, which is shown only once
}

// CreateKey handles POST /v1/keys. Its response is the only one that shows the key.
func (h *Handlers) CreateKey(c *web.Call) error {
	k, err := parseKeyRequest(c, keyScopes)
	if err != nil {
		return err
	}
	if c.Caller.Kind == web.APIKey {
		maker, err := h.Engine.Accounts().ValidKey(c.Account, c.Caller.Key)
		if err == nil {
			err = k.limitTo(&maker)
		}
		if err != nil {
			return err
		}
	}
	key, secret, err := h.Engine.Accounts().CreateKey(c.Context, c.Account, k.KeyOptions)
	if err == nil {
		err = h.confirmOperatorKey(c, &key)
	}
	if err != nil {
		return explainField(err)
	}
	return writeSecret(c, fasthttp.StatusCreated, newKeyJSON{showKey(&key), secret}, k.warnings)
}

// explainField converts the engine's refusal of a field to a 400.
func explainField(err error) error {
	if field, ok := errors.AsType[*fanout.FieldError](err); ok {
		return problem.Refused(field.Field, field.Reason)
	}
	return err
}

// confirmOperatorKey withdraws a new key or token of the operator's account if the admin token
// changed during the request. It would have escaped the revocation.
func (h *Handlers) confirmOperatorKey(c *web.Call, k *engine.Key) error {
	if k.Account != engine.OperatorAccount {
		return nil
	}
	err := h.checkKey(c)
	// A failure to revoke is harmless: the key is never shown.
	if err != nil && k.Operator {
		_ = h.Engine.Accounts().RevokeOperatorToken(c.Context, k.ID)
	} else if err != nil {
		_ = h.Engine.Accounts().RevokeKey(c.Context, k.Account, k.ID)
	}
	return err
}

// DeleteKey handles DELETE /v1/keys/{id} and returns 204.
func (h *Handlers) DeleteKey(c *web.Call) error {
	id, err := engine.ParseKeyID(c.PathValue("id"))
	if err != nil {
		return problem.ErrNotFound
	}
	force := c.HTTP.QueryArgs().Peek("force")
	if s := string(force); s != "" && s != "true" && s != "false" {
		return problem.Invalid("force", problem.Quote(force), "true or false")
	}
	revoke := h.Engine.Accounts().RevokeSpareKey
	// The admin token can create another key, and is itself a key of the operator's account.
	if string(force) == "true" || c.Caller.IsOperator() || c.Account == engine.OperatorAccount {
		revoke = h.Engine.Accounts().RevokeKey
	}
	if err = revoke(c.Context, c.Account, id); errors.Is(err, engine.ErrLastKey) {
		err = errLastKey
	}
	return c.NoContent(err)
}

// ListOperatorTokens handles GET /v1/operator-tokens. Their number is limited like an account's keys.
func (h *Handlers) ListOperatorTokens(c *web.Call) error {
	return writeList(c, jsonenc.Each(h.Engine.Accounts().OperatorTokens(), showKey))
}

type newTokenJSON struct {
	keyJSON
	Token string `json:"token" schema:"pattern: '^hp_oper_[0-9A-Za-z]{32}$'"` // The token, which is shown only once
}

// CreateOperatorToken handles POST /v1/operator-tokens. Its response is the only one that shows the
// token.
func (h *Handlers) CreateOperatorToken(c *web.Call) error {
	k, err := parseKeyRequest(c, tokenScopes)
	if err != nil {
		return err
	}
	if !slices.Contains(tokenScopes, k.Scope) {
		return problem.Invalid("scope", "missing", "one of read, backup")
	}
	token, secret, err := h.Engine.Accounts().CreateOperatorToken(c.Context, k.KeyOptions)
	if err == nil {
		err = h.confirmOperatorKey(c, &token)
	}
	if err != nil {
		return explainField(err)
	}
	return writeSecret(c, fasthttp.StatusCreated, newTokenJSON{showKey(&token), secret}, k.warnings)
}

// DeleteOperatorToken handles DELETE /v1/operator-tokens/{id} and returns 204.
func (h *Handlers) DeleteOperatorToken(c *web.Call) error {
	id, err := engine.ParseKeyID(c.PathValue("id"))
	if err != nil {
		return problem.ErrNotFound
	}
	return c.NoContent(h.Engine.Accounts().RevokeOperatorToken(c.Context, id))
}

// keyJSON is an API key or an operator token.
type keyJSON struct {
	// Id of the key
	ID string `json:"id" schema:"pattern: $KeyID"`
	// The first characters of the key, to identify it
	Prefix string `json:"prefix" schema:"pattern: '^hp_(live|oper)_[0-9A-Za-z]{4}$'"`
	// The key's name
	Name *string `json:"name" schema:"minLength: 1, maxLength: 128"`
	// What the key may do
	Scope string `json:"scope" schema:"enum: [full, send, read, support, backup]"`
	// false if the key may not read payloads and receivers' responses
	Payloads bool `json:"payloads"`
	// When the key stops working; null if never
	ExpiresAt *time.Time `json:"expires_at"`
	// Whether that time has passed. The key is listed until it is revoked.
	Expired bool `json:"expired"`
	// Time of creation
	CreatedAt time.Time `json:"created_at"`
	// When the key last authenticated a request; null if never. A crash may lose the last hour of use.
	LastUsedAt *time.Time `json:"last_used_at"`
}

func showKey(k *engine.Key) keyJSON {
	return keyJSON{
		ID: k.ID.String(), Prefix: k.Prefix, Name: jsonenc.OrNull(k.Name), Scope: k.Scope.String(), Payloads: !k.NoPayloads,
		ExpiresAt: jsonenc.TimeOrNull(k.ExpiresAt), Expired: k.Expired, CreatedAt: k.CreatedAt, LastUsedAt: jsonenc.TimeOrNull(k.LastUsed),
	}
}
