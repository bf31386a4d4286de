package messages

import (
	"encoding/base64"
	"strconv"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

func appendMessage(b []byte, m *fanout.Message, withContent bool) []byte {
	return append(appendMessageFields(append(b, '{'), m, withContent), '}')
}

func appendMessageFields(b []byte, m *fanout.Message, withContent bool) []byte {
	b = rest.AppendID(append(b, `"id":`...), fanout.MessagePrefix, m.ID)
	b = jsonenc.AppendStringOrNull(append(b, `,"eventId":`...), m.EventID)
	b = jsonenc.AppendString(append(b, `,"eventType":`...), m.EventType)
	b = rest.AppendStringsOrNull(append(b, `,"channels":`...), m.Channels)
	b = rest.AppendTime(append(b, `,"timestamp":`...), m.ID.Time())
	b = append(b, `,"payload":`...)
	switch payload := jsontext.Value(m.Payload); {
	case !withContent:
		return append(b, "{}"...)
	case m.Expired:
		return append(b, `{"expired":true}`...)
	case m.Raw && (payload.Kind() != '{' || !payload.IsValid()): // the libraries require an object
		return append(jsonenc.AppendString(append(b, `{"raw":`...), payload), '}')
	}
	return append(b, m.Payload...)
}

var statusTexts = [...]string{
	fanout.Success: "success", fanout.Pending: "pending", fanout.Fail: "fail", fanout.Sending: "sending",
}

func appendStatus(b []byte, s fanout.Status) []byte {
	b = strconv.AppendInt(append(b, `,"status":`...), int64(s), 10)
	return jsonenc.AppendString(append(b, `,"statusText":`...), statusTexts[s])
}

func appendProgress(b []byte, s fanout.Status, p *fanout.Progress) []byte {
	b = rest.AppendTime(append(appendStatus(b, s), `,"nextAttempt":`...), p.Next)
	return jsonenc.AppendStringOrNull(append(b, `,"waitingFor":`...), p.WaitingFor)
}

func appendAttempt(b []byte, a *fanout.Attempt, withContent bool) []byte {
	b = rest.AppendID(append(b, `{"id":`...), fanout.AttemptPrefix, a.ID)
	b = rest.AppendID(append(b, `,"msgId":`...), fanout.MessagePrefix, a.Message)
	b = rest.AppendID(append(b, `,"endpointId":`...), fanout.EndpointPrefix, a.Endpoint)
	b = rest.AppendTime(append(b, `,"timestamp":`...), a.ID.Time())
	b = jsonenc.AppendString(append(b, `,"url":`...), a.URL)
	b = appendStatus(b, a.Status)
	if a.Manual {
		b = append(b, `,"triggerType":1`...)
	} else {
		b = append(b, `,"triggerType":0`...)
	}
	b = strconv.AppendInt(append(b, `,"responseStatusCode":`...), int64(a.HTTPStatus), 10)
	b = strconv.AppendInt(append(b, `,"responseDurationMs":`...), a.Duration.Milliseconds(), 10)
	b = append(b, `,"response":`...)
	switch {
	case !withContent:
		b = append(b, `"{}"`...)
	case a.Expunged:
		b = append(b, `"EXPUNGED"`...)
	case utf8.Valid(a.Response):
		b = jsonenc.AppendString(b, a.Response)
	default:
		b = append(base64.StdEncoding.AppendEncode(append(b, '"'), a.Response), '"')
	}
	return append(b, '}')
}
