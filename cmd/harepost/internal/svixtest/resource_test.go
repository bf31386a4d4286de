package svixtest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
)

// A resource is a path of the API together with a token. Its methods take paths below it. A body is
// a format string if arguments follow it.
type resource struct {
	t              *testing.T
	address        string
	path           string
	id             string
	token          string
	idempotencyKey string
	retry503       bool // repeat requests while a cluster has no leader
}

// httpClient follows no redirect, and keeps no connection that a restart could break.
var httpClient = &http.Client{
	Timeout:       patience,
	Transport:     &http.Transport{DisableKeepAlives: true, ExpectContinueTimeout: patience},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

func apiAt(t *testing.T, address, token string) resource {
	return resource{t: t, address: address, path: "/api/v1", token: token}
}

func (r resource) as(token string) resource    { r.token = token; return r }
func (r resource) keyed(key string) resource   { r.idempotencyKey = key; return r }
func (r resource) via(address string) resource { r.address = address; return r }
func (r resource) root() resource              { r.path = ""; return r }
func (r resource) org() resource               { r.path = "/api/v1"; return r }
func (r resource) admin() resource             { return r.root().as(adminToken) }

func (r resource) child(collection, id string) resource {
	r.path, r.id, r.idempotencyKey = r.path+collection+"/"+id, id, ""
	return r
}

// try makes a request without any check, so any goroutine may call it. Headers are names and values
// in turn.
func (r resource) try(method, path, body string, headers ...string) (response, error) {
	res := response{t: r.t, request: fmt.Sprintf("%s %s%s %.300s", method, r.path, path, body)}
	req, err := http.NewRequestWithContext(r.t.Context(), method, "http://"+r.address+r.path+path, strings.NewReader(body))
	if err != nil {
		return res, err
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	if r.token != "" {
		req.Header.Set("Authorization", "Bearer "+r.token)
	}
	if r.idempotencyKey != "" {
		req.Header.Set("Idempotency-Key", r.idempotencyKey)
	}
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	got, err := httpClient.Do(req)
	if err != nil {
		return res, err
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	res.status, res.header, res.body = got.StatusCode, got.Header, string(text)
	if err == nil && len(text) > 0 && strings.Contains(got.Header.Get("Content-Type"), "json") {
		err = json.Unmarshal(text, &res.object)
	}
	return res, err
}

// do makes a request, and checks the rules that hold for every response of the API.
func (r resource) do(method, path, body string, headers ...string) (res response) {
	r.t.Helper()
	var err error
	waitFor(r.t, "a response other than 503 to "+r.path+path, func() bool {
		res, err = r.try(method, path, body, headers...)
		return !r.retry503 || res.status != 503
	})
	must(r.t, err)
	if strings.Contains(r.path+path, "/api/v1") {
		res.checkConventions(method)
	}
	return res
}

func fill(text string, args []any) string {
	if len(args) == 0 {
		return text
	}
	return fmt.Sprintf(text, args...)
}

// read makes a GET request that must succeed.
func (r resource) read(path string) response {
	r.t.Helper()
	return r.get(path).is(200)
}

func (r resource) get(path string) response {
	r.t.Helper()
	return r.do("GET", path, "")
}

func (r resource) delete(path string) response {
	r.t.Helper()
	return r.do("DELETE", path, "")
}

func (r resource) post(path, body string, args ...any) response {
	r.t.Helper()
	return r.do("POST", path, fill(body, args))
}

func (r resource) put(path, body string, args ...any) response {
	r.t.Helper()
	return r.do("PUT", path, fill(body, args))
}

func (r resource) patch(path, body string, args ...any) response {
	r.t.Helper()
	return r.do("PATCH", path, fill(body, args))
}

// create posts an object with the given JSON members and returns the new resource.
func (r resource) create(collection string, status int, members ...string) resource {
	r.t.Helper()
	return r.child(collection, r.post(collection, "{%s}", strings.Join(members, ",")).is(status).text("id"))
}

func member(name, value string) string { return fmt.Sprintf("%q:%q", name, value) }

func (r resource) newApp(members ...string) resource {
	r.t.Helper()
	return r.create("/app", 201, append(members, `"name":"Shop"`)...)
}

// unusedURL is for endpoints that get no request. The tests' name server does not know its host.
const unusedURL = "https://shop.example.test/hooks"

func (r resource) newEndpoint(url string, members ...string) resource {
	r.t.Helper()
	return r.create("/endpoint", 201, append(members, member("url", url))...)
}

func (r resource) newEventTypes(names ...string) {
	r.t.Helper()
	for _, name := range names {
		r.post("/event-type", `{"name":%q,"description":"An event"}`, name).is(201)
	}
}

const payload = `{"invoice":"in_1","total":1200}`

// send creates a message of an application.
func (r resource) send(eventType string, members ...string) resource {
	r.t.Helper()
	return r.create("/msg", 202, append(members, member("eventType", eventType), `"payload":`+payload)...)
}

// deliver is send followed by settle.
func (r resource) deliver(eventType string, members ...string) resource {
	r.t.Helper()
	msg := r.send(eventType, members...)
	r.settle()
	return msg
}

// resend sends a message to an endpoint again.
func (r resource) resend(endpoint resource) {
	r.t.Helper()
	r.post("/endpoint/"+endpoint.id+"/resend", "").is(202).has(`{}`)
}

// secret returns an endpoint's secret.
func (r resource) secret() string {
	r.t.Helper()
	return r.read("/secret").text("key")
}

// customerToken returns a token of an application.
func (r resource) customerToken(members ...string) string {
	r.t.Helper()
	return r.org().post("/auth/app-portal-access/"+r.id, "{%s}", strings.Join(members, ",")).is(200).text("token")
}

// attempts returns the list of attempts of a message or an endpoint.
func (r resource) attempts() resource {
	app, collection := path.Split(path.Dir(r.path))
	r.path = app + "attempt/" + collection + "/" + r.id
	return r
}

// awaitAttempts waits until a message or an endpoint has n attempts, and returns them newest first.
func (r resource) awaitAttempts(n int) (list response) {
	r.t.Helper()
	waitFor(r.t, fmt.Sprint(n, " attempts of ", r.id), func() bool {
		list = r.attempts().read("?limit=250")
		return len(list.items()) >= n
	})
	return list.count(n)
}

// settle waits until the server has no pending delivery. A request that has not arrived by then is
// never sent.
func (r resource) settle() {
	r.t.Helper()
	waitFor(r.t, "all deliveries to end", func() bool { return r.metric("harepost_deliveries_pending") == 0 })
}

func (r resource) metric(name string) (value float64) {
	r.t.Helper()
	_, rest, _ := strings.Cut(r.admin().read("/metrics").body, "\n"+name+" ")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		r.t.Fatalf("read the metric %s: %v", name, err)
	}
	return value
}

// checkPaging walks a list forward and back. The query ends with "?" or "&".
func (r resource) checkPaging(query string, want []string, limits ...int) {
	r.t.Helper()
	for _, limit := range limits {
		first := fmt.Sprint(query, "limit=", limit)
		pages := slices.Collect(slices.Chunk(want, limit))
		var page response
		next := first
		for i, keys := range pages {
			page = r.read(next).lists(keys...).has(`{"done":%t}`, i == len(pages)-1)
			next = first + "&iterator=" + page.text("iterator")
		}
		r.read(next).lists().has(`{"done":true}`)
		for i, keys := range slices.Backward(pages[:len(pages)-1]) {
			page = r.read(first+"&iterator="+page.text("prevIterator")).lists(keys...).has(`{"done":%t}`, i == 0)
		}
		r.read(first + "&iterator=" + page.text("prevIterator")).lists().has(`{"done":true}`)
	}
	r.get(query+"limit=300").invalid("query", "limit")
	r.get(query + "iterator=not%20valid!").is(422)
}

// checkPatches applies each patch, and checks that it changes the named fields and no others.
func (r resource) checkPatches(patches ...string) {
	r.t.Helper()
	aliases := map[string]string{
		"rateLimit": "throttleRate", "throttleRate": "rateLimit",
		"eventTypes": "filterTypes", "filterTypes": "eventTypes",
	}
	want := r.read("").object
	delete(want, "updatedAt")
	delete(want, "featureFlags") // derived from featureFlag
	for _, patch := range patches {
		var changes object
		must(r.t, json.Unmarshal([]byte(patch), &changes))
		for name, value := range changes {
			want[name] = value
			if alias, ok := aliases[name]; ok {
				want[alias] = value
			}
		}
		patched := r.do("PATCH", "", patch).is(200).hasFields(want)
		r.read("").hasFields(patched.object)
	}
}

// checkUIDs checks the rules for uids in a collection. Required is the JSON member that each body
// needs.
func (r resource) checkUIDs(collection, prefix, required string) {
	r.t.Helper()
	const body = `{%s,"uid":%q}`
	claim := func() resource { return r.create(collection, 201, required, `"uid":"One_1.a-b"`) }
	owner, other := claim(), r.create(collection, 201, required)
	r.post(collection, body, required, "One_1.a-b").fails(409, "conflict")
	other.put("", body, required, "One_1.a-b").fails(409, "conflict")
	other.patch("", `{"uid":"One_1.a-b"}`).fails(409, "conflict")
	owner.put("", body, required, "One_1.a-b").is(200)
	byUID := r.child(collection, "One_1.a-b")
	for _, release := range []func(){
		func() { byUID.delete("").is(204) },
		func() { byUID.put("", body, required, "two").is(200) },
		func() { byUID.put("", "{%s}", required).is(200).has(`{"uid":null}`) },
		func() { byUID.patch("", `{"uid":null}`).is(200) },
	} {
		byUID.read("").has(`{"id":%q}`, owner.id)
		release()
		byUID.get("").notFound()
		owner = claim()
	}
	r.post(collection, body, required, strings.Repeat("u", 256)).is(201)
	for _, uid := range []string{"", "a b", "a/b", "é", prefix + "x", strings.Repeat("u", 257)} {
		r.post(collection, body, required, uid).invalid("body", "uid")
	}
}

func reversed(keys []string) []string {
	keys = slices.Clone(keys)
	slices.Reverse(keys)
	return keys
}
