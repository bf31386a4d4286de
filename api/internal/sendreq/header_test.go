package sendreq

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine"
)

func TestSendHeaders(t *testing.T) {
	r := mustDecode(t, with(`"headers":{"X-A":"1","x-b":"","X-U":"h\u00e9","User-Agent":"mine","X-Null":null,"Accept":" spaced "}`))
	var got []string
	for _, h := range r.Send.Headers {
		got = append(got, h.Name+"="+h.Value)
	}
	if want := "X-A=1|x-b=|X-U=hé|User-Agent=mine|Accept= spaced "; strings.Join(got, "|") != want {
		t.Errorf("headers %q, want %q", strings.Join(got, "|"), want)
	}
	if len(r.Warnings.List) != 0 {
		t.Errorf("warnings %q", r.Warnings.List)
	}
	for _, name := range []string{
		"Host", "Content-Length", "Connection", "Keep-Alive", "Proxy-Authorization", "Proxy-Connection", "Proxy-", "TE", "Trailer",
		"Transfer-Encoding", "Upgrade", "Expect", "Authorization", "Cookie", "X-Harepost-Signature", "X-Harepost-", "x-HAREPOST-anything-at-all",
		"Webhook-Id", "webhook-signature", "WEBHOOK-TIMESTAMP",
	} {
		for _, spelled := range []string{name, strings.ToLower(name), strings.ToUpper(name)} {
			r := mustDecode(t, with(fmt.Sprintf(`"sign":true,"headers":{%q:"x","X-Kept":"y"}`, spelled)))
			if len(r.Send.Headers) != 1 || r.Send.Headers[0].Name != "X-Kept" {
				t.Errorf("%s was not stripped: %+v", spelled, r.Send.Headers)
			}
			if len(r.Warnings.List) != 1 || !strings.Contains(r.Warnings.List[0], spelled) {
				t.Errorf("%s: warnings %q", spelled, r.Warnings.List)
			}
		}
	}
	for _, name := range []string{"Hosts", "X-Host", "Tea", "Cookies", "Set-Cookie", "Proxy", "X-Harepos", "Webhook", "Authorization-Info", "Transfer-Encoding-X", "Content-Lengthy"} {
		if r := mustDecode(t, with(fmt.Sprintf(`"headers":{%q:"x"}`, name))); len(r.Send.Headers) != 1 {
			t.Errorf("%s was stripped", name)
		}
	}
	f := func(members string, words ...string) { t.Helper(); mustRefuse(t, with(members), words...) }
	f(`"headers":{"":"x"}`, "legal header name")
	f(`"headers":{"X A":"x"}`, "X A", "legal header name")
	f(`"headers":{"X:":"x"}`, "legal header name")
	f(`"headers":{"X\r\nEvil":"x"}`, "legal header name")
	f(`"headers":{"X-\u00e9":"x"}`, "legal header name")
	f(`"headers":{"X-A":"a\r\nX-Evil: b"}`, "headers.X-A", "control")
	f(`"headers":{"X-A":"a\nb"}`, "headers.X-A", "control")
	f(`"headers":{"X-A":"\u0000"}`, "headers.X-A", "control")
	f(`"headers":{"X-A":"\u007f"}`, "headers.X-A", "control")
	f(`"headers":{"Host":"a\r\nb"}`, "headers.Host", "control") // also where it would be stripped
}

// The header Idempotency-Key is another way to write the field.
func TestSendIdempotencyKeyHeader(t *testing.T) {
	f := func(members, header, want string) {
		t.Helper()
		r, err := decodeSend(t, newParser(), with(members), header)
		if err != nil || r.Send.IdempotencyKey != want {
			t.Errorf("%s and header %q: key %q, %v; want %q", members, header, r.Send.IdempotencyKey, err, want)
		}
	}
	f(``, "", "")
	f(``, "k-1", "k-1")
	f(`"idempotency_key":"k-1"`, "", "k-1")
	f(`"idempotency_key":"k-1"`, "k-1", "k-1")
	f(`"idempotency_key":""`, "k-1", "k-1")
	f(`"idempotency_key":"ord_123\u002dpaid"`, "", "ord_123-paid")
	// In quotes, as RFC 9651 writes strings in headers, it is the same key.
	f(``, `"k-1"`, "k-1")
	f(`"idempotency_key":"k-1"`, `"k-1"`, "k-1")
	f(`"idempotency_key":"\"k-1\""`, `"k-1"`, `"k-1"`)
	f(``, `"k \"1\" \\"`, `k "1" \`)
	f(``, `"k"1"`, `"k"1"`)
	f(``, `"`, `"`)
	f(``, `""`, "")
	_, err := decodeSend(t, newParser(), with(`"idempotency_key":"k-1"`), "k-2")
	checkRefusal(t, "both", err, []string{"idempotency_key", "differ"})
	_, err = decodeSend(t, newParser(), with(``), strings.Repeat("k", 256))
	checkRefusal(t, "long header", err, []string{"idempotency_key", "255"})
	_, err = decodeSend(t, newParser(), with(``), "k\xff")
	checkRefusal(t, "header that is not UTF-8", err, []string{"idempotency_key"})
}

func TestWarningsAreLimitedInNumberAndLength(t *testing.T) {
	var many strings.Builder
	for i := range 30 {
		fmt.Fprintf(&many, `,"Proxy-%d":"1"`, i)
	}
	r := mustDecode(t, with(`"headers":{"Proxy-`+strings.Repeat("n", 5000)+`":"1"`+many.String()+"}"))
	if len(r.Warnings.List) != 16 || r.Warnings.Dropped != 15 {
		t.Fatalf("%d warnings, %d more", len(r.Warnings.List), r.Warnings.Dropped)
	}
	response := AppendReceipt(nil, r.Send.IdempotencyKey, engine.Receipt{CreatedAt: testNow}, &r.Warnings)
	if len(response) > 2000 || !strings.Contains(string(response), `"and 15 more"`) {
		t.Errorf("the response is %d bytes: %s", len(response), response)
	}
}

func TestReceipt(t *testing.T) {
	id := engine.DeliveryID{1, 2, 3}
	f := func(members string, duplicate bool, want string) {
		t.Helper()
		r := mustDecode(t, with(members))
		got := string(AppendReceipt(nil, r.Send.IdempotencyKey, engine.Receipt{ID: id, CreatedAt: testNow.Add(999 * time.Millisecond), Duplicate: duplicate}, &r.Warnings))
		if want = `{"queue_id":"` + id.String() + `","status":"queued","created_at":"2026-06-10T14:22:10Z"` + want + "}\n"; got != want {
			t.Errorf("%s:\n got %s\nwant %s", members, got, want)
		}
	}
	f(``, false, ``)
	f(`"idempotency_key":"a\"b"`, false, `,"idempotency_key":"a\"b"`)
	f(`"idempotency_key":"k"`, true, `,"idempotency_key":"k","duplicate":true`)
	f(`"headers":{"Host":"x"}`, false, `,"warnings":["header \"Host\" is not forwarded"]`)
}

func TestBodyGetsTheTypeOfJSONOrElseAWarning(t *testing.T) {
	const form = `"headers":{"content-type":"application/x-www-form-urlencoded"},`
	f := func(members, contentType, warning string) {
		t.Helper()
		r := mustDecode(t, with(members))
		var types []string
		for _, h := range r.Send.Headers {
			types = append(types, h.Value)
		}
		got := strings.Join(r.Warnings.List, "|")
		if strings.Join(types, "|") != contentType || !strings.Contains(got, warning) || warning == "" && got != "" {
			t.Errorf("%s: the types are %q, and the warnings %q", members, types, got)
		}
	}
	for _, body := range []string{`{"a":1}`, `7`, `" {\"a\":1,\"a\":2}\n"`, `"[1]"`, `"e30=","body_encoding":"base64"`} {
		f(`"body":`+body, "application/json", "")
	}
	for _, body := range []string{`"order=7&status=paid"`, `"[INFO] done [1]"`, `"{a}"`, `"{}\n{}"`, `"7"`, `"/w==","body_encoding":"base64"`} {
		f(`"body":`+body, "", "without a Content-Type")
	}
	f(`"body":""`, "", "")
	f(`"headers":{"$type":"System.Collections.Generic.Dictionary"}`, "", "")
	f(`"body":"{}","headers":{"Content-Type":"text/plain"}`, "text/plain", "")
	f(form+`"body":"a=1"`, "application/x-www-form-urlencoded", "")
	mustRefuse(t, with(form+`"body":{"a":1}`), "body")
	f(form+`"body":"[1]"`, "application/x-www-form-urlencoded", "a form's")
}
