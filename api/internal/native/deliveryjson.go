package native

import (
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/attemptview"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/payloadview"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// deliveryHead has the fields that both forms of a delivery start with.
type deliveryHead struct {
	ID             string    `json:"queue_id"`
	Target         string    `json:"target"`
	Method         string    `json:"method"`
	Status         string    `json:"status"`
	LastStatus     *int      `json:"last_status"`
	Cause          *string   `json:"cause"`
	Destination    string    `json:"destination"`
	IdempotencyKey *string   `json:"idempotency_key"`
	CreatedAt      time.Time `json:"created_at"`
	UpdatedAt      time.Time `json:"updated_at"`
	KeyID          string    `json:"key_id,omitzero"`
	ownerJSON
	Message   string        `json:"message_id,omitzero"`
	EventType string        `json:"event_type,omitzero"`
	Customer  *customerJSON `json:"customer,omitzero"`
}

func showHead(c *web.Call, d *engine.Delivery) deliveryHead {
	v := deliveryHead{
		ID: d.ID.String(), Target: d.Target, Method: d.Method, Status: d.Status.String(),
		LastStatus: jsonenc.OrNull(d.LastStatus), Cause: jsonenc.OrNull(d.Cause()), Destination: d.Destination(),
		IdempotencyKey: jsonenc.OrNull(d.IdempotencyKey), CreatedAt: d.CreatedAt, UpdatedAt: d.UpdatedAt,
		ownerJSON: showOwner(c, engine.AccountID(d.Account)), EventType: d.Message.EventType, KeyID: showMaker(d.KeyID),
		Customer: customerOf(c, d.Account, d.Message.App, d.Message.Endpoint),
	}
	if !d.Message.ID.IsZero() {
		v.Message = fanout.MessagePrefix.Format(fanout.IDOf(d.Message.ID))
	}
	return v
}

// listedDeliveryJSON is the short form of a delivery, in which attempts is a count.
type listedDeliveryJSON struct {
	deliveryHead
	Attempts      int        `json:"attempts"`
	NextAttemptAt *time.Time `json:"next_attempt_at"`
	CallbackOf    string     `json:"callback_of,omitzero"`
}

func showListedDelivery(c *web.Call, d *engine.Delivery) listedDeliveryJSON {
	return listedDeliveryJSON{showHead(c, d), len(d.Attempts), jsonenc.TimeOrNull(d.NextAttemptAt), d.CallbackOf}
}

// deliveryJSON is a delivery with all its attempts. orderingJSON and payloadJSON may follow it.
type deliveryJSON struct {
	deliveryHead
	Attempts      []attemptview.Attempt `json:"attempts"`
	Metadata      jsonenc.Raw           `json:"metadata"`
	Labels        []string              `json:"labels"`
	MaxAttempts   int                   `json:"max_attempts"`
	NextAttemptAt *time.Time            `json:"next_attempt_at"`
	ExpiresAt     *time.Time            `json:"expires_at"`
	WaitingFor    string                `json:"waiting_for,omitzero"`
	HeldBy        string                `json:"held_by,omitzero"`
	FlowKey       *string               `json:"flow_key"`
	BodyBytes     int                   `json:"body_bytes"`
	LongTimeout   int64                 `json:"timeout_ms,omitzero"`

	Callback        *callbackJSON `json:"callback,omitzero"`
	FailureCallback *callbackJSON `json:"failure_callback,omitzero"`

	engine.Params // the json tag of a new parameter is all that it needs here
}

// longTimeout returns a timeout in milliseconds if only a slow job can have it, and otherwise 0.
func longTimeout(timeout time.Duration) int64 {
	if timeout <= sendreq.DefaultTimeoutLimit {
		return 0
	}
	return timeout.Milliseconds()
}

func showDelivery(c *web.Call, d *engine.Delivery) deliveryJSON {
	callback, failureCallback := showCallbacks(d)
	return deliveryJSON{
		deliveryHead: showHead(c, d),
		Attempts: jsonenc.Each(d.Attempts, func(a *engine.Attempt) attemptview.Attempt {
			return attemptview.Show(&c.Caller, c.Caller.Scope == web.Full, a, d.Target)
		}),
		Metadata: d.Metadata, Labels: d.Labels, MaxAttempts: d.MaxAttempts, LongTimeout: longTimeout(d.Timeout),
		NextAttemptAt: jsonenc.TimeOrNull(d.NextAttemptAt), ExpiresAt: jsonenc.TimeOrNull(d.ExpiresAt),
		WaitingFor: d.WaitingFor, HeldBy: d.HeldBy, FlowKey: jsonenc.OrNull(d.FlowKey), BodyBytes: d.BodyBytes,
		Callback: callback, FailureCallback: failureCallback, Params: d.Params,
	}
}

type orderingJSON struct {
	Key        string `json:"ordering_key"`
	OnFailure  string `json:"on_failure"`
	WaitingFor string `json:"waiting_for,omitzero"` // deliveryJSON then has none
}

// showOrdering returns nil for a delivery without an ordering key.
func showOrdering(d *engine.Delivery) *orderingJSON {
	o := orderingJSON{Key: strings.TrimSpace(d.OrderingKey), OnFailure: "block"}
	if d.SkipFailed {
		o.OnFailure = "skip"
	}
	if d.WaitsForOrder {
		o.WaitingFor = "order"
	}
	return jsonenc.If(d.OrderingKey != "", o)
}

// payloadJSON has headers and body as they are sent.
type payloadJSON struct {
	Headers  jsonenc.Pairs `json:"headers"`
	Body     *string       `json:"body"`
	Encoding string        `json:"body_encoding,omitzero"`
	Dropped  bool          `json:"body_dropped,omitzero"`

	CallbackHeaders        jsonenc.Pairs `json:"callback_headers,omitzero"`
	FailureCallbackHeaders jsonenc.Pairs `json:"failure_callback_headers,omitzero"`
}

func showPayload(to *web.Caller, d *engine.Delivery) *payloadJSON {
	p := &payloadJSON{Dropped: d.BodyDropped, Headers: showHeaders(to, d.Headers, &d.Params)}
	if d.Callback != nil {
		p.CallbackHeaders = showHeaders(to, d.Callback.Headers, &d.Params)
	}
	if d.FailureCallback != nil {
		p.FailureCallbackHeaders = showHeaders(to, d.FailureCallback.Headers, &d.Params)
	}
	if !d.BodyDropped {
		p.Body, p.Encoding = jsonenc.Bytes(payloadview.Body(d.Body, &d.Params))
	}
	return p
}

// showHeaders returns the headers of a send or of its callback, as a caller may see them.
func showHeaders(to *web.Caller, headers []engine.Header, p *engine.Params) jsonenc.Pairs {
	return func(yield func(name, value string) bool) {
		for _, h := range payloadview.Headers(to, headers, p.QStash.Redact) {
			if !yield(h.Name, h.Value) {
				return
			}
		}
	}
}
