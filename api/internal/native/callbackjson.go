package native

import (
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/delivery"
)

// callbackJSON is a callback of a delivery, with the deliveries that it has caused. Its headers are
// a part of the payload.
type callbackJSON struct {
	// URL of the callback
	Target string `json:"target" schema:"pattern: $URL"`
	// HTTP method of the callback
	Method string `json:"method" schema:"enum: $Methods"`
	// Maximum number of attempts of each report
	MaxAttempts int `json:"max_attempts" schema:"minimum: 1, maximum: 25"`
	// Only if neither the callback nor its account has named max_attempts
	AttemptsSource string `json:"attempts_source,omitzero" schema:"const: server, examples: [server]"`
	// Expression for the delay before a retry of the callback, in milliseconds
	RetryDelay string `json:"retry_delay,omitzero" schema:"maxLength: 256"`
	// Delay from the end of the reported attempt
	Delay int64 `json:"delay_ms" schema:"minimum: 0, maximum: 31536000000"`
	// Whether the attempts that are retried are reported too
	EachAttempt bool `json:"each_attempt"`
	// The reports so far, oldest first
	Deliveries []reportedJSON `json:"deliveries" schema:"maxItems: 65536"`
}

type reportedJSON struct {
	Attempt int    `json:"attempt" schema:"minimum: 1, maximum: 65536"` // Number of the reported attempt, from 1
	ID      string `json:"queue_id" schema:"pattern: $DeliveryID"`      // Id of the callback's delivery
}

// showCallbacks returns nil for a callback that the delivery lacks.
func showCallbacks(to *web.Caller, d *engine.Delivery) (callback, failureCallback *callbackJSON) {
	return showCallback(to, d.Callback, d.Attempts, func(a *engine.Attempt) engine.DeliveryID { return a.CallbackID }),
		showCallback(to, d.FailureCallback, d.Attempts, func(a *engine.Attempt) engine.DeliveryID { return a.FailureCallbackID })
}

func showCallback(to *web.Caller, c *engine.Callback, attempts []engine.Attempt, idOf func(*engine.Attempt) engine.DeliveryID) *callbackJSON {
	if c == nil {
		return nil
	}
	v := &callbackJSON{
		Target: to.ShowURL(c.Target.URL), Method: c.Method, MaxAttempts: c.Policy.MaxAttempts, RetryDelay: c.RetryDelay,
		Delay: c.Delay.Milliseconds(), EachAttempt: c.EachAttempt, AttemptsSource: showSource(c.Policy.Names(delivery.FieldAttempts)),
	}
	for i := range attempts {
		if id := idOf(&attempts[i]); !id.IsZero() {
			v.Deliveries = append(v.Deliveries, reportedJSON{attempts[i].Number, id.String()})
		}
	}
	return v
}

// scheduledCallbackJSON is a callback of a schedule's send, in the form of the request.
type scheduledCallbackJSON struct {
	Target      string        `json:"target"`
	Method      string        `json:"method"`
	Policy      policyJSON    `json:"delivery"`
	RetryDelay  string        `json:"retry_delay,omitzero"`
	Delay       int64         `json:"delay_ms,omitzero"`
	EachAttempt bool          `json:"each_attempt,omitzero"`
	Headers     jsonenc.Pairs `json:"headers,omitzero"` // only with include=payload
}

func showScheduledCallback(to *web.Caller, c *engine.Callback) *scheduledCallbackJSON {
	if c == nil {
		return nil
	}
	return &scheduledCallbackJSON{
		Target: to.ShowURL(c.Target.URL), Method: c.Method, Policy: showPolicy(&c.Policy), RetryDelay: c.RetryDelay,
		Delay: c.Delay.Milliseconds(), EachAttempt: c.EachAttempt,
	}
}
