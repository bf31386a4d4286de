package messages

import (
	"encoding/base64"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

// messageJSON is a message. The hot route writes the same bytes with appendMessage.
type messageJSON struct {
	ID        string      `json:"id"`
	EventID   *string     `json:"eventId"`
	EventType string      `json:"eventType"`
	Channels  *[]string   `json:"channels"`
	Timestamp rest.Time   `json:"timestamp"`
	Payload   jsonenc.Raw `json:"payload"`
}

func showMessage(m *fanout.Message, withContent bool) messageJSON {
	return messageJSON{
		ID: fanout.MessagePrefix.Format(m.ID), EventID: jsonenc.OrNull(m.EventID), EventType: m.EventType,
		Channels: jsonenc.ListOrNull(m.Channels), Timestamp: rest.Time(m.ID.Time()), Payload: showPayload(m, withContent),
	}
}

var noPayload, expiredPayload = jsonenc.Raw(`{}`), jsonenc.Raw(`{"expired":true}`)

func showPayload(m *fanout.Message, withContent bool) jsonenc.Raw {
	switch payload := jsontext.Value(m.Payload); {
	case !withContent:
		return noPayload
	case m.Expired:
		return expiredPayload
	case m.Raw && (payload.Kind() != '{' || !payload.IsValid()): // the libraries require an object
		return jsonenc.Append(nil, map[string]string{"raw": string(payload)})
	}
	return m.Payload
}

type statusJSON struct {
	Status fanout.Status `json:"status"`
	Text   string        `json:"statusText"`
}

var statusTexts = [...]string{
	fanout.Success: "success", fanout.Pending: "pending", fanout.Fail: "fail", fanout.Sending: "sending",
}

type progressJSON struct {
	statusJSON
	NextAttempt rest.Time `json:"nextAttempt"`
	WaitingFor  *string   `json:"waitingFor"`
}

func showProgress(s fanout.Status, p *fanout.Progress) progressJSON {
	return progressJSON{statusJSON{s, statusTexts[s]}, rest.Time(p.Next), jsonenc.OrNull(p.WaitingFor)}
}

type attemptJSON struct {
	ID        string    `json:"id"`
	Message   string    `json:"msgId"`
	Endpoint  string    `json:"endpointId"`
	Timestamp rest.Time `json:"timestamp"`
	URL       string    `json:"url"`
	statusJSON
	Trigger    int    `json:"triggerType"` // 1: manual
	HTTPStatus int    `json:"responseStatusCode"`
	Duration   int64  `json:"responseDurationMs"`
	Response   string `json:"response"`
}

func showAttempt(a *fanout.Attempt, withContent bool) attemptJSON {
	v := attemptJSON{
		ID: fanout.AttemptPrefix.Format(a.ID), Message: fanout.MessagePrefix.Format(a.Message),
		Endpoint: fanout.EndpointPrefix.Format(a.Endpoint), Timestamp: rest.Time(a.ID.Time()), URL: a.URL,
		statusJSON: statusJSON{a.Status, statusTexts[a.Status]}, HTTPStatus: a.HTTPStatus, Duration: a.Duration.Milliseconds(),
	}
	if a.Manual {
		v.Trigger = 1
	}
	switch {
	case !withContent:
		v.Response = "{}"
	case a.Expunged:
		v.Response = "EXPUNGED"
	case utf8.Valid(a.Response):
		v.Response = string(a.Response)
	default:
		v.Response = base64.StdEncoding.EncodeToString(a.Response)
	}
	return v
}
