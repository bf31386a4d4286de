package native

import (
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/view"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// deliveryHead has the fields that both forms of a delivery start with.
type deliveryHead struct {
	// Id of the delivery
	ID string `json:"queue_id" schema:"pattern: $DeliveryID"`
	// The target URL, as it was sent. Below the scope full, its secrets are masked.
	Target string `json:"target" schema:"pattern: $URL"`
	// HTTP method of the request to the target
	Method string `json:"method" schema:"enum: $Methods"`
	Status string `json:"status" schema:"$ref: Status"`
	// HTTP status of the last attempt; null before the first attempt or if there was no response.
	LastStatus *int `json:"last_status" schema:"minimum: 1, maximum: 999"`
	// Error code of the last attempt; null if it succeeded, and before the first attempt.
	Cause *string `json:"cause" schema:"pattern: '^[a-z_]{1,64}$'"`
	// scheme://host:port, or flow: followed by the flow key
	Destination string `json:"destination" schema:"pattern: $Destination"`
	// The send's idempotency key, or null.
	IdempotencyKey *string `json:"idempotency_key" schema:"maxLength: 255"`
	// When the send was accepted
	CreatedAt time.Time `json:"created_at"`
	// When the delivery last changed
	UpdatedAt time.Time `json:"updated_at"`
	// The API key that made it, its message, its schedule or the delivery whose callback it is; absent if no key is recorded
	KeyID string `json:"key_id,omitzero" schema:"pattern: $MakerID"`
	ownerJSON
	// The message that it carries; absent for a send
	Message string `json:"message_id,omitzero" schema:"pattern: $MessageID"`
	// That message's event type
	EventType string        `json:"event_type,omitzero" schema:"maxLength: 256"`
	Customer  *customerJSON `json:"customer,omitzero"`
}

func showHead(c *web.Call, d *engine.Delivery) deliveryHead {
	v := deliveryHead{
		ID: d.ID.String(), Target: c.Caller.ShowURL(d.Target), Method: d.Method, Status: d.Status.String(),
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
	// The number of attempts so far.
	Attempts int `json:"attempts" schema:"minimum: 0, maximum: 65536"`
	// When the next attempt is due; null if the delivery has finished.
	NextAttemptAt *time.Time `json:"next_attempt_at"`
	// Only for a callback: the delivery that it reports
	CallbackOf string `json:"callback_of,omitzero" schema:"pattern: $DeliveryID, examples: [hr_06k3v9d0g1h2j3k4m5n6p7q8r8]"`
}

func showListedDelivery(c *web.Call, d *engine.Delivery) listedDeliveryJSON {
	return listedDeliveryJSON{showHead(c, d), len(d.Attempts), jsonenc.TimeOrNull(d.NextAttemptAt), d.CallbackOf}
}

// deliveryJSON is a delivery with all its attempts. orderingJSON and payloadJSON may follow it.
type deliveryJSON struct {
	deliveryHead
	// The finished attempts, oldest first
	Attempts []view.Attempt `json:"attempts" schema:"maxItems: 65536"`
	// The send's metadata, or null.
	Metadata jsonenc.Raw `json:"metadata" schema:"type: [object, 'null'], additionalProperties: true"`
	// The send's labels
	Labels []string `json:"labels" schema:"items: {minLength: 1, maxLength: 64}, maxItems: 8"`
	// Maximum number of attempts. A replay allows this many again.
	MaxAttempts int `json:"max_attempts" schema:"minimum: 1, maximum: 25"`
	// Only if neither the send nor its account has named max_attempts. The number of attempts then depends on how they fail.
	AttemptsSource string `json:"attempts_source,omitzero" schema:"const: server, examples: [server]"`
	// Only for a pending send: how many attempts it still makes if each fails and is retried, including one that is running.
	// expires_at and next_run_at can end it sooner.
	AttemptsLeft attemptsLeftJSON `json:"attempts_left,omitzero" schema:"examples: [{min: 4, max: 20}]"`
	// When the next attempt is due; null if there will be none.
	NextAttemptAt *time.Time `json:"next_attempt_at"`
	// No attempt starts after this time; null if the delivery does not expire.
	ExpiresAt *time.Time `json:"expires_at"`
	// Why the next attempt has not started. due: it is not due yet; concurrency: the destination is at its concurrency limit;
	// rate: the destination is at its rate limit, quota or pace; retry_after: the destination sent Retry-After; breaker: the
	// destination's circuit breaker has tripped; order: an earlier delivery with the same ordering key blocks it; queue: its
	// turn in its named queue has not come; paused: the destination or the queue is paused; suspended: the account is
	// suspended; proxy, resolver, sockets: the server has an outage with that cause; copy: the server is a copy, which sends
	// nothing; turn: other deliveries are ahead of it. Absent while an attempt is in flight, and when the delivery is final.
	WaitingFor string `json:"waiting_for,omitzero" schema:"enum: [due, turn, concurrency, rate, retry_after, breaker, order, queue, paused, suspended, proxy, resolver, sockets, copy]"`
	// Whether the reason in waiting_for applies to this URL, the whole host, the flow, or the named queue. Absent for other reasons.
	HeldBy string `json:"held_by,omitzero" schema:"enum: [url, host, flow, queue]"`
	// The send's flow key; null if the target determines the destination.
	FlowKey *string `json:"flow_key" schema:"maxLength: 255"`
	// Length of the body that is sent
	BodyBytes int `json:"body_bytes" schema:"minimum: 0"`
	// Only for a slow job: the time limit of each attempt, if it is above 30 s
	LongTimeout int64 `json:"timeout_ms,omitzero" schema:"minimum: 30001, maximum: 7200000, examples: [900000]"`

	Callback        *callbackJSON `json:"callback,omitzero"`
	FailureCallback *callbackJSON `json:"failure_callback,omitzero"`

	engine.Params // the json tag of a new parameter is all that it needs here
}

type attemptsLeftJSON struct {
	Min int `json:"min" schema:"minimum: 1, maximum: 25"` // If each may have done the work, as after a timeout
	Max int `json:"max" schema:"minimum: 1, maximum: 25"` // If each finds the receiver unavailable
}

// longTimeout returns a timeout in milliseconds if only a slow job can have it, and otherwise 0.
func longTimeout(timeout time.Duration) int64 {
	if timeout <= sendreq.DefaultTimeoutLimit {
		return 0
	}
	return timeout.Milliseconds()
}

func showDelivery(c *web.Call, d *engine.Delivery) deliveryJSON {
	callback, failureCallback := showCallbacks(&c.Caller, d)
	return deliveryJSON{
		deliveryHead: showHead(c, d),
		Attempts: jsonenc.Each(d.Attempts, func(a *engine.Attempt) view.Attempt {
			return view.ShowAttempt(&c.Caller, c.Caller.Scope == web.Full, a, d.Target)
		}),
		Metadata: d.Metadata, Labels: d.Labels, MaxAttempts: d.MaxAttempts, LongTimeout: longTimeout(d.Timeout),
		AttemptsSource: showSource(d.NamesAttempts), AttemptsLeft: attemptsLeftJSON(d.AttemptsLeft),
		NextAttemptAt: jsonenc.TimeOrNull(d.NextAttemptAt), ExpiresAt: jsonenc.TimeOrNull(d.ExpiresAt),
		WaitingFor: d.WaitingFor, HeldBy: d.HeldBy, FlowKey: jsonenc.OrNull(d.FlowKey), BodyBytes: d.BodyBytes,
		Callback: callback, FailureCallback: failureCallback, Params: d.Params,
	}
}

type orderingJSON struct {
	// The send's ordering key, if it had one.
	Key string `json:"ordering_key" schema:"minLength: 1, maxLength: 255"`
	// Only with ordering_key: whether this delivery blocks the key if it becomes a dead letter.
	OnFailure  string `json:"on_failure" schema:"enum: [block, skip]"`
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
	// Only with include=payload: the send's headers, plus Content-Type if its body was JSON.
	Headers jsonenc.Pairs `json:"headers" schema:"type: object, additionalProperties: {type: string}"`
	// Only with include=payload. It is base64 if body_encoding is present, and null if body_dropped is present.
	Body *string `json:"body"`
	// Only with include=payload. Absent if body is text.
	Encoding string `json:"body_encoding,omitzero" schema:"const: base64"`
	// Retention has dropped the body (--retention-payload); the delivery cannot be replayed.
	Dropped bool `json:"body_dropped,omitzero" schema:"const: true"`

	// Only with include=payload: the headers of callback
	CallbackHeaders jsonenc.Pairs `json:"callback_headers,omitzero" schema:"type: object, additionalProperties: {type: string}, examples: [{X-Job: '7'}]"`
	// Only with include=payload: the headers of failure_callback
	FailureCallbackHeaders jsonenc.Pairs `json:"failure_callback_headers,omitzero" schema:"type: object, additionalProperties: {type: string}, examples: [{X-Job: '7'}]"`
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
		p.Body, p.Encoding = jsonenc.Bytes(view.Body(to, d.Body, &d.Params))
	}
	return p
}

// showHeaders returns the headers of a send or of its callback, as a caller may see them.
func showHeaders(to *web.Caller, headers []engine.Header, p *engine.Params) jsonenc.Pairs {
	return func(yield func(name, value string) bool) {
		for _, h := range view.Headers(to, headers, p.QStash.Redact) {
			if !yield(h.Name, h.Value) {
				return
			}
		}
	}
}
