package messages

import (
	"encoding/base64"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

// A content says whether a response has the payloads and the receivers' responses.
type content uint8

const (
	withoutContent content = iota // the request does not want them
	hiddenContent                 // the caller is barred from them
	withContent
)

// contentFor returns the most that a caller may see.
func contentFor(c *rest.Call) content {
	if c.Caller.NoPayloads {
		return hiddenContent
	}
	return withContent
}

// messageJSON is a message. The hot route writes the same bytes with appendMessage.
type messageJSON struct {
	ID          string      `json:"id"`
	EventID     *string     `json:"eventId"`
	EventType   string      `json:"eventType"`
	Channels    *[]string   `json:"channels"`
	Timestamp   rest.Time   `json:"timestamp"`
	ContentType string      `json:"contentType,omitzero"`
	Payload     jsonenc.Raw `json:"payload"`
}

func showMessage(m *fanout.Message, shown content) messageJSON {
	return messageJSON{
		ID: fanout.MessagePrefix.Format(m.ID), EventID: jsonenc.OrNull(m.EventID), EventType: m.EventType,
		Channels: jsonenc.ListOrNull(m.Channels), Timestamp: rest.Time(m.ID.Time()), Payload: showPayload(m, shown),
		ContentType: m.ContentType,
	}
}

var noPayload, hiddenPayload, expiredPayload = jsonenc.Raw(`{}`), jsonenc.Raw(`{"hidden":true}`), jsonenc.Raw(`{"expired":true}`)

func showPayload(m *fanout.Message, shown content) jsonenc.Raw {
	switch payload := jsontext.Value(m.Payload); {
	case shown == withoutContent:
		return noPayload
	case shown == hiddenContent:
		return hiddenPayload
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
	Resent     bool   `json:"requestResent,omitzero"`
}

func showAttempt(a *fanout.Attempt, shown content) attemptJSON {
	v := attemptJSON{
		ID: fanout.AttemptPrefix.Format(a.ID), Message: fanout.MessagePrefix.Format(a.Message),
		Endpoint: fanout.EndpointPrefix.Format(a.Endpoint), Timestamp: rest.Time(a.ID.Time()), URL: a.URL,
		statusJSON: statusJSON{a.Status, statusTexts[a.Status]}, HTTPStatus: a.HTTPStatus, Duration: a.Duration.Milliseconds(),
		Resent: a.Resent,
	}
	if a.Manual {
		v.Trigger = 1
	}
	switch {
	case shown == withoutContent:
		v.Response = "{}"
	case shown == hiddenContent && a.HTTPStatus != 0: // otherwise the text is the server's own error
		v.Response = "HIDDEN"
	case a.Expunged:
		v.Response = "EXPUNGED"
	case utf8.Valid(a.Response):
		v.Response = string(a.Response)
	default:
		v.Response = base64.StdEncoding.EncodeToString(a.Response)
	}
	return v
}
