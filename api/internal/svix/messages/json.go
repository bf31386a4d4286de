package messages

import (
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
	ID          string       `json:"id"`
	EventID     *string      `json:"eventId"`
	EventType   string       `json:"eventType"`
	Channels    *[]string    `json:"channels"`
	Tags        []string     `json:"tags,omitempty"`
	Timestamp   rest.Time    `json:"timestamp"`
	ContentType string       `json:"contentType,omitzero"`
	Payload     jsonenc.Raw  `json:"payload"`
	Test        bool         `json:"test,omitzero"`
	Delivery    *summaryJSON `json:"delivery,omitzero"`
}

func showMessage(m *fanout.Message, shown content) messageJSON {
	return messageJSON{
		ID: fanout.MessagePrefix.Format(m.ID), EventID: jsonenc.OrNull(m.EventID), EventType: m.EventType,
		Channels: jsonenc.ListOrNull(m.Channels), Timestamp: rest.Time(m.ID.Time()), Payload: showPayload(m, shown),
		ContentType: m.ContentType, Tags: m.Tags, Test: m.Test,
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
	fanout.Success: "success", fanout.Pending: "pending", fanout.Fail: "fail", fanout.Sending: "sending", fanout.Canceled: "canceled",
}

type progressJSON struct {
	statusJSON
	NextAttempt rest.Time `json:"nextAttempt"`
	WaitingFor  *string   `json:"waitingFor"`
	Skipped     string    `json:"skipped,omitzero"`
}

func showProgress(s fanout.Status, p *fanout.Progress) progressJSON {
	return progressJSON{statusJSON{s, statusTexts[s]}, rest.Time(p.Next), jsonenc.OrNull(p.WaitingFor), p.Skipped.String()}
}

type summaryJSON struct {
	Status      fanout.Outcome `json:"status"`
	Counts      countsJSON     `json:"counts"`
	Exact       bool           `json:"exact"`
	NextAttempt rest.Time      `json:"nextAttemptAt"`
	WaitingFor  *string        `json:"waitingFor"`
}

type countsJSON struct {
	Delivered int `json:"delivered"`
	Pending   int `json:"pending"`
	Failed    int `json:"failed"`
	Skipped   int `json:"skipped"`
}

func showSummary(s *fanout.Summary) summaryJSON {
	return summaryJSON{s.Outcome(), countsJSON{s.Delivered, s.Pending, s.Failed, s.Skipped}, s.Exact, rest.Time(s.Next), jsonenc.OrNull(s.WaitingFor)}
}
