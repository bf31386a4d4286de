package resource

import (
	"net/url"
	"strconv"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/engine"
)

// appendDelivery appends a delivery with all its attempts.
func appendDelivery(b []byte, d *engine.Delivery, payload bool) []byte {
	b = appendDeliveryHead(b, d)
	b = append(b, `,"attempts":[`...)
	for i := range d.Attempts {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendAttempt(b, &d.Attempts[i], d.Target)
	}
	b = append(b, `],"metadata":`...)
	if d.Metadata == nil {
		b = append(b, "null"...)
	} else {
		b = append(b, d.Metadata...)
	}
	b = append(b, `,"labels":[`...)
	for i, label := range d.Labels {
		if i > 0 {
			b = append(b, ',')
		}
		b = jsonenc.AppendString(b, label)
	}
	b = append(b, `],"max_attempts":`...)
	b = strconv.AppendInt(b, int64(d.MaxAttempts), 10)
	b = append(b, `,"next_attempt_at":`...)
	b = jsonenc.AppendTimeOrNull(b, d.NextAttemptAt)
	b = append(b, `,"expires_at":`...)
	b = jsonenc.AppendTimeOrNull(b, d.ExpiresAt)
	if d.WaitingFor != "" {
		b = append(b, `,"waiting_for":`...)
		b = jsonenc.AppendString(b, d.WaitingFor)
	}
	if d.HeldBy != "" {
		b = append(b, `,"held_by":`...)
		b = jsonenc.AppendString(b, d.HeldBy)
	}
	b = append(b, `,"flow_key":`...)
	b = jsonenc.AppendStringOrNull(b, d.FlowKey)
	b = append(b, `,"body_bytes":`...)
	b = strconv.AppendInt(b, int64(d.BodyBytes), 10)
	if d.OrderingKey != "" {
		b = appendOrdering(b, d)
	}
	if payload {
		b = appendPayload(b, d)
	}
	return append(b, '}')
}

// appendListItem appends the short form of a delivery, in which attempts is a count.
func appendListItem(b []byte, d *engine.Delivery) []byte {
	b = appendDeliveryHead(b, d)
	b = append(b, `,"attempts":`...)
	b = strconv.AppendInt(b, int64(len(d.Attempts)), 10)
	b = append(b, `,"next_attempt_at":`...)
	b = jsonenc.AppendTimeOrNull(b, d.NextAttemptAt)
	return append(b, '}')
}

// appendDeliveryHead opens the object with the fields that both shapes have.
func appendDeliveryHead(b []byte, d *engine.Delivery) []byte {
	b = append(b, `{"queue_id":`...)
	b = jsonenc.AppendString(b, d.ID.String())
	b = append(b, `,"target":`...)
	b = jsonenc.AppendString(b, d.Target)
	b = append(b, `,"method":`...)
	b = jsonenc.AppendString(b, d.Method)
	b = append(b, `,"status":`...)
	b = jsonenc.AppendString(b, d.Status.String())
	b = append(b, `,"last_status":`...)
	b = jsonenc.AppendIntOrNull(b, d.LastStatus)
	b = append(b, `,"cause":`...)
	b = jsonenc.AppendStringOrNull(b, d.Cause())
	b = append(b, `,"destination":`...)
	b = jsonenc.AppendString(b, d.Destination())
	b = append(b, `,"idempotency_key":`...)
	b = jsonenc.AppendStringOrNull(b, d.IdempotencyKey)
	b = append(b, `,"created_at":`...)
	b = jsonenc.AppendTime(b, d.CreatedAt)
	b = append(b, `,"updated_at":`...)
	return jsonenc.AppendTime(b, d.UpdatedAt)
}

// appendAttempt appends an attempt to deliver to target.
func appendAttempt(b []byte, a *engine.Attempt, target string) []byte {
	b = append(b, `{"attempt":`...)
	b = strconv.AppendInt(b, int64(a.Number), 10)
	b = append(b, `,"outcome":`...)
	b = jsonenc.AppendString(b, a.Outcome.String())
	b = append(b, `,"http_status":`...)
	b = jsonenc.AppendIntOrNull(b, a.HTTPStatus)
	b = append(b, `,"latency_ms":`...)
	b = strconv.AppendInt(b, a.Latency.Milliseconds(), 10)
	b = append(b, `,"error":`...)
	b = jsonenc.AppendStringOrNull(b, a.Error)
	b = append(b, `,"created_at":`...)
	b = jsonenc.AppendTime(b, a.CreatedAt)
	b = append(b, `,"started_at":`...)
	b = jsonenc.AppendTimeOrNull(b, a.StartedAt)
	b = append(b, `,"next_attempt_at":`...)
	b = jsonenc.AppendTimeOrNull(b, a.NextAttemptAt)
	b = append(b, `,"timing":`...)
	b = appendTiming(b, &a.Timing)
	b = append(b, `,"remote_ip":`...)
	b = jsonenc.AppendStringOrNull(b, a.RemoteIP)
	if a.URL != "" && a.URL != target {
		target = a.URL
		b = jsonenc.AppendString(append(b, `,"target":`...), target)
	}
	if a.Manual {
		b = append(b, `,"manual":true`...)
	}
	if len(a.ResponseBody) > 0 {
		b = append(b, ',')
		b = jsonenc.AppendText(b, "response_body", a.ResponseBody)
		b = append(b, `,"response_body_truncated":`...)
		b = strconv.AppendBool(b, a.BodyTruncated)
	}
	if len(a.ResponseHeaders) > 0 {
		b = appendResponseHeaders(b, a, target)
	}
	return append(b, '}')
}

// appendResponseHeaders appends the stored headers of a failed attempt, and the location if it was
// a redirect.
func appendResponseHeaders(b []byte, a *engine.Attempt, target string) []byte {
	b = append(b, `,"response_headers":`...)
	separator := byte('{')
	for name, value := range a.Headers() {
		b = append(b, separator)
		separator = ','
		b = jsonenc.AppendString(b, name)
		b = append(b, ':')
		b = jsonenc.AppendString(b, value)
	}
	b = append(b, '}')
	location := a.ResponseHeader("Location")
	if location == "" || a.HTTPStatus < 300 || a.HTTPStatus > 399 {
		return b
	}
	if base, err := url.Parse(target); err == nil {
		if to, err := base.Parse(location); err == nil {
			location = to.String()
		}
	}
	b = append(b, `,"location":`...)
	return jsonenc.AppendString(b, location)
}

// appendTiming appends milliseconds with three decimals, since local networks are faster than 1 ms.
func appendTiming(b []byte, t *engine.Timing) []byte {
	b = append(b, `{"dns_ms":`...)
	b = jsonenc.AppendMillis(b, t.DNS)
	b = append(b, `,"connect_ms":`...)
	b = jsonenc.AppendMillis(b, t.Connect)
	b = append(b, `,"tls_ms":`...)
	b = jsonenc.AppendMillis(b, t.TLS)
	b = append(b, `,"first_byte_ms":`...)
	b = jsonenc.AppendMillis(b, t.FirstByte)
	b = append(b, `,"reused":`...)
	b = strconv.AppendBool(b, t.Reused)
	return append(b, '}')
}

// appendOrdering appends the fields of a delivery that has an ordering key.
func appendOrdering(b []byte, d *engine.Delivery) []byte {
	b = append(b, `,"ordering_key":`...)
	b = jsonenc.AppendString(b, d.OrderingKey)
	if d.SkipFailed {
		b = append(b, `,"on_failure":"skip"`...)
	} else {
		b = append(b, `,"on_failure":"block"`...)
	}
	if d.WaitsForOrder {
		b = append(b, `,"waiting_for":"order"`...)
	}
	return b
}

// appendPayload appends headers and body as they are sent.
func appendPayload(b []byte, d *engine.Delivery) []byte {
	b = append(b, `,"headers":{`...)
	for i, h := range d.Headers {
		if i > 0 {
			b = append(b, ',')
		}
		b = jsonenc.AppendString(b, h.Name)
		b = append(b, ':')
		if sendreq.IsCredential(h.Name) {
			b = jsonenc.AppendString(b, sendreq.Masked)
			continue
		}
		b = jsonenc.AppendString(b, h.Value)
	}
	b = append(b, '}', ',')
	if d.BodyDropped {
		return append(b, `"body":null,"body_dropped":true`...)
	}
	return jsonenc.AppendText(b, "body", d.Body)
}
