package messages

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
)

const plainMessage = `{"eventType":"order.paid","payload":{"id":"o_1", "total":12.0}}`

func callWith(body []byte) *rest.Call {
	c := &rest.Call{Call: &web.Call{HTTP: new(fasthttp.RequestCtx)}}
	c.HTTP.Request.SetBody(body)
	return c
}

// An accepted message keeps the bytes of its payload, and is shown with an object as its payload.
func FuzzReadMessage(f *testing.F) {
	f.Add([]byte(plainMessage))
	f.Add([]byte(`{"eventType":"a","eventId":"e","channels":["c","d"],"tags":["a\\b","#"],"data":{},"transformationsParams":{"rawPayload":"{"}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		c := callWith(body)
		m, _ := readMessage(c.Body(), c.Now)
		if c.Err() != nil {
			return
		}
		if !json.Valid(body) || !m.Raw && !bytes.Contains(body, m.Payload) {
			t.Errorf("accepted with the payload %q", m.Payload)
		}
		var out struct{ Payload map[string]json.RawMessage }
		shown := appendMessage(nil, &m, withContent)
		if err := json.Unmarshal(shown, &out); err != nil || out.Payload == nil {
			t.Errorf("shown as %s: %v", shown, err)
		}
		if read := jsonenc.Append(nil, showMessage(&m, withContent)); !bytes.Equal(read, shown) {
			t.Errorf("created as %s, and read as %s", shown, read)
		}
	})
}

func TestPlainMessageNeedsFewAllocations(t *testing.T) {
	c := callWith([]byte(plainMessage))
	buf := make([]byte, 0, 1024)
	n := testing.AllocsPerRun(100, func() {
		m, _ := readMessage(c.Body(), c.Now)
		appendMessage(buf, &m, readContent(c))
	})
	if err := c.Err(); err != nil || n > 3 {
		t.Errorf("%v allocations, %v; want 3: the object, its members and the event type", n, err)
	}
}
