package api

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/expected"
	"github.com/harepost/harepost/test/must"
)

// TestQStashAPIIsAsExpected uses every route of /v2, which has no document, and lists what the
// server does. The server ignores most unknown input, so a header, field or
// parameter counts as supported only if an invalid value is refused, or a filter excludes something.
//
//	GET /v2/dlq/{dlqId}: 200, no token 401, unknown 404
//	GET /v2/dlq ?label: excludes, matches
//	GET /v2/dlq 200 .messages[].label: "a", may be absent, string
//	POST /v2/publish/{url} Upstash-Retries: 200, invalid 400
//	request Upstash-Retried: "0", "1"
func TestQStashAPIIsAsExpected(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	o := &qstashObserver{testServer: s, key: key, items: expected.Items{}, first: map[string]qstashRequest{}, values: map[string]string{
		"{url}": startReceiver(t, 200).url, "{group}": "group", "{queue}": "queue", "{flow}": "flow", "{schedule}": "full",
	}}
	o.samples = expected.Samples{
		Opaque: []string{"lastScheduleStates", "responseHeader", "responseHeaders"},
		Enums: strings.Fields("cancelled deduplicated delay deleted isPaused isPinnedParallelism isPinnedRate iss label labels maxRetries " +
			"method parallelism paused period rate rateMax ratePeriod responseStatus retries state timeout"),
	}
	o.sendMessages()
	o.read()
	o.observeFilters()
	o.change()
	o.observeHeaders()
	o.observeRefusals()
	o.items.AddSamples(&o.samples)
	expected.File(t, "qstash-api.txt", o.items.String())
	o.checkComplete()
}

// A qstashObserver makes requests, and records what the responses show.
type qstashObserver struct {
	*testServer
	key     string
	values  map[string]string        // of the placeholders in routes and bodies
	first   map[string]qstashRequest // by route
	items   expected.Items
	samples expected.Samples
}

type qstashRequest struct {
	query, body string
	headers     []string
}

var qstashPlaceholder = regexp.MustCompile(`\{[a-zA-Z.]+\}`)

func (o *qstashObserver) expand(text string) string {
	return qstashPlaceholder.ReplaceAllStringFunc(text, func(name string) string { return o.values[name] })
}

// try makes a request to a route such as "GET /v2/queues/{queue}". It keeps an error as a sample.
func (o *qstashObserver) try(route string, r qstashRequest) (_ *response, body any) {
	method, path, _ := strings.Cut(route, " ")
	a := o.do(method, o.expand(strings.TrimSuffix(path+"?"+r.query, "?")), o.key, o.expand(r.body), r.headers...)
	if a.body != "" {
		must.NoError(o.t, json.Unmarshal([]byte(a.body), &body))
	}
	if a.status >= 400 {
		o.samples.Add("errors", body)
	}
	return a, body
}

// ask makes a valid request, whose route may end in a query. It records the response, and which
// parameters and fields the server reads.
func (o *qstashObserver) ask(route, body string, headers ...string) map[string]any {
	o.t.Helper()
	route, query, _ := strings.Cut(route, "?")
	r := qstashRequest{query, body, headers}
	if _, ok := o.first[route]; !ok {
		o.first[route] = r
	}
	a, value := o.try(route, r)
	if a.status >= 300 {
		o.t.Fatalf("%s refuses its example: %d %s", route, a.status, a.body)
	}
	if o.items.Add(route, fmt.Sprint(a.status)); value != nil {
		o.samples.Add(fmt.Sprint(route, " ", a.status), value)
	}
	for parameter := range strings.FieldsFuncSeq(query, func(c rune) bool { return c == '&' }) {
		name, _, _ := strings.Cut(parameter, "=")
		o.refuse(route, "?"+name, qstashRequest{strings.Replace(query, parameter, name+"=invalid", 1), body, headers})
	}
	var root any
	if json.Unmarshal([]byte(body), &root) == nil {
		eachMember("body ", root, func(path string, parent map[string]any, name string) {
			valid := parent[name]
			parent[name] = [][]int{{}} // has the wrong type for every field
			text, err := json.Marshal(root)
			must.NoError(o.t, err)
			parent[name] = valid
			o.refuse(route, path, qstashRequest{query, string(text), headers})
			o.items.Add(route+" "+path, expected.TypeOf(valid))
		})
	}
	object, _ := value.(map[string]any)
	return object
}

// eachMember visits the members of all objects in a JSON value, except the names of headers.
func eachMember(path string, value any, visit func(path string, parent map[string]any, name string)) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			eachMember(path+"[]", element, visit)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			if visit(path+"."+name, value, name); name != "headers" {
				eachMember(path+"."+name, value[name], visit)
			}
		}
	}
}

// refuse records the response to a request in which one part is invalid.
func (o *qstashObserver) refuse(route, part string, r qstashRequest) {
	o.t.Helper()
	a, _ := o.try(route, r)
	if !strings.Contains(a.body, `{"error":`) { // a batch has it in an item
		o.t.Errorf("%s ignores %s: %d %s", route, part, a.status, a.body)
		return
	}
	o.items.Add(route+" "+part, fmt.Sprint("invalid ", a.status))
}

// receive records the headers and the signature of a receiver's next request. It returns the id of
// its message.
func (o *qstashObserver) receive(r *receiver) (id string) {
	got := r.next(o.t)
	for name := range got.header {
		switch {
		case slices.Contains([]string{"User-Agent", "Content-Type", "Upstash-Retried", "Upstash-Topic-Name", "Upstash-Schedule-Id", "X-Tenant"}, name):
			o.items.Add("request "+name, fmt.Sprintf("%q", got.header.Get(name)))
		case strings.HasPrefix(name, "Upstash-"), strings.HasPrefix(name, "X-"):
			o.items.Add("request " + name)
		}
	}
	text, err := base64.RawURLEncoding.DecodeString(strings.Split(got.header.Get("Upstash-Signature")+".", ".")[1])
	must.NoError(o.t, err)
	var claims any
	must.NoError(o.t, json.Unmarshal(text, &claims))
	o.samples.Add("request Upstash-Signature claims", claims)
	return got.header.Get("Upstash-Message-Id")
}

// qstashHeaders returns the headers that leave no optional field of a message empty.
func qstashHeaders(callback string) []string {
	headers := []string{
		"Content-Type: text/plain", "Upstash-Label: a,b", "Upstash-Redact-Fields: header[X-Hidden]",
		"Upstash-Flow-Control-Key: flow", "Upstash-Flow-Control-Value: parallelism=5, rate=1000, period=1m",
		"Upstash-Callback: " + callback, "Upstash-Failure-Callback: " + callback, "Upstash-Callback-Delay: 0s", "Upstash-Failure-Callback-Delay: 0s",
	}
	for _, prefix := range []string{"Upstash-", "Upstash-Callback-", "Upstash-Failure-Callback-"} {
		for _, option := range []string{"Method: PUT", "Timeout: 20s", "Retries: 1", "Retry-Delay: 1", "Forward-X-Tenant: 7"} {
			headers = append(headers, prefix+option)
		}
	}
	return headers
}

// sendMessages leaves messages in every state, in which each optional field is once absent and once
// set. Nothing changes afterwards, until a request changes it.
func (o *qstashObserver) sendMessages() {
	failing, callbacks := startReceiver(o.t, 503), startReceiver(o.t, 200)
	o.values["{target}"], o.values["{host}"] = failing.url+"/in", strings.TrimPrefix(failing.url, "http://")
	o.ask("POST /v2/topics/{group}/endpoints", `{"endpoints":[{"name":"first","url":"{target}"}]}`)
	o.ask("POST /v2/queues", `{"queueName":"queue","parallelism":2,"paused":false}`)
	o.ask("POST /v2/schedules/{group}", "text", append(qstashHeaders(callbacks.url),
		"Upstash-Cron: "+rarely, "Upstash-Schedule-Id: full", "Upstash-Queue-Name: queue")...)
	o.do("POST", "/v1/schedules/full/run", o.key, "").want(202)
	o.receive(failing)
	full := o.receive(failing)
	o.awaitFinal(o.key, full)
	for range 3 { // one for each attempt, and one for the failure
		o.awaitFinal(o.key, o.receive(callbacks))
	}

	binary := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(500)
		io.WriteString(w, "\xff")
	}))
	o.t.Cleanup(binary.Close)
	o.failMessages(o.key, binary.URL, "\xff", 4)
	o.ask("POST /v2/schedules/{url}", "\xff", "Upstash-Cron: "+rarely, "Upstash-Schedule-Id: bare", inAnHour)
	for range 2 {
		o.values["{pending}"] = o.ask("POST /v2/publish/{url}", "", inAnHour, "Upstash-Deduplication-Id: once")["messageId"].(string)
		o.ask("POST /v2/enqueue/{queue}/{url}", "", inAnHour, "Upstash-Content-Based-Deduplication: true")
	}
	o.values["{message}"] = o.publish(o.key, o.values["{url}"], "", inAnHour)
	o.ask("DELETE /v2/messages/{message}", "")
	o.values["{message}"], o.values["{dlqId}"] = full, full+"-2"
	o.ask("POST /v2/topics/{group}/endpoints", `{"endpoints":[{"url":"{url}/unnamed"}]}`)
}

// read uses each GET. Those of one object are also made for an object with the other fields.
func (o *qstashObserver) read() {
	for _, route := range strings.Fields("keys topics topics/{group} queues queues/{queue} schedules schedules/{schedule} messages/{message} " +
		"dlq dlq/{dlqId} flowControl flowControl/{flow} globalParallelism logs?count=1000 events?count=1000") {
		o.ask("GET /v2/"+route, "")
	}
	for _, list := range []string{"dlq", "logs", "events"} {
		o.values["{cursor}"] = o.ask("GET /v2/"+list+"?count=1", "")["cursor"].(string)
		o.ask("GET /v2/"+list+"?cursor={cursor}&fromDate=1&toDate=99999999999999", "")
	}
	full := maps.Clone(o.values)
	bare := o.ask("GET /v2/dlq", "")["messages"].([]any)[0].(map[string]any)
	o.values["{message}"], o.values["{dlqId}"], o.values["{schedule}"] = bare["messageId"].(string), bare["dlqId"].(string), "bare"
	for _, route := range []string{"messages/{message}", "dlq/{dlqId}", "schedules/{schedule}"} {
		o.ask("GET /v2/"+route, "")
	}
	o.values["{message}"] = o.values["{pending}"]
	o.ask("GET /v2/messages/{message}", "")
	o.values = full
}

// qstashFilters match the message that has every field.
var qstashFilters = map[string]string{
	"messageId": "{message}", "messageIds": "{message}", "dlqIds": "{dlqId}", "url": "{target}", "host": "{host}", "path": "/in",
	"topicName": "group", "queueName": "queue", "scheduleId": "full", "flowControlKey": "flow", "label": "b",
	"callerIp": "127.0.0.1", "callerIP": "127.0.0.1", "responseStatus": "503",
}

// observeFilters records the filters of the lists, and of the bulk operations. No message has the
// value 1 in any field, so the latter change nothing.
func (o *qstashObserver) observeFilters() {
	filter := func(route, name, value, fact string, wantFound bool) {
		a, _ := o.try(route, qstashRequest{query: name + "=" + value})
		if a.status >= 300 || strings.Contains(a.body, `"messageId"`) != wantFound {
			o.t.Errorf("%s?%s=%s: %d %.200s", route, name, value, a.status, a.body)
			return
		}
		o.items.Add(route+" ?"+name, fact)
	}
	for name, value := range qstashFilters {
		for _, route := range []string{"GET /v2/dlq", "GET /v2/logs", "GET /v2/events"} {
			filter(route, name, value, "matches", true)
			filter(route, name, "1", "excludes", false)
		}
		for _, route := range []string{"DELETE /v2/messages", "DELETE /v2/dlq", "POST /v2/dlq/retry"} {
			filter(route, name, "1", "accepted", false) // they refuse an unknown filter
			o.ask(route, `{"`+name+`":"1"}`)
			o.ask(route, `{"`+name+`":["1"]}`)
		}
	}
	for _, route := range []string{"GET /v2/logs", "GET /v2/events"} {
		o.refuse(route, "?state", qstashRequest{query: "state=invalid"})
		for _, state := range strings.Fields("CREATED ACTIVE DELIVERED ERROR RETRY FAILED CANCEL_REQUESTED CANCELED CANCELLED IN_PROGRESS") {
			filter(route, "state", state, state, true)
		}
	}
}

// change uses the routes that change something, in an order in which each finds its object.
func (o *qstashObserver) change() {
	const period = "fromDate=1&toDate=99999999999999"
	o.values["{dlqId}"] = o.values["{message}"] + "-2"
	o.ask("DELETE /v2/dlq/{dlqId}", "")
	o.failMessages(o.key, startReceiver(o.t, 500).url, "", 2) // so that each request leaves a cursor
	o.ask("DELETE /v2/dlq?count=1&"+period, "")
	o.values["{cursor}"] = o.ask("POST /v2/dlq/retry?count=1&"+period, "")["cursor"].(string)
	o.values["{dlqId}"] = o.failMessages(o.key, startReceiver(o.t, 500).url, "", 1)[0] + "-1"
	o.ask("POST /v2/dlq/retry/{dlqId}", "")
	o.ask("DELETE /v2/dlq?count=1&cursor={cursor}", "")
	o.ask("POST /v2/dlq/retry?count=1&cursor={cursor}", "")
	for _, route := range []string{"POST /v2/dlq/retry/multi", "DELETE /v2/dlq/multi"} {
		o.ask(route, `{"dlqIds":["`+o.failMessages(o.key, startReceiver(o.t, 500).url, "", 1)[0]+`-1"]}`)
	}
	for _, route := range []string{"POST /v2/dlq/retry/bulk", "DELETE /v2/dlq/bulk"} {
		o.values["{actionId}"] = o.ask(route, `{"label":"1"}`)["actionId"].(string)
		o.ask("GET /v2/bulkActions/{actionId}", "")
	}
	o.values["{message}"] = o.publish(o.key, o.values["{url}"], "", inAnHour)
	o.ask("POST /v2/messages/{message}/retry", "")
	o.awaitFinal(o.key, o.values["{message}"])
	o.values["{message}"] = o.publish(o.key, o.values["{url}"], "", inAnHour)
	o.ask("DELETE /v2/messages?count=1&"+period, `{"messageId":"{message}"}`)

	for range 2 { // the second round is deduplicated
		o.ask("POST /v2/publish/{group}", "", inAnHour, "Upstash-Deduplication-Id: group")
		o.ask("POST /v2/batch", `[{"destination":"{url}","body":"text","queue":"queue","headers":{"Upstash-Delay":"1h","Upstash-Deduplication-Id":"a"}},`+
			`{"destination":"group","headers":{"Upstash-Delay":"1h","Upstash-Deduplication-Id":"b"}},{"destination":"{url}","headers":{"Upstash-Delay":"1h"}}]`)
	}
	_, refused := o.try("POST /v2/batch", qstashRequest{body: `[{"destination":"unknown"},{"destination":"{url}","headers":{"Upstash-Delay":"1h"}}]`})
	o.samples.Add("POST /v2/batch refused", refused)

	for _, route := range []string{
		"POST /v2/keys/rotate", "POST /v2/queues/{queue}/pause", "POST /v2/queues/{queue}/resume",
		"POST /v2/schedules/{schedule}/pause", "POST /v2/schedules/{schedule}/resume",
		"PATCH /v2/schedules/{schedule}/pause", "PATCH /v2/schedules/{schedule}/resume", "DELETE /v2/schedules/{schedule}",
		"POST /v2/flowControl/{flow}/pause", "POST /v2/flowControl/{flow}/resume", "POST /v2/flowControl/{flow}/resetRate",
		"POST /v2/flowControl/{flow}/pin?parallelism=3&rate=20&period=120", "POST /v2/flowControl/{flow}/unpin?parallelism=true&rate=true",
	} {
		o.ask(route, "")
	}
	o.ask("DELETE /v2/topics/{group}/endpoints", `{"endpoints":[{"name":"first"},{"url":"{url}/unnamed"}]}`)
	o.ask("DELETE /v2/topics/{group}", "")
	o.values["{queue}"] = "empty"
	o.ask("POST /v2/queues", `{"queueName":"empty"}`)
	o.ask("DELETE /v2/queues/{queue}", "")
}

// observeHeaders records the headers of a message that each route reads.
func (o *qstashObserver) observeHeaders() {
	invalid := strings.Repeat("?", 1100)
	common := append(qstashHeaders(o.values["{url}"]), inAnHour, "Upstash-Deduplication-Id: a", "Upstash-Content-Based-Deduplication: false",
		"Upstash-Hide-Headers: true")
	for route, own := range map[string][]string{
		"POST /v2/publish/{url}": {"Upstash-Not-Before: 1"}, "POST /v2/enqueue/{queue}/{url}": {"Upstash-Not-Before: 1"},
		"POST /v2/schedules/{url}": {"Upstash-Cron: " + rarely, "Upstash-Schedule-Id: bare", "Upstash-Queue-Name: queue"},
	} {
		valid := slices.Concat(common, own, []string{"Upstash-Deduplication-Id: " + route})
		o.ask(route, "", valid...)
		for _, header := range valid {
			// The fields header and callbackHeader show the others.
			if name, _, _ := strings.Cut(header, ": "); name != "Content-Type" && !strings.Contains(name, "-Forward-") {
				o.refuse(route, name, qstashRequest{headers: append(slices.Clone(valid), name+": "+invalid)})
			}
		}
	}
}

// observeRefusals repeats the first request of each route without a token, and for an unknown object.
func (o *qstashObserver) observeRefusals() {
	key := o.key
	for i, route := range slices.Sorted(maps.Keys(o.first)) {
		o.key = ""
		a, _ := o.try(route, o.first[route])
		o.items.Add(route, fmt.Sprint("no token ", a.status))
		if strings.HasPrefix(route, "GET ") && !strings.Contains(route, "{") {
			a, _ = o.try(route, qstashRequest{query: "qstash_token=" + key})
			o.items.Add(route+" ?qstash_token", fmt.Sprint(a.status))
		}
		if o.key = key; strings.Contains(route, "{") && !strings.Contains(route, "{url}") {
			a, _ = o.try(qstashPlaceholder.ReplaceAllString(route, fmt.Sprint("unknown-", i)), o.first[route])
			o.items.Add(route, fmt.Sprint("unknown ", a.status))
		}
	}
}

// checkComplete fails the test if a route, or a field or header in the dialect's source, would be
// missing from the list.
func (o *qstashObserver) checkComplete() {
	listed := "\n" + qstashPlaceholder.ReplaceAllString(o.items.String(), "{}")
	for _, r := range o.routesOf("/v2/keys") {
		if !strings.Contains(listed, "\n"+r.Method+" "+qstashPlaceholder.ReplaceAllString(r.Path, "{}")+":") {
			o.t.Errorf("the test does not use %s %s", r.Method, r.Path)
		}
	}
	files, err := filepath.Glob("internal/qstash/*.go")
	must.NoError(o.t, err)
	names := regexp.MustCompile(`json:"(\w+)|"(Upstash-[\w-]*\w)"`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		must.NoError(o.t, err)
		for _, m := range names.FindAllStringSubmatch(string(text), -1) {
			if !strings.Contains(listed, "."+m[1]+":") && !strings.Contains(listed, " "+m[2]+":") {
				o.t.Errorf("%s: no request or response of the test has %s", file, m[1]+m[2])
			}
		}
	}
}
