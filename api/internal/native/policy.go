package native

import (
	"cmp"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/delivery"
)

// getDefaultPolicy handles GET /v1/default-policy.
func (h *Handlers) getDefaultPolicy(c *web.Call) error {
	a, err := h.Engine.Accounts().Get(c.Account)
	if err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, showDefaultPolicy(a.DefaultPolicy))
}

// changeDefaultPolicy handles PATCH /v1/default-policy. Its body is like a send's delivery object,
// and omitted fields keep their values.
func (h *Handlers) changeDefaultPolicy(c *web.Call) error {
	var (
		changed  engine.Policy
		warnings jsondec.Warnings
	)
	err := h.Engine.Accounts().ChangeDefaultPolicy(c.Context, c.Account, func(current *engine.Policy) (_ *engine.Policy, err error) {
		changed, warnings, err = h.Sends.ReadPolicy(c.HTTP.PostBody(), current)
		return &changed, err
	})
	if err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, showDefaultPolicy(&changed), &warnings)
}

// deleteDefaultPolicy handles DELETE /v1/default-policy, and returns 204 even if there is none.
func (h *Handlers) deleteDefaultPolicy(c *web.Call) error {
	return c.NoContent(h.Engine.Accounts().ChangeDefaultPolicy(c.Context, c.Account, func(*engine.Policy) (*engine.Policy, error) { return nil, nil }))
}

// policyJSON is a policy. In a schedule it has only the sources that are the server's.
type policyJSON struct {
	// server, unless the account has its own
	Source string `json:"source,omitzero" schema:"enum: [account, server], optional: false"`
	// server, unless the account's policy names max_attempts. The number of attempts then depends on how they fail.
	AttemptsSource string `json:"attempts_source,omitzero" schema:"enum: [account, server], optional: false"`
	// server, unless the account's policy names timeout_ms. A stream then has 15 minutes, and a schedule has its own timeout.
	TimeoutSource string `json:"timeout_source,omitzero" schema:"enum: [account, server]"`
	// Maximum number of attempts
	MaxAttempts int `json:"max_attempts" schema:"minimum: 1, maximum: 25"`
	// How the delay grows
	Backoff string `json:"backoff" schema:"enum: [exponential, fixed]"`
	// The first retry delay
	BaseDelay int64 `json:"base_delay_ms" schema:"minimum: 100, maximum: 60000"`
	// The longest retry delay
	MaxDelay int64 `json:"max_delay_ms" schema:"minimum: 1000, maximum: 43200000"`
	// How the delay is randomized
	Jitter string `json:"jitter" schema:"enum: [full, none]"`
	// Time limit of each attempt
	Timeout int64 `json:"timeout_ms" schema:"minimum: 1000, maximum: 7200000"`
	// Whether Retry-After replaces the delay
	RespectRetryAfter bool `json:"respect_retry_after"`
	// 4xx statuses that are retried besides 408 and 429
	RetryOn []int `json:"retry_on" schema:"items: {minimum: 400, maximum: 499}, maxItems: 98"`
}

// showDefaultPolicy returns the policy that an account's sends start from. own may be nil.
func showDefaultPolicy(own *engine.Policy) policyJSON {
	v := showPolicy(new(sendreq.PolicyOrDefault(own)))
	v.Source, v.AttemptsSource, v.TimeoutSource = "account", cmp.Or(v.AttemptsSource, "account"), cmp.Or(v.TimeoutSource, "account")
	if own == nil {
		v.Source = "server"
	}
	return v
}

// showSource returns the source of a field of a policy, or "" if the field is named.
func showSource(isNamed bool) string {
	if isNamed {
		return ""
	}
	return "server"
}

func showPolicy(p *engine.Policy) policyJSON {
	v := policyJSON{
		MaxAttempts: p.MaxAttempts, Backoff: "exponential", Jitter: "full",
		BaseDelay: p.BaseDelay.Milliseconds(), MaxDelay: p.MaxDelay.Milliseconds(), Timeout: p.Timeout.Milliseconds(),
		RespectRetryAfter: p.RespectRetryAfter, RetryOn: p.RetryOn.Append(nil),
		AttemptsSource: showSource(p.Names(delivery.FieldAttempts)), TimeoutSource: showSource(p.Names(delivery.FieldTimeout)),
	}
	if p.Backoff == engine.BackoffFixed {
		v.Backoff = "fixed"
	}
	if p.Jitter != engine.JitterFull {
		v.Jitter = "none"
	}
	return v
}
