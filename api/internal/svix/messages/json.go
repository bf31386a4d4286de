package messages

import (
	"encoding/json/jsontext"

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
	ID string `json:"id" schema:"$ref: MessageID"`
	// Your own id for it
	EventID *string `json:"eventId" schema:"$ref: OptionalName"`
	// Its event type
	EventType string    `json:"eventType" schema:"$ref: Name"`
	Channels  *[]string `json:"channels" schema:"$ref: MessageChannels"`
	Tags      []string  `json:"tags,omitempty" schema:"$ref: MessageTags"`
	// When it was accepted
	Timestamp rest.Time `json:"timestamp"`
	// The Content-Type of its attempts, if transformationsParams has named one
	ContentType string `json:"contentType,omitzero" schema:"maxLength: 256, examples: [text/xml]"`
	// The payload. It is {} without content, {"hidden":true} if the key has no payload access, {"expired":true} once it is
	// gone, and {"raw":...} for text that is not a JSON object.
	Payload jsonenc.Raw `json:"payload" schema:"type: object, additionalProperties: true"`
	// Present and true for a test event or an example
	Test bool `json:"test,omitzero" schema:"examples: [true]"`
	// Its status, if with_status asks for it
	Delivery *summaryJSON `json:"delivery,omitzero"`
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
	// When the next attempt is due
	NextAttempt rest.Time `json:"nextAttempt" schema:"$ref: OptionalTime"`
	WaitingFor  *string   `json:"waitingFor" schema:"$ref: WaitingFor"`
	// Present if the message was never sent to the endpoint, whose status is then 2. disabled: the endpoint was disabled when
	// the message was accepted. filter: the message did not pass the endpoint's filter.
	Skipped string `json:"skipped,omitzero" schema:"enum: [disabled, filter], examples: [disabled]"`
}

func showProgress(s fanout.Status, p *fanout.Progress) progressJSON {
	return progressJSON{statusJSON{s, statusTexts[s]}, rest.Time(p.Next), jsonenc.OrNull(p.WaitingFor), p.Skipped.String()}
}

type summaryJSON struct {
	Status fanout.Outcome `json:"status" schema:"$ref: DeliveryStatus"`
	Counts countsJSON     `json:"counts"`
	// False if the skipped endpoints were not stored with the message, or if retention has dropped its attempts
	Exact bool `json:"exact"`
	// When its earliest planned attempt is due
	NextAttempt rest.Time `json:"nextAttemptAt" schema:"$ref: OptionalTime"`
	WaitingFor  *string   `json:"waitingFor" schema:"$ref: WaitingFor"`
}

type countsJSON struct {
	Delivered int `json:"delivered" schema:"$ref: Count"`                // It has arrived.
	Pending   int `json:"pending" schema:"$ref: Count"`                  // It waits for an attempt.
	Failed    int `json:"failed" schema:"$ref: Count"`                   // It has not arrived, and no attempt is planned.
	Canceled  int `json:"canceled" schema:"$ref: Count, optional: true"` // A person has ended its delivery before it arrived.
	Skipped   int `json:"skipped" schema:"$ref: Count"`                  // It was never queued.
}

func showSummary(s *fanout.Summary) summaryJSON {
	return summaryJSON{s.Outcome(), countsJSON{s.Delivered, s.Pending, s.Failed, s.Canceled, s.Skipped}, s.Exact, rest.Time(s.Next), jsonenc.OrNull(s.WaitingFor)}
}
