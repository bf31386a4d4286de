package client_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/must"
)

func TestSendEncodesDocumentedFields(t *testing.T) {
	s := serve(t,
		response{202, "", `{"queue_id":"hr_1","status":"queued","created_at":"2026-06-10T14:22:10Z"}`},
		response{202, "", `{"queue_id":"hr_1","status":"queued","created_at":"2026-06-10T14:22:10Z","idempotency_key":"k","duplicate":true,"warnings":["w"]}`})
	c := s.client(client.Options{})
	r, err := c.Send(t.Context(), client.Send{Target: "https://your-app.com/webhook"})
	same(t, r, err, client.Receipt{QueueID: "hr_1", Status: "queued", CreatedAt: at("2026-06-10T14:22:10Z")})
	r, err = c.Send(t.Context(), client.Send{
		Target:         "https://your-app.com/webhook?a=1&b=<2>",
		Method:         "PUT",
		Headers:        map[string]string{"X-A": "1"},
		Body:           struct{ Order string }{"<1&2>"},
		Delivery:       &client.Policy{MaxAttempts: 3, Backoff: "fixed", BaseDelayMS: 200, MaxDelayMS: 2000, Jitter: "none", TimeoutMS: 1000, RespectRetryAfter: ptr(false)},
		IdempotencyKey: "k",
		Sign:           true,
		Metadata:       json.RawMessage(`{"m":1}`),
		Labels:         []string{"a"},
		DelayMS:        5,
		NotBefore:      at("2026-06-10T14:22:10Z"),
		ExpiresAt:      at("2026-06-11T14:22:10Z"),
		FlowKey:        "f",
		Rate:           0.5,
		Parallelism:    2,
	})
	same(t, r, err, client.Receipt{QueueID: "hr_1", Status: "queued", CreatedAt: at("2026-06-10T14:22:10Z"),
		IdempotencyKey: "k", Duplicate: true, Warnings: []string{"w"}})
	s.wants(
		request{"POST /v1/send", key, `{"target":"https://your-app.com/webhook"}`},
		request{"POST /v1/send", key, `{"target":"https://your-app.com/webhook?a=1&b=<2>","method":"PUT","headers":{"X-A":"1"},"body":{"Order":"<1&2>"},` +
			`"delivery":{"max_attempts":3,"backoff":"fixed","base_delay_ms":200,"max_delay_ms":2000,"jitter":"none","timeout_ms":1000,"respect_retry_after":false},` +
			`"idempotency_key":"k","sign":true,"metadata":{"m":1},"labels":["a"],"delay_ms":5,"not_before":"2026-06-10T14:22:10Z","expires_at":"2026-06-11T14:22:10Z",` +
			`"flow_key":"f","rate":0.5,"parallelism":2}`})
}

func TestSendPreservesBodies(t *testing.T) {
	check := func(body any, want string) {
		t.Helper()
		b, err := json.Marshal(client.Send{Target: "t", Body: body})
		if err != nil {
			t.Error(err)
		}
		var got struct{ Body json.RawMessage }
		if err := json.Unmarshal(b, &got); err != nil || string(got.Body) != want {
			t.Errorf("body %#v is sent as %s, want %s (%v)", body, got.Body, want, err)
		}
	}
	check(nil, "")
	check("", `""`)
	check("a\x00é\"", `"a\u0000é\""`)
	check([]byte("text"), `"text"`) // not base64
	check(bytes.NewBufferString("text"), `"text"`)
	check(*bytes.NewBufferString("text"), `"text"`)
	check(strings.NewReader(`{"a": 1}`), `"{\"a\": 1}"`)
	check((*bytes.Buffer)(nil), "null")
	check([]int{1, 2}, `[1,2]`)
	check(json.RawMessage(`{"a": 1}`), `{"a":1}`)
	check(json.RawMessage(nil), "")
	check(map[string]string{"a": "b"}, `{"a":"b"}`)
	for _, body := range []any{"\xff\x00", []byte("\xff\x00")} {
		if b, err := json.Marshal(client.Send{Target: "t", Body: body}); err != nil || string(b) != `{"target":"t","body":"/wA=","body_encoding":"base64"}` {
			t.Errorf("bytes that are not text are sent as %s, %v", b, err)
		}
	}
}

func TestReaderIsReadOnceForAllTries(t *testing.T) {
	s := serve(t, response{503, "", `{"error":"overloaded"}`}, response{202, "", `{"queue_id":"hr_1"}`}, response{202, "", `{"id":"msg_1"}`})
	c := s.client(client.Options{Retries: 1})
	_, err := c.Send(t.Context(), client.Send{Target: "t", Body: strings.NewReader("text"), IdempotencyKey: "k"})
	must.NoError(t, err)
	_, err = c.SendMessage(t.Context(), "shop", client.NewMessage{EventType: "a", Payload: strings.NewReader(`{"b":1}`)})
	must.NoError(t, err)
	send := request{"POST /v1/send", key, `{"target":"t","body":"text","idempotency_key":"k"}`}
	s.wants(send, send, request{"POST /api/v1/app/shop/msg?with_content=false", key, `{"eventType":"a","payload":{"b":1}}`})

	_, err = c.Send(t.Context(), client.Send{Target: "t", Body: iotest.ErrReader(io.ErrUnexpectedEOF)})
	must.Equal(t, "the reader's error is returned", errors.Is(err, io.ErrUnexpectedEOF), true)
}

type (
	named string
	coded string
)

func (c coded) MarshalText() ([]byte, error) { return []byte(hex.EncodeToString([]byte(c))), nil }

// A value whose JSON form is a string keeps its quotes, which the API would otherwise strip.
func TestJSONStringBodyKeepsItsQuotes(t *testing.T) {
	check := func(s client.Send, want, contentType string) {
		t.Helper()
		b, err := json.Marshal(s)
		if err != nil {
			t.Error(err)
		}
		var got struct {
			Body    string
			Headers map[string]string
		}
		if err := json.Unmarshal(b, &got); err != nil || got.Body != want || got.Headers["Content-Type"] != contentType {
			t.Errorf("body %#v is sent as %s, want %s and %q (%v)", s.Body, b, want, contentType, err)
		}
	}
	const jsonType = "application/json"
	text := "a<b"
	check(client.Send{Body: named("x")}, `"x"`, jsonType)
	check(client.Send{Body: &text}, `"a<b"`, jsonType)
	check(client.Send{Body: coded("\xff")}, `"ff"`, jsonType)
	check(client.Send{Body: json.RawMessage(` "x" `)}, `"x"`, jsonType)
	check(client.Send{Body: at("2026-06-10T14:22:10Z")}, `"2026-06-10T14:22:10Z"`, jsonType)
	check(client.Send{Body: text}, `a<b`, "")
	check(client.Send{Method: "GET", Body: named("x")}, `"x"`, "") // GET has no body
	check(client.Send{Body: named("x"), Headers: map[string]string{"content-type": "text/x"}}, `"x"`, "")

	headers := map[string]string{"X-A": "1"}
	check(client.Send{Body: named("x"), Headers: headers}, `"x"`, jsonType)
	if len(headers) != 1 {
		t.Errorf("the caller's headers are now %v", headers)
	}

	if b, err := json.Marshal(client.Send{Body: (*string)(nil)}); err != nil || string(b) != `{"target":"","body":null}` {
		t.Errorf("%s, %v", b, err)
	}

	broken := "\xff"
	for _, body := range []any{named("\xff"), &broken, json.RawMessage("\"\xff\""), json.RawMessage("{\"a\":\"\xff\"}")} {
		if b, err := json.Marshal(client.Send{Body: body}); err == nil {
			t.Errorf("body %q would arrive changed, as %s", body, b)
		}
	}
}

func TestBodyThatIsNotTextIsRefusedBeforeItIsSent(t *testing.T) {
	s := serve(t)
	if _, err := s.client(client.Options{}).Send(t.Context(), client.Send{Body: named("\xff")}); err == nil {
		t.Error("no error")
	}
	s.wants()
}

func TestKeyThatIsNotUTF8IsRefusedBeforeItIsSent(t *testing.T) {
	s := serve(t)
	const latin1 = "M\xfcnchen"
	for _, send := range []client.Send{{IdempotencyKey: latin1}, {OrderingKey: latin1}, {FlowKey: latin1}, {Labels: []string{"a", latin1}}} {
		if _, err := s.client(client.Options{}).Send(t.Context(), send); err == nil || !strings.Contains(err.Error(), "not UTF-8") {
			t.Errorf("%+v: %v", send, err)
		}
	}
	s.wants()
}
