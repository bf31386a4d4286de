package svixuser

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// A Resource is a path of the API together with a token. Its methods take paths below it. A body is
// a format string if arguments follow it.
type Resource struct {
	T              *testing.T
	address        string
	Path           string
	ID             string
	Token          string
	idempotencyKey string
	Retry503       bool // repeat requests while a cluster has no leader

	// AwaitViews waits until all views of a server in the test's process are current. AwaitAttempts
	// and Settle end with it. It does nothing for other servers.
	AwaitViews func()
}

// httpClient follows no redirect, and keeps no connection that a restart could break.
var httpClient = &http.Client{
	Timeout:       cmdtest.Timeout,
	Transport:     &http.Transport{DisableKeepAlives: true, ExpectContinueTimeout: cmdtest.Timeout},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

func APIAt(t *testing.T, address, token string) Resource {
	return Resource{T: t, address: address, Path: "/api/v1", Token: token, AwaitViews: func() {}}
}

func (r Resource) As(token string) Resource    { r.Token = token; return r }
func (r Resource) Keyed(key string) Resource   { r.idempotencyKey = key; return r }
func (r Resource) Via(address string) Resource { r.address = address; return r }
func (r Resource) Root() Resource              { r.Path = ""; return r }
func (r Resource) Org() Resource               { r.Path = "/api/v1"; return r }
func (r Resource) Admin() Resource             { return r.Root().As(AdminToken) }

func (r Resource) Child(collection, id string) Resource {
	r.Path, r.ID, r.idempotencyKey = r.Path+collection+"/"+id, id, ""
	return r
}

// Try makes a request without any check, so any goroutine may call it. Headers are names and values
// in turn.
func (r Resource) Try(method, path, body string, headers ...string) (Response, error) {
	res := Response{T: r.T, Request: fmt.Sprintf("%s %s%s %.300s", method, r.Path, path, body)}
	res.method, res.target, res.sent = method, r.Path+path, body
	req, err := http.NewRequestWithContext(r.T.Context(), method, "http://"+r.address+r.Path+path, strings.NewReader(body))
	if err != nil {
		return res, err
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	if r.Token != "" {
		req.Header.Set("Authorization", "Bearer "+r.Token)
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
	res.Status, res.Header, res.Body = got.StatusCode, got.Header, string(text)
	if err == nil && len(text) > 0 && strings.Contains(got.Header.Get("Content-Type"), "json") {
		err = json.Unmarshal(text, &res.Object)
	}
	return res, err
}

// Do makes a request, and checks the rules that hold for every response of the API.
func (r Resource) Do(method, path, body string, headers ...string) (res Response) {
	r.T.Helper()
	var err error
	WaitFor(r.T, "a response other than 503 to "+r.Path+path, func() bool {
		res, err = r.Try(method, path, body, headers...)
		return !r.Retry503 || res.Status != 503
	})
	must.NoError(r.T, err)
	if strings.Contains(r.Path+path, "/api/v1") && !strings.HasPrefix(r.Path, "/ingest/") {
		res.checkConventions()
	}
	return res
}

func fill(text string, args []any) string {
	if len(args) == 0 {
		return text
	}
	return fmt.Sprintf(text, args...)
}

// Read makes a GET request that must succeed.
func (r Resource) Read(path string) Response {
	r.T.Helper()
	return r.Get(path).Is(200)
}

func (r Resource) Get(path string) Response {
	r.T.Helper()
	return r.Do("GET", path, "")
}

func (r Resource) Delete(path string) Response {
	r.T.Helper()
	return r.Do("DELETE", path, "")
}

func (r Resource) Post(path, body string, args ...any) Response {
	r.T.Helper()
	return r.Do("POST", path, fill(body, args))
}

func (r Resource) Put(path, body string, args ...any) Response {
	r.T.Helper()
	return r.Do("PUT", path, fill(body, args))
}

func (r Resource) Patch(path, body string, args ...any) Response {
	r.T.Helper()
	return r.Do("PATCH", path, fill(body, args))
}

// Create posts an object with the given JSON members and returns the new resource.
func (r Resource) Create(collection string, status int, members ...string) Resource {
	r.T.Helper()
	return r.Child(collection, r.Post(collection, "{%s}", strings.Join(members, ",")).Is(status).Text("id"))
}

func Member(name, value string) string { return fmt.Sprintf("%q:%q", name, value) }

func (r Resource) NewApp(members ...string) Resource {
	r.T.Helper()
	return r.Create("/app", 201, append(members, `"name":"Shop"`)...)
}

// UnusedURL is for endpoints that get no request. The tests' name server does not know its host.
const UnusedURL = "https://shop.example.test/hooks"

func (r Resource) NewEndpoint(url string, members ...string) Resource {
	r.T.Helper()
	return r.Create("/endpoint", 201, append(members, Member("url", url))...)
}

func (r Resource) NewEventTypes(names ...string) {
	r.T.Helper()
	for _, name := range names {
		r.Post("/event-type", `{"name":%q,"description":"An event"}`, name).Is(201)
	}
}

const Payload = `{"invoice":"in_1","total":1200}`

// Send creates a message of an application.
func (r Resource) Send(eventType string, members ...string) Resource {
	r.T.Helper()
	return r.Create("/msg", 202, append(members, Member("eventType", eventType), `"payload":`+Payload)...)
}

// Deliver is send followed by settle.
func (r Resource) Deliver(eventType string, members ...string) Resource {
	r.T.Helper()
	msg := r.Send(eventType, members...)
	r.Settle()
	return msg
}

// Resend sends a message to an endpoint again.
func (r Resource) Resend(endpoint Resource) {
	r.T.Helper()
	r.Post("/endpoint/"+endpoint.ID+"/resend", "").Is(202).Has(`{}`)
}

// Secret returns an endpoint's secret.
func (r Resource) Secret() string {
	r.T.Helper()
	return r.Read("/secret").Text("key")
}

// CustomerToken returns a token of an application.
func (r Resource) CustomerToken(members ...string) string {
	r.T.Helper()
	return r.Org().Post("/auth/app-portal-access/"+r.ID, "{%s}", strings.Join(members, ",")).Is(200).Text("token")
}

// Attempts returns the list of attempts of a message or an endpoint.
func (r Resource) Attempts() Resource {
	app, collection := path.Split(path.Dir(r.Path))
	r.Path = app + "attempt/" + collection + "/" + r.ID
	return r
}

// AwaitAttempts waits until a message or an endpoint has n attempts, and returns them newest first.
func (r Resource) AwaitAttempts(n int) (list Response) {
	r.T.Helper()
	WaitFor(r.T, fmt.Sprint(n, " attempts of ", r.ID), func() bool {
		list = r.Attempts().Read("?limit=250")
		return len(list.Items()) >= n
	})
	r.AwaitViews()
	return list.Count(n)
}

// Settle waits until the server has no pending delivery. A request that has not arrived by then is
// never sent.
func (r Resource) Settle() {
	r.T.Helper()
	WaitFor(r.T, "all deliveries to end", func() bool { return r.Metric("harepost_deliveries_pending") == 0 })
	r.AwaitViews()
}

func (r Resource) Metric(name string) (value float64) {
	r.T.Helper()
	_, rest, _ := strings.Cut(r.Admin().Read("/metrics").Body, "\n"+name+" ")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		r.T.Fatalf("read the metric %s: %v", name, err)
	}
	return value
}

// CheckPaging walks a list forward and back. The query ends with "?" or "&".
func (r Resource) CheckPaging(query string, want []string, limits ...int) {
	r.T.Helper()
	for _, limit := range limits {
		first := fmt.Sprint(query, "limit=", limit)
		pages := slices.Collect(slices.Chunk(want, limit))
		var page Response
		next := first
		for i, keys := range pages {
			page = r.Read(next).Lists(keys...).Has(`{"done":%t}`, i == len(pages)-1)
			next = first + "&iterator=" + page.Text("iterator")
		}
		r.Read(next).Lists().Has(`{"done":true}`)
		for i, keys := range slices.Backward(pages[:len(pages)-1]) {
			page = r.Read(first+"&iterator="+page.Text("prevIterator")).Lists(keys...).Has(`{"done":%t}`, i == 0)
		}
		r.Read(first + "&iterator=" + page.Text("prevIterator")).Lists().Has(`{"done":true}`)
	}
	r.Get(query+"limit=300").Invalid("query", "limit")
	r.Get(query + "iterator=not%20valid!").Is(422)
}

// CheckPatches applies each patch, and checks that it changes the named fields and no others.
func (r Resource) CheckPatches(patches ...string) {
	r.T.Helper()
	aliases := map[string]string{
		"rateLimit": "throttleRate", "throttleRate": "rateLimit",
		"eventTypes": "filterTypes", "filterTypes": "eventTypes",
	}
	want := r.Read("").Object
	delete(want, "updatedAt")
	delete(want, "featureFlags") // derived from featureFlag
	for _, patch := range patches {
		var changes Object
		must.NoError(r.T, json.Unmarshal([]byte(patch), &changes))
		for name, value := range changes {
			want[name] = value
			if alias, ok := aliases[name]; ok {
				want[alias] = value
			}
		}
		patched := r.Do("PATCH", "", patch).Is(200).HasFields(want)
		r.Read("").HasFields(patched.Object)
	}
}

// CheckUIDs checks the rules for uids in a collection. Required is the JSON member that each body
// needs.
func (r Resource) CheckUIDs(collection, prefix, required string) {
	r.T.Helper()
	const body = `{%s,"uid":%q}`
	claim := func() Resource { return r.Create(collection, 201, required, `"uid":"One_1.a-b"`) }
	owner, other := claim(), r.Create(collection, 201, required)
	r.Post(collection, body, required, "One_1.a-b").Fails(409, "conflict")
	other.Put("", body, required, "One_1.a-b").Fails(409, "conflict")
	other.Patch("", `{"uid":"One_1.a-b"}`).Fails(409, "conflict")
	owner.Put("", body, required, "One_1.a-b").Is(200)
	byUID := r.Child(collection, "One_1.a-b")
	for _, release := range []func(){
		func() { byUID.Delete("").Is(204) },
		func() { byUID.Put("", body, required, "two").Is(200) },
		func() { owner.Put("", "{%s}", required).Is(200).Has(`{"uid":null}`) },
		func() { byUID.Patch("", `{"uid":null}`).Is(200) },
	} {
		byUID.Read("").Has(`{"id":%q}`, owner.ID)
		release()
		byUID.Get("").NotFound()
		owner = claim()
	}
	r.Post(collection, body, required, strings.Repeat("u", 256)).Is(201)
	for _, uid := range []string{"", "a b", "a/b", "é", prefix + "x", strings.Repeat("u", 257)} {
		r.Post(collection, body, required, uid).Invalid("body", "uid")
	}
}

func Reversed(keys []string) []string {
	keys = slices.Clone(keys)
	slices.Reverse(keys)
	return keys
}

// CreateBody returns a valid body for the route that creates an application, an endpoint or a message.
func CreateBody(route string) string {
	return map[string]string{
		"app": `{"name":"Shop"}`, "endpoint": `{"url":"` + UnusedURL + `","disabled":true}`, "msg": `{"eventType":"a","payload":{"n":1}}`,
	}[path.Base(route)]
}

// CreateRoutes returns the routes of CreateBody, with their statuses.
func CreateRoutes(org Resource) map[string]int {
	app := "/app/" + org.NewApp().ID
	return map[string]int{"/app": 201, app + "/endpoint": 201, app + "/msg": 202}
}

// DefaultOrg returns the default organization, with a token that the server has signed.
func DefaultOrg(t *testing.T, address string) Resource {
	t.Helper()
	org := APIAt(t, address, "")
	org.Retry503 = true
	return org.As(org.Admin().Post("/v1/svix/token", `{}`).Text("token"))
}
