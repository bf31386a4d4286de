package messages

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/fanout"
)

const (
	maxTags          = 5
	maxRetentionDays = 90 // also the default

	day = 24 * time.Hour

	maxDelay    = 14 * day // of deliverAt
	retryMargin = 2 * day  // from deliverAt to the payload's expiry; covers the default retries
)

// create is the hot path. The payload aliases the request, which the engine does not retain.
func create(c *rest.Call) error {
	if err := c.Engine.CheckLoad(c.Account); err != nil {
		return err
	}
	in := c.Body()
	given, retention := readMessage(in, c.Now)
	app, shown := rest.ReadNestedApp(in.Field("application")), readContent(c)
	if err := c.Err(); err != nil {
		return err
	}
	if shown == withContent {
		if err := reserveResponse(c, len(given.Payload)); err != nil {
			return err
		}
	}
	if app != nil {
		if _, err := c.EnsureApp(app); err != nil {
			return err
		}
	}
	given.Traceparent, given.KeyID = c.Traceparent(), c.Maker()
	m, _, err := c.Engine.Messages().Create(c.Context, c.Account, c.PathValue("app"), &given, retention, c.Idempotency)
	if err != nil {
		c.IsDuplicate = errors.Is(err, fanout.ErrEventIDInUse)
		return err
	}
	jsonenc.WriteAppended(c.HTTP, fasthttp.StatusAccepted, func(b []byte) []byte { return appendMessage(b, &m, shown) })
	return nil
}

// Read validates the body of a message that did not come over HTTP, and returns how long to keep its
// payload. With createApp, it creates the application that the body describes, like the route.
func Read(call *web.Call, app string, body []byte, now time.Time, createApp bool) (fanout.Message, time.Duration, error) {
	c := &rest.Call{Call: call, Grant: rest.Grant{Access: rest.Organization}, Now: now}
	in := c.ParseBody(body)
	m, retention := readMessage(in, now)
	described := rest.ReadNestedApp(in.Field("application"))
	err := c.Err()
	if err == nil && described != nil && createApp {
		_, err = c.EnsureAppAt(app, described)
	}
	return m, retention, err
}

// appendMessage appends a messageJSON without allocating.
func appendMessage(b []byte, m *fanout.Message, shown content) []byte {
	b = fanout.MessagePrefix.Append(append(b, `{"id":"`...), m.ID)
	b = append(b, `","eventId":`...)
	if m.EventID == "" {
		b = append(b, "null"...)
	} else {
		b = jsonenc.AppendString(b, m.EventID)
	}
	b = jsonenc.AppendString(append(b, `,"eventType":`...), m.EventType)
	if len(m.Channels) == 0 {
		b = append(b, `,"channels":null`...)
	} else {
		b = appendNames(append(b, `,"channels":`...), m.Channels)
	}
	if len(m.Tags) > 0 {
		b = appendNames(append(b, `,"tags":`...), m.Tags)
	}
	b = rest.Time(m.ID.Time()).Append(append(b, `,"timestamp":`...))
	if m.ContentType != "" {
		b = jsonenc.AppendString(append(b, `,"contentType":`...), m.ContentType)
	}
	return append(append(append(b, `,"payload":`...), showPayload(m, shown)...), '}')
}

// appendNames appends a list that is not empty.
func appendNames(b []byte, names []string) []byte {
	b = append(b, '[')
	for _, name := range names {
		b = append(jsonenc.AppendString(b, name), ',')
	}
	b[len(b)-1] = ']'
	return b
}

// readMessage reads a new message, and how long to keep its payload.
func readMessage(in *fields.Object, now time.Time) (fanout.Message, time.Duration) {
	eventType, eventID := in.Field("eventType").Required(), in.Field("eventId")
	m := fanout.Message{
		EventType: rest.InPath(eventType, rest.ReadName(eventType)),
		EventID:   rest.InPath(eventID, rest.ReadUID(eventID, fanout.MessagePrefix)),
		Channels:  rest.ReadChannels(in.Field("channels")),
		Tags:      rest.ReadSet(in.Field("tags"), 0, maxTags, rest.ReadTag),
		Payload:   readPayload(in),
	}
	readParams(in.Field("transformationsParams"), &m)
	days := cmp.Or(in.Field("payloadRetentionPeriod").Int(1, maxRetentionDays), maxRetentionDays)
	m.DeliverAt = readDeliverAt(in.Field("deliverAt"), now, time.Duration(days)*day)
	// Svix wants only one of the two, but a library may add the default period by itself.
	hours := cmp.Or(in.Field("payloadRetentionHours").Int(1, 24*maxRetentionDays), 24*days)
	rest.CheckID(in, fanout.MessagePrefix, fanout.ID{}, m.EventID)
	shownMessage.Accept(in)
	return m, time.Duration(min(hours, 24*days)) * time.Hour
}

// shownMessage has the fields of a message in every list.
var shownMessage = func() rest.Shown {
	names := slices.Concat(fields.NamesOf[endpointMessageJSON](), fields.NamesOf[polledJSON]())
	doubtful := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "id" || name == "timestamp" })
	return rest.Shown{Names: names, Doubtful: doubtful, Mark: "timestamp"}
}()

// readPayload reads the payload, whose older name is data.
func readPayload(in *fields.Object) []byte {
	payload, data := in.Field("payload", "data"), in.Peek("data")
	if data.Given() && !bytes.Equal(data.Raw, payload.Raw) {
		data.Fail("is another name for payload, which has a different value: leave one out")
	}
	return payload.Required().RawObject()
}

// readDeliverAt reads the time of a scheduled message, which must leave time for a resend within
// payloadRetentionPeriod.
func readDeliverAt(f fields.Field, now time.Time, period time.Duration) time.Time {
	at := rest.ReadTime(f)
	if at.After(now.Add(min(maxDelay, period-min(retryMargin, period/2)))) {
		f.Fail("must be at most 14 days ahead, and leave 2 days or half of payloadRetentionPeriod")
	}
	return at
}

// reserveResponse waits for memory for a response that repeats a payload, if that is large.
func reserveResponse(c *rest.Call, payloadBytes int) error {
	conn, ok := c.HTTP.Conn().(*conns.Conn)
	if !ok || payloadBytes <= conns.SmallBodyBytes || conn.HasReservedResponse() {
		return nil
	}
	return conn.ReserveResponse(conns.Payer{Account: c.Account}, int64(payloadBytes))
}
