package native

import (
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/engine"
)

// callbackJSON is a callback of a delivery, with the deliveries that it has caused. Its headers are
// a part of the payload.
type callbackJSON struct {
	Target      string         `json:"target"`
	Method      string         `json:"method"`
	MaxAttempts int            `json:"max_attempts"`
	RetryDelay  string         `json:"retry_delay,omitzero"`
	Delay       int64          `json:"delay_ms"`
	EachAttempt bool           `json:"each_attempt"`
	Deliveries  []reportedJSON `json:"deliveries"`
}

type reportedJSON struct {
	Attempt int    `json:"attempt"`
	ID      string `json:"queue_id"`
}

// showCallbacks returns nil for a callback that the delivery lacks.
func showCallbacks(d *engine.Delivery) (callback, failureCallback *callbackJSON) {
	return showCallback(d.Callback, d.Attempts, func(a *engine.Attempt) engine.DeliveryID { return a.CallbackID }),
		showCallback(d.FailureCallback, d.Attempts, func(a *engine.Attempt) engine.DeliveryID { return a.FailureCallbackID })
}

func showCallback(c *engine.Callback, attempts []engine.Attempt, idOf func(*engine.Attempt) engine.DeliveryID) *callbackJSON {
	if c == nil {
		return nil
	}
	v := &callbackJSON{
		Target: c.Target.URL, Method: c.Method, MaxAttempts: c.Policy.MaxAttempts, RetryDelay: c.RetryDelay,
		Delay: c.Delay.Milliseconds(), EachAttempt: c.EachAttempt,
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

func showScheduledCallback(c *engine.Callback) *scheduledCallbackJSON {
	if c == nil {
		return nil
	}
	v := &scheduledCallbackJSON{
		Target: c.Target.URL, Method: c.Method, Policy: showPolicy(&c.Policy), RetryDelay: c.RetryDelay,
		Delay: c.Delay.Milliseconds(), EachAttempt: c.EachAttempt,
	}
	v.Policy.Source = ""
	return v
}
