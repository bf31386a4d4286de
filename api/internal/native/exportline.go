package native

import (
	"encoding/json/jsontext"
	"strconv"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/view"
)

// exportedJSON is a line of an export. Its names are flat, because they become the columns of a table.
type exportedJSON struct {
	// The delivery's id
	ID     string `json:"queue_id" schema:"pattern: $DeliveryID"`
	Status string `json:"status" schema:"$ref: Status"`
	// The URL, or for a message the URL of its last attempt
	Target string `json:"target" schema:"pattern: $URL"`
	// The HTTP method
	Method string `json:"method" schema:"enum: $Methods"`
	// When it was accepted, with milliseconds
	CreatedAt string `json:"created_at" schema:"format: date-time"`
	// When it has ended, with milliseconds. After a replay, it appears again with a later time.
	EndedAt string `json:"ended_at" schema:"format: date-time"`
	// HTTP status of the last attempt; null without a response
	LastStatus *int `json:"last_status" schema:"minimum: 1, maximum: 999"`
	// The error code of the last attempt, or expired or canceled; null if it was delivered
	Cause *string `json:"cause" schema:"pattern: '^[a-z_]{1,64}$'"`
	// The send's key, if it has one
	IdempotencyKey *string `json:"idempotency_key" schema:"maxLength: 255"`
	// The send's labels
	Labels []string `json:"labels" schema:"items: {minLength: 1, maxLength: 64}, maxItems: 8"`
	// Only if the send has one
	OrderingKey string `json:"ordering_key,omitzero" schema:"maxLength: 255"`
	// Only if the send has one
	FlowKey string `json:"flow_key,omitzero" schema:"maxLength: 255"`
	// Only for a send in a queue
	Queue string `json:"queue,omitzero" schema:"maxLength: 256"`
	// Only for the run of a schedule
	ScheduleID string `json:"schedule_id,omitzero" schema:"maxLength: 256"`
	// Only for a callback: the delivery that it reports
	CallbackOf string `json:"callback_of,omitzero" schema:"pattern: $DeliveryID"`
	// The API key that has made it, if that is known
	KeyID string `json:"key_id,omitzero" schema:"pattern: $MakerID"`
	// Only if the send has it
	Metadata jsontext.Value `json:"metadata,omitzero" schema:"type: object, additionalProperties: true"`
	// Only for a message
	Message string `json:"message_id,omitzero" schema:"pattern: $MessageID"`
	// Only for a message that has one, and is still stored
	EventID string `json:"event_id,omitzero" schema:"maxLength: 256"`
	// Only for a message
	EventType string `json:"event_type,omitzero" schema:"maxLength: 256"`
	// Only for a message
	App string `json:"app_id,omitzero" schema:"pattern: $AppID"`
	// Only for a message whose application has one, and whose endpoint exists
	AppUID string `json:"app_uid,omitzero" schema:"maxLength: 256"`
	// Only for a message
	Endpoint string `json:"endpoint_id,omitzero" schema:"pattern: $EndpointID"`
	// All attempts, oldest first. They have their responses only with include=payload.
	Attempts []view.Attempt `json:"attempts" schema:"maxItems: 65536"`
}

// appendTo is [jsonenc.Append] without reflection, which would take nearly half of an export's time.
func (v *exportedJSON) appendTo(b []byte) []byte {
	if len(v.Metadata) > 0 { // the library compacts it to one line
		return jsonenc.Append(b, v)
	}
	b = jsonenc.AppendString(append(b, `{"queue_id":`...), v.ID)
	b = jsonenc.AppendString(append(b, `,"status":`...), v.Status)
	b = jsonenc.AppendString(append(b, `,"target":`...), v.Target)
	b = jsonenc.AppendString(append(b, `,"method":`...), v.Method)
	b = jsonenc.AppendString(append(b, `,"created_at":`...), v.CreatedAt)
	b = jsonenc.AppendString(append(b, `,"ended_at":`...), v.EndedAt)
	b = jsonenc.AppendOrNull(append(b, `,"last_status":`...), v.LastStatus, jsonenc.AppendInt)
	b = jsonenc.AppendOrNull(append(b, `,"cause":`...), v.Cause, jsonenc.AppendString)
	b = jsonenc.AppendOrNull(append(b, `,"idempotency_key":`...), v.IdempotencyKey, jsonenc.AppendString)
	b = jsonenc.AppendList(append(b, `,"labels":`...), v.Labels, jsonenc.AppendString)
	for _, member := range [...]struct{ start, value string }{
		{`,"ordering_key":`, v.OrderingKey}, {`,"flow_key":`, v.FlowKey}, {`,"queue":`, v.Queue},
		{`,"schedule_id":`, v.ScheduleID}, {`,"callback_of":`, v.CallbackOf}, {`,"key_id":`, v.KeyID},
		{`,"message_id":`, v.Message}, {`,"event_id":`, v.EventID}, {`,"event_type":`, v.EventType},
		{`,"app_id":`, v.App}, {`,"app_uid":`, v.AppUID}, {`,"endpoint_id":`, v.Endpoint},
	} {
		if member.value != "" {
			b = jsonenc.AppendString(append(b, member.start...), member.value)
		}
	}
	return append(jsonenc.AppendList(append(b, `,"attempts":`...), v.Attempts, appendAttempt), '}')
}

// appendAttempt leaves an attempt with any optional member to the library.
func appendAttempt(b []byte, a view.Attempt) []byte {
	if a.Target != "" || a.Manual || a.Warnings != nil || a.Body != nil || a.Encoding != "" || a.Truncated != nil || a.Headers != nil || a.Location != "" {
		return jsonenc.Append(b, a)
	}
	b = jsonenc.AppendInt(append(b, `{"attempt":`...), a.Number)
	b = jsonenc.AppendString(append(b, `,"outcome":`...), a.Outcome)
	b = jsonenc.AppendOrNull(append(b, `,"http_status":`...), a.HTTPStatus, jsonenc.AppendInt)
	b = jsonenc.AppendInt(append(b, `,"latency_ms":`...), a.Latency)
	b = jsonenc.AppendOrNull(append(b, `,"error":`...), a.Error, jsonenc.AppendString)
	b = jsonenc.AppendTime(append(b, `,"created_at":`...), a.CreatedAt)
	b = jsonenc.AppendOrNull(append(b, `,"started_at":`...), a.StartedAt, jsonenc.AppendTime)
	b = jsonenc.AppendOrNull(append(b, `,"next_attempt_at":`...), a.NextAttemptAt, jsonenc.AppendTime)
	b = jsontext.AppendFloat(append(b, `,"timing":{"dns_ms":`...), a.Timing.DNS, 64)
	b = jsontext.AppendFloat(append(b, `,"connect_ms":`...), a.Timing.Connect, 64)
	b = jsontext.AppendFloat(append(b, `,"tls_ms":`...), a.Timing.TLS, 64)
	b = jsontext.AppendFloat(append(b, `,"first_byte_ms":`...), a.Timing.FirstByte, 64)
	b = strconv.AppendBool(append(b, `,"reused":`...), a.Timing.Reused)
	b = strconv.AppendBool(append(b, `,"resumed":`...), a.Timing.Resumed)
	b = strconv.AppendBool(append(b, `,"resent":`...), a.Timing.Resent)
	return append(jsonenc.AppendOrNull(append(b, `},"remote_ip":`...), a.RemoteIP, jsonenc.AppendString), '}')
}
