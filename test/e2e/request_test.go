package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
)

func TestBodiesArriveUnchanged(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	in := w.inbox(t, "your-app.com", respondWith(200))
	f := func(fields, body, contentType string) {
		t.Helper()
		acme.queue(t, in.url, fields)
		got := in.next(t)
		if string(got.body) != body || got.header.Get("Content-Type") != contentType {
			t.Errorf("%s\narrived as %q of type %q\nwant       %q of type %q", fields, got.body, got.header.Get("Content-Type"), body, contentType)
		}
		if want := fmt.Sprint(len(body)); got.method != "GET" && got.header.Get("Content-Length") != want {
			t.Errorf("%s: Content-Length %q, want %s", fields, got.header.Get("Content-Length"), want)
		}
	}
	const json = "application/json"
	f(`"body":"plain, \"quoted\" \u00e4\n\u0000"`, "plain, \"quoted\" ä\n\x00", "")
	f(`"body":"{\"is\": \"a string\"}"`, `{"is": "a string"}`, json)
	f(`"body":{"b" :1,   "a":[ 1.0, 1e3,"\u00e4\/" ],"nested":{ }}`, `{"b" :1,   "a":[ 1.0, 1e3,"\u00e4\/" ],"nested":{ }}`, json)
	f("\"body\": {\n\t\"lines\": true\r\n} ", "{\n\t\"lines\": true\r\n}", json)
	f(`"body":[1, 2,{"three":3}]`, `[1, 2,{"three":3}]`, json)
	f(`"body":12345678901234567890.10`, `12345678901234567890.10`, json)
	f(`"body":false`, `false`, json)
	f(`"body":{},"headers":{"content-type":"application/cloudevents+json"}`, `{}`, "application/cloudevents+json")
	f(`"body":"a=b","headers":{"Content-Type":"application/x-www-form-urlencoded"}`, "a=b", "application/x-www-form-urlencoded")
	f(`"body":null`, "", "")
	f(`"body":""`, "", "")
	f(`"method":"PUT"`, "", "")
	f(`"method":"GET","body":{"ignored":true}`, "", "")
	f(`"method":"GET","body":"ignored"`, "", "")
	large := strings.Repeat("0123456789abcdef", 60<<10)
	f(`"body":"`+large+`"`, large, "")
}

// Headers are forwarded, except for hop-by-hop headers, credentials and Harepost's own. The
// response to the send has a warning for each stripped header.
func TestHeadersAreForwardedWithExceptions(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	in := w.inbox(t, "your-app.com", respondWith(200))

	stripped := []string{"Host", "content-length", "Connection", "Keep-Alive", "Proxy-Authorization", "proxy-anything",
		"TE", "Trailer", "Transfer-Encoding", "Upgrade", "Expect", "AUTHORIZATION", "Cookie",
		"X-Harepost-Delivery", "x-harepost-signature"}
	var members []string
	for _, name := range stripped {
		members = append(members, `"`+name+`":"forged"`)
	}
	members = append(members, `"X-Api-Key":"k","X-Empty":"","Accept":"text/plain","X-Utf8":"gr\u00fcn"`)
	sent := acme.post(t, in.url, `"idempotency_key":"order-1","headers":{`+strings.Join(members, ",")+`}`)
	got := in.next(t)

	warnings, _ := sent["warnings"].([]any)
	if len(warnings) != len(stripped) {
		t.Errorf("%d headers were stripped, the warnings are %q", len(stripped), warnings)
	}
	for i, name := range stripped {
		if want := fmt.Sprintf("header %q is not forwarded", name); i < len(warnings) && warnings[i] != want {
			t.Errorf("warning %q, want %q", warnings[i], want)
		}
	}
	for name, values := range got.header {
		if strings.Contains(strings.Join(values, " "), "forged") {
			t.Errorf("%s: %q was forwarded", name, values)
		}
	}
	if got.host == "forged" {
		t.Error("the host was forged")
	}
	for name, want := range map[string]string{
		"X-Api-Key": "k", "X-Empty": "", "Accept": "text/plain", "X-Utf8": "grün",
		"X-Harepost-Delivery":        sent["queue_id"].(string),
		"X-Harepost-Attempt":         "1",
		"X-Harepost-Idempotency-Key": "order-1",
	} {
		if values := got.header.Values(name); len(values) != 1 || values[0] != want {
			t.Errorf("%s arrived as %q, want %q", name, values, want)
		}
	}
	if agent := got.header.Get("User-Agent"); !strings.HasPrefix(agent, "Harepost/") {
		t.Errorf("User-Agent %q", agent)
	}
	for _, name := range []string{"X-Harepost-Signature", "Webhook-Id", "Webhook-Timestamp", "Webhook-Signature"} {
		if values := got.header.Values(name); values != nil {
			t.Errorf("%s: %q, and no signature was asked for", name, values)
		}
	}
}

// A repeated send with an idempotency key, as a field or as a header, is one delivery, also after
// the server was killed.
func TestRepeatedSendWithIdempotencyKeyIsOneDelivery(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	other := w.tenant(t, "other").verified(t, "your-app.com")
	in := w.inbox(t, "your-app.com", respondWith(200))

	first := acme.post(t, in.url, `"idempotency_key":"ord_123-paid","body":"a"`)
	wantKeys(t, "the first response", first, "queue_id", "status", "created_at", "idempotency_key", "warnings")
	again := func(name string, want bool, c *tenant, target, fields string, headers ...string) {
		t.Helper()
		got := c.post(t, target, fields, headers...)
		same := got["queue_id"] == first["queue_id"]
		if same != want || (got["duplicate"] == true) != want {
			t.Errorf("%s: %v after %v", name, got, first)
		}
		if want && (got["created_at"] != first["created_at"] || got["idempotency_key"] != "ord_123-paid") {
			t.Errorf("%s: %v differs from %v", name, got, first)
		}
	}
	const key = `"idempotency_key":"ord_123-paid"`
	again("the same", true, acme, in.url, `"body":"a",`+key)
	again("key in the header", true, acme, in.url, `"body":"a"`, "Idempotency-Key: ord_123-paid")
	again("key in both", true, acme, in.url, `"body":"a",`+key, "Idempotency-Key: ord_123-paid")
	acme.final(t, first["queue_id"].(string)) // an attempt that is not on disk yet is repeated after a crash
	w.server.Kill()
	w.server.start()
	again("after a crash", true, acme, in.url, `"body":"a",`+key)
	in.next(t)
	in.empty(t) // one delivery, however often it was sent

	acme.call(t, "POST", "/v1/send", sendBody(in.url, key), "Idempotency-Key: another").refused(400, "idempotency_key")
	again("another body", false, acme, in.url, `"body":"b",`+key)
	again("another method", false, acme, in.url, `"body":"a","method":"PUT",`+key)
	again("another target", false, acme, in.url+"/else", `"body":"a",`+key)
	again("another account", false, other, in.url, `"body":"a",`+key)
	again("another key", false, acme, in.url, `"body":"a","idempotency_key":"ord_124"`)
	for range 5 {
		in.next(t)
	}
}

// Each host name is checked by its own address, although requests share a connection and
// addresses are cached: half of these names resolve to an allowed address, the others do not.
func TestEveryHostIsCheckedByItsOwnAddress(t *testing.T) {
	t.Parallel()
	w := startWorld(t, "--egress-allow", "127.0.0.1/32")
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	const names = 100
	host := func(i int) string { return fmt.Sprintf("n%02d.your-app.com", i) }
	for i := range names {
		w.setDNS(host(i), "A", []string{"127.0.0.1", "127.0.0.2"}[i%2])
	}
	for round := range 5 {
		for i := range names {
			want := []int{http.StatusAccepted, http.StatusBadRequest}[i%2]
			send := func() reply {
				return acme.call(t, "POST", "/v1/send", sendBody(fmt.Sprintf("https://%s:%d", host(i), cmdtest.RefusingAddr().Port), `"delay_ms":3600000`))
			}
			began := time.Now()
			r := send()
			if time.Since(began) > 4*time.Second { // the DNS lookup timed out, so the check is deferred to the attempt
				r = send()
			}
			if r.status != want {
				t.Errorf("round %d, %s: %d %s; want %d", round, host(i), r.status, r.body, want)
			}
		}
	}
}
