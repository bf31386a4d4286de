package api

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/test/must"
)

// startSealed starts a server that encrypts and has no circuit breakers, with a trusted account.
func startSealed(t *testing.T) (*testServer, string) {
	line, err := seal.NewKeyLine(rand.Reader, "k1")
	must.NoError(t, err)
	keyring, err := seal.ParseKeyring([]byte(line))
	must.NoError(t, err)
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) { o.Keyring, o.BreakerFailures = keyring, -1 })
	return s, s.trustedKey()
}

// nowhere is the destination of messages that are never due.
const nowhere = "http://127.0.0.1:9999"

// valuesOf returns one field of each item of a response's list.
func valuesOf(page map[string]any, list, field string) (values []string) {
	for _, item := range page[list].([]any) {
		values = append(values, fmt.Sprint(item.(map[string]any)[field]))
	}
	return values
}

func TestQStashMessageIsReadBackAndCanceled(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	id := s.publish(key, nowhere+"/a?b=1", "\xff\x00", inAnHour, "Content-Type: image/png", "Upstash-Forward-x-tenant: 7",
		"Upstash-Forward-Authorization: Bearer x", "Upstash-Method: PUT", "Upstash-Retries: 0", "Upstash-Label: a,b",
		"Upstash-Flow-Control-Key: shop", "Upstash-Flow-Control-Value: parallelism=5, rate=10, period=1m")
	a := s.do("GET", "/v2/messages/"+id, key, "")
	a.wantParts(200, `{"messageId":"`+id+`","url":"`+nowhere+`/a?b=1","method":"PUT",`+
		`"header":{"Authorization":["***"],"Content-Type":["image/png"],"X-Tenant":["7"]},"maxRetries":0,"callerIP":"127.0.0.1",`+
		`"label":"a","labels":["a","b"],"flowControlKey":"shop","parallelism":5,"rate":10,"period":60,"notBefore":`, `,"bodyBase64":"/wA="}`)
	if m := a.want(200); m["notBefore"].(float64) <= m["createdAt"].(float64) {
		t.Errorf("a delayed message reads %s", a.body)
	}
	s.do("DELETE", "/v2/messages/"+id, key, "").wantParts(200, `{"cancelled":1}`)
	s.do("DELETE", "/v2/messages/"+id, key, "").refused(404, "not pending")
	s.do("GET", "/v2/messages/hr_"+id[4:], key, "").wantParts(200, `"messageId":"`+id+`"`)
	s.do("GET", "/v2/messages/nonsense", key, "").refused(404, "message not found")
}

func TestQStashMessageRunsNowWhileItIsPending(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	id := s.publish(key, startReceiver(t, 200).url, "", inAnHour)
	if a := s.do("POST", "/v2/messages/"+id+"/retry", key, ""); a.status != 200 || s.awaitFinal(key, id)["status"] != "delivered" {
		t.Errorf("%d %s", a.status, a.body)
	}
	s.do("POST", "/v2/messages/"+id+"/retry", key, "").refused(404, "not pending")
}

func TestQStashFiltersTakeAnyValueOfEveryField(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	ids := map[string]string{}
	for _, name := range []string{"a", "b", "c"} {
		var p engine.Params
		p.Queue, p.ScheduleID, p.QStash.Group, p.QStash.CallerIP, p.QStash.Enabled = "q"+name, "s"+name, "g"+name, "ip"+name, true
		ids[strings.ToUpper(name)] = "msg_" + s.sendWithParams(key, p)[3:]
	}
	for i, name := range []string{"x", "y", "z"} {
		ids[name] = s.publish(key, fmt.Sprintf("http://127.0.0.%d:9999/%s%%20?q", i+2, name), "", inAnHour,
			"Upstash-Label: all,"+name, "Upstash-Flow-Control-Key: f"+name)
	}
	f := func(query, want string) {
		t.Helper()
		got := valuesOf(s.do("GET", "/v2/logs?"+query, key, "").want(200), "logs", "messageId")
		var names []string
		for name, id := range ids {
			if slices.Contains(got, id) {
				names = append(names, name)
			}
		}
		if slices.Sort(names); strings.Join(names, "") != want || len(got) != len(want) {
			t.Errorf("%s selects %v of %d, want %s", query, names, len(got), want)
		}
	}
	f("label=&order=any", "ABCxyz")
	f("queueName=qa&queueName=qc", "AC")
	f("scheduleId=sb&scheduleId=sc", "BC")
	f("topicName=ga&topicName=gb", "AB")
	f("callerIp=ipa&callerIP=ipb", "AB")
	f("label=x&label=z", "xz")
	f("label=all&flowControlKey=fx&flowControlKey=fy", "xy")
	f("label=x&flowControlKey=fy", "")
	f("host=127.0.0.2&host=127.0.0.4:9999&host=127.0.0.3:1", "xz")
	f("path=/x+&path=/y%2520&path=/z", "xy")
	f("url="+url.QueryEscape("http://127.0.0.3:9999/y%20?q")+"&url=http://127.0.0.2:9999/", "y")
	f("messageId="+ids["x"]+"&messageIds=hr_"+ids["A"][4:]+"&messageIds="+ids["x"], "Ax")
	f("messageId="+ids["x"]+"&label=y", "")
	f("messageId=nonsense", "")

	created := int(s.do("GET", "/v2/messages/"+ids["y"], key, "").want(200)["createdAt"].(float64))
	f(fmt.Sprintf("label=y&fromDate=%d&toDate=%d", created, created), "y")
	f("label=y&fromDate="+strconv.Itoa(created+1), "")
	f("label=y&toDate="+strconv.Itoa(created-1), "")

	cancel := func(query, body string, want int) {
		t.Helper()
		s.do("DELETE", "/v2/messages?"+query, key, body).wantParts(200, fmt.Sprintf(`{"cancelled":%d}`, want))
	}
	cancel("label=y&toDate="+strconv.Itoa(created-1), "", 0)
	cancel("", `{"messageIds":[]}`, 0)
	cancel("", `{"messageIds":["`+ids["A"]+`","`+ids["x"]+`","nonsense"]}`, 2)
	cancel("messageIds="+ids["A"], "", 0)
	cancel("label=z", `{"count":1}`, 1)
	f("state=IN_PROGRESS", "BCy")
	cancel("count=1&cursor=", "", 3) // count limits nothing
	cancel("", "", 0)
}

func TestQStashBulkOperationsRefuseMistypedFilters(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	id := s.publish(key, nowhere, "", inAnHour)
	for _, route := range []string{"DELETE /v2/messages", "DELETE /v2/dlq", "POST /v2/dlq/retry", "DELETE /v2/dlq/bulk", "POST /v2/dlq/retry/bulk"} {
		method, path, _ := strings.Cut(route, " ")
		f := func(query, body string, words ...string) {
			t.Helper()
			s.do(method, path+"?"+query, key, body).refused(400, words...)
		}
		f("labeel=a", "", "labeel", "label")
		f("state=FAILED", "", "state")
		f("queueName=", "", "queueName", "empty")
		f("count=0", "", "count", "from 1")
		f("count=1&count=2", "", "count", "twice")
		f("fromDate=2026-01-01", "", "fromDate", "milliseconds")
		f("responseStatus=5xx", "", "responseStatus", "5xx")
		f("cursor=1", "", "cursor")
		f("", `{"ids":[]}`, "ids")
		f("", `{"messageIds":null}`, "messageIds", "null")
		f("", `{"toDate":[]}`, "toDate")
		f("", `["`+id+`"]`, "object")
		many := []string{"0"}
		for i := range 500 {
			many = append(many, strconv.Itoa(i+1))
		}
		f("", `{"label":[`+strings.Join(many, ",")+`]}`, "label", "500")
	}
	if d := s.deliveryOf(key, id); d["status"] != "queued" {
		t.Errorf("the message is %s", d["status"])
	}
}

func TestQStashBulkOperationsSelectNothingWithEmptyArray(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	dead := s.failMessages(key, startReceiver(t, 500).url, "hello", 1)[0]
	pending := s.publish(key, nowhere, "", inAnHour)
	for _, query := range []string{"", "?count=10", "?messageIds=" + pending + "&messageIds=" + dead} {
		for _, body := range []string{"[]", "[ ]\n"} {
			s.do("DELETE", "/v2/messages"+query, key, body).wantParts(200, `{"cancelled":0}`)
			s.do("POST", "/v2/dlq/retry"+query, key, body).wantParts(201, `"responses":[]`)
			s.do("DELETE", "/v2/dlq"+query, key, body).wantParts(200, `{"deleted":0}`)
		}
	}
	s.do("DELETE", "/v2/messages", key, "{}").wantParts(200, `{"cancelled":1}`)
	s.do("DELETE", "/v2/dlq", key, "{}").wantParts(200, `{"deleted":1}`)
}

// /v2 reads, cancels and purges only its own messages.
func TestQStashReachesOnlyItsOwnMessages(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	pending := s.sendOK(key, later(nowhere, ""))
	dead := s.sendOK(key, `{"target":"`+startReceiver(t, 404).url+`"}`)
	s.awaitFinal(key, dead)
	for request, want := range map[string]string{
		"DELETE /v2/messages": `{"cancelled":0}`, "DELETE /v2/messages?messageIds=" + pending: `{"cancelled":0}`,
		"GET /v2/dlq": `{"messages":[]}`, "DELETE /v2/dlq": `{"deleted":0}`, "POST /v2/dlq/retry": `{"responses":[]}`,
		"GET /v2/logs": `{"logs":[]}`, "GET /v2/events": `{"events":[]}`,
		"GET /v2/messages/" + pending: "not found", "DELETE /v2/messages/" + pending: "not found",
		"DELETE /v2/dlq/" + dead + "-1": "not found", "POST /v2/dlq/retry/" + dead + "-1": "not found",
	} {
		method, path, _ := strings.Cut(request, " ")
		if a := s.do(method, path, key, ""); !strings.Contains(a.body, want) {
			t.Errorf("%s: %d %s, want %s", request, a.status, a.body, want)
		}
	}
	s.do("GET", "/v1/deliveries/"+pending, key, "").wantParts(200, `"status":"queued"`)
	s.do("GET", "/v1/deliveries/"+dead, key, "").wantParts(200, `"status":"rejected"`)
}

func TestRedactedFieldsAreSentButShownByNoAPI(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	r := startReceiver(t, 500)
	const body, token = "the body's secret", "the header's secret"
	id := s.publish(key, r.url, body, "Upstash-Retries: 0", "Upstash-Redact-Fields: body,header[x-token]",
		"Upstash-Forward-X-Token: "+token, "Upstash-Forward-X-Open: visible")
	if got := r.next(t); got.body != body || got.header.Get("X-Token") != token {
		t.Errorf("the destination got %+v", got)
	}
	s.awaitFinal(key, id)
	hash := func(value string) string { return fmt.Sprintf("REDACTED:%x", sha256.Sum256([]byte(value))) }
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	for path, want := range map[string]string{
		"/v1/deliveries/" + id + "?include=payload": hash(body), "/v2/messages/" + id: hash(body),
		"/v2/dlq": hash(body), "/v2/dlq/" + id + "-1": hash(body), "/v2/logs": encode(hash(body)),
	} {
		a := s.do("GET", path, key, "")
		if a.wantParts(200, `"body":"`+want+`"`, hash(token), "visible"); strings.Contains(a.body, "secret") || strings.Contains(a.body, encode(body)) {
			t.Errorf("%s shows a redacted value: %s", path, a.body)
		}
	}
}
