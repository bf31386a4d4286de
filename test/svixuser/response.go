package svixuser

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/api/apitest"
	"github.com/harepost/harepost/test/must"
)

type Object = map[string]any

// A Response is an HTTP response, or one object in it. Its methods end the test if their check
// fails.
type Response struct {
	T       *testing.T
	Request string
	Status  int
	Header  http.Header
	Body    string
	Object  Object

	method, target, sent string // of the request
}

func (r Response) Require(ok bool, format string, args ...any) Response {
	r.T.Helper()
	if !ok {
		r.T.Fatalf("%s\n%s\n%d %.1500s", fmt.Sprintf(format, args...), r.Request, r.Status, r.Body)
	}
	return r
}

func (r Response) Is(status int) Response {
	r.T.Helper()
	return r.Require(r.Status == status, "want status %d", status)
}

func (r Response) Fails(status int, code string) Response {
	r.T.Helper()
	return r.Is(status).Has(`{"code":%q}`, code)
}

func (r Response) NotFound() {
	r.T.Helper()
	r.Fails(404, "not_found")
}

// Invalid requires a 422 whose first location begins with loc.
func (r Response) Invalid(loc ...any) Response {
	r.T.Helper()
	got := r.Is(422).Objects("detail")[0].Object["loc"].([]any)
	return r.Require(len(got) >= len(loc) && slices.Equal(got[:len(loc)], loc), "want an error at %v", loc)
}

func (r Response) Mentions(text string) Response {
	r.T.Helper()
	return r.Require(strings.Contains(r.Body, text), "want the text %q", text)
}

// Has requires each member of a JSON object. An absent member counts as null.
func (r Response) Has(fields string, args ...any) Response {
	r.T.Helper()
	var want Object
	must.NoError(r.T, json.Unmarshal([]byte(fill(fields, args)), &want))
	return r.HasFields(want)
}

func (r Response) HasFields(want Object) Response {
	r.T.Helper()
	for name, value := range want {
		r.Require(reflect.DeepEqual(r.Object[name], value), "%s is %v, want %v", name, r.Object[name], value)
	}
	return r.Require(r.Object != nil, "want a JSON object")
}

func (r Response) Text(name string) string {
	r.T.Helper()
	text, ok := r.Object[name].(string)
	r.Require(ok, "%s is not a string", name)
	return text
}

func (r Response) Time(name string) time.Time {
	r.T.Helper()
	at, err := time.Parse(time.RFC3339, r.Text(name))
	r.Require(err == nil, "%s is not a time", name)
	return at
}

// Field returns a nested object.
func (r Response) Field(name string) Response {
	r.Object, _ = r.Object[name].(Object)
	return r
}

func (r Response) Objects(name string) (items []Response) {
	r.T.Helper()
	list, ok := r.Object[name].([]any)
	r.Require(ok, "%s is not a list", name)
	for _, item := range list {
		r.Object, _ = item.(Object)
		items = append(items, r)
	}
	return items
}

func (r Response) Items() []Response {
	r.T.Helper()
	return r.Objects("data")
}

func (r Response) Count(n int) Response {
	r.T.Helper()
	return r.Require(len(r.Items()) == n, "got %d items, want %d", len(r.Items()), n)
}

func (r Response) Only() Response {
	r.T.Helper()
	return r.Count(1).Items()[0]
}

// Keys returns the ids of a list's items, or the names of event types.
func (r Response) Keys() (keys []string) {
	r.T.Helper()
	for _, item := range r.Items() {
		keys = append(keys, fmt.Sprint(cmp.Or(item.Object["id"], item.Object["name"])))
	}
	return keys
}

func (r Response) Lists(keys ...string) Response {
	r.T.Helper()
	return r.Require(slices.Equal(r.Keys(), keys), "got the items %v, want %v", r.Keys(), keys)
}

// Documented checks the response against the OpenAPI document of /api/v1, and the request too if it
// was accepted.
func (r Response) Documented() Response {
	r.T.Helper()
	document, err := apitest.Svix()
	must.NoError(r.T, err)
	if r.Status < 300 {
		must.NoError(r.T, document.CheckRequest(r.method, r.target, []byte(r.sent)))
	}
	must.NoError(r.T, document.Check(r.method, r.target, r.Status, r.Header, []byte(r.Body)))
	return r
}

// checkConventions checks the document, and what else the client libraries need of every response.
func (r Response) checkConventions() {
	r.T.Helper()
	if r.Documented().Object == nil {
		return
	}
	items := []Response{r}
	if r.Object["done"] != nil {
		items = r.Items()
		if keys := r.Keys(); len(keys) > 0 {
			r.Has(`{"iterator":%q,"prevIterator":"-%s"}`, keys[len(keys)-1], keys[0])
		} else {
			r.Has(`{"iterator":null,"prevIterator":null}`)
		}
	}
	for _, item := range items { // libraries 1.x and 2.x read different names
		if item.Object["type"] != "pollingEndpoint" { // only 2.x has destinations
			item.HasFields(Object{"rateLimit": item.Object["throttleRate"], "filterTypes": item.Object["eventTypes"]})
		}
	}
}
