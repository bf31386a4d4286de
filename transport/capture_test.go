package transport

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestCaptureKeepsTheResponseUpToItsBound(t *testing.T) {
	const bound = 100_000
	tr := open(t)
	body := func(n int) string { return strings.Repeat("\xff", n) }
	chunked := func(n int) string {
		return "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + strings.Repeat("1\r\n\xff\r\n", n) + "0\r\n\r\n"
	}
	for name, c := range map[string]struct {
		response         string
		memory           int // 0: any amount
		kept, reserved   int
		truncated, fails bool
	}{
		"empty":             {response: reply(200, "")},
		"small":             {response: reply(200, body(unreservedBytes)), memory: 1, kept: unreservedBytes},
		"one more":          {response: reply(200, body(unreservedBytes+1)), kept: unreservedBytes + 1, reserved: unreservedBytes + 1},
		"at the bound":      {response: reply(200, body(bound)), kept: bound, reserved: bound},
		"too long":          {response: reply(200, body(bound+1)), kept: bound, reserved: bound, truncated: true},
		"chunked":           {response: chunked(bound), kept: bound, reserved: bound},
		"chunked, 20 KB":    {response: chunked(20_000), kept: 20_000, reserved: 32 << 10},
		"chunked, one step": {response: chunked(32 << 10), kept: 32 << 10, reserved: 32 << 10},
		"chunked, two":      {response: chunked(32<<10 + 1), kept: 32<<10 + 1, reserved: 64 << 10},
		"chunked, refused":  {response: chunked(bound), memory: 40_000, kept: 32 << 10, reserved: 64 << 10, truncated: true},
		"chunked, too long": {response: chunked(bound + 1), kept: bound, reserved: bound, truncated: true},
		"no memory":         {response: reply(200, body(50_000)), memory: 1, kept: unreservedBytes, reserved: 50_000, truncated: true},
		"failure":           {response: reply(500, body(50_000)), kept: 50_000, reserved: 50_000, fails: true},
	} {
		req, reserved := to(receiver(t, responding(always(c.response))), "POST", "/", "{}"), 0
		req.Timeout = time.Minute
		req.Capture = &Capture{MaxBytes: bound, Reserve: func(n int, _ time.Time) bool { reserved += n; return c.memory == 0 || reserved <= c.memory }}
		res := do(tr, req)
		if got := res.Response; got == nil || string(got.Body) != body(c.kept) || got.BodyTruncated != c.truncated || reserved != c.reserved {
			t.Errorf("%s: %.80v after reserving %d", name, fmt.Sprint(got), reserved)
		}
		if (res.Outcome != Delivered) != c.fails || (len(res.Body) == maxKeptBytes) != c.fails || res.BodyTruncated != c.fails {
			t.Errorf("%s: %v with %d bytes for the record", name, res.Outcome, len(res.Body))
		}
	}
}

func TestCaptureKeepsHeadersButNoCookies(t *testing.T) {
	tr := open(t)
	const head = "HTTP/1.1 103 Early\r\nLink: a\r\n\r\nHTTP/1.1 200 OK\r\nx-job: 1\r\nX-JOB: 2\r\nSet-Cookie: a=b\r\nContent-Length: 0\r\n"
	for _, filler := range []string{"", strings.Repeat("A: "+strings.Repeat("b", 9000)+"\r\n", 2)} {
		req := to(receiver(t, responding(always(head+filler+"\r\n"))), "POST", "/", "{}")
		req.Timeout, req.Capture = time.Minute, &Capture{MaxBytes: 10}
		got := do(tr, req).Response
		if len(got.Header["A"]) > 1 || got.HeaderTruncated != (filler != "") {
			t.Errorf("%d long headers, truncated: %t", len(got.Header["A"]), got.HeaderTruncated)
		}
		if got.Header.Del("A"); fmt.Sprint(got.Header) != fmt.Sprint(http.Header{"X-Job": {"1", "2"}, "Content-Length": {"0"}}) {
			t.Errorf("headers %v", got.Header)
		}
		if req.Capture.OnlyFailures = true; do(tr, req).Response != nil {
			t.Error("a success is captured with OnlyFailures")
		}
	}
}

// With a BodyDuration of 1 ns, any body that needs a second read is too slow for an ordinary attempt.
func TestCapturedBodyHasTheTimeOfItsAttempt(t *testing.T) {
	tr := open(t)
	tr.options.BodyDuration = 1
	req := to(receiver(t, responding(always(reply(500, strings.Repeat("x", 50_000))))), "POST", "/", "{}")
	req.Timeout, req.Capture = time.Minute, &Capture{MaxBytes: 1 << 20}
	if got := do(tr, req).Response; len(got.Body) != 50_000 || got.BodyTruncated {
		t.Errorf("%d bytes, truncated: %t", len(got.Body), got.BodyTruncated)
	}
}
