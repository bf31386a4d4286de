package svixuser

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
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
	must(r.T, json.Unmarshal([]byte(fill(fields, args)), &want))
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

var timeForm = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,6})?Z$`)

func (r Response) Time(name string) time.Time {
	r.T.Helper()
	at, err := time.Parse(time.RFC3339, r.Text(name))
	r.Require(err == nil && timeForm.MatchString(r.Text(name)), "%s is not a time in UTC", name)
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

// checkConventions checks what the client libraries need of every response.
func (r Response) checkConventions(method string) {
	r.T.Helper()
	r.Require(r.Header.Get("Access-Control-Allow-Origin") == "*", "the CORS header is missing")
	switch {
	case r.Status == 204 || method == "HEAD" || method == "OPTIONS":
	case r.Status == 422:
		r.Require(len(r.Objects("detail")) > 0, "the list of errors is empty")
		for _, e := range r.Objects("detail") {
			e.checkPresent("loc msg type")
		}
	case r.Status >= 300:
		r.Require(r.Text("code") != "" && r.Text("detail") != "", "the error is empty")
	case r.Object["done"] != nil:
		r.checkList()
	default:
		r.Has(`{}`).checkObject()
	}
}

func (r Response) checkList() {
	r.T.Helper()
	if keys := r.Keys(); len(keys) > 0 {
		r.Has(`{"iterator":%q,"prevIterator":"-%s"}`, keys[len(keys)-1], keys[0])
	} else {
		r.Mentions(`"iterator"`).Has(`{"iterator":null,"prevIterator":null}`)
	}
	for _, item := range r.Items() {
		item.checkObject()
	}
}

var (
	idForm = regexp.MustCompile(`^([a-z]+)_[0-9A-Za-z]{27}$`)

	// requiredFields are the fields that the libraries require, by the prefix of the object's id.
	requiredFields = map[string]string{
		"app":   "name metadata createdAt updatedAt",
		"ep":    "url description version createdAt updatedAt",
		"msg":   "eventType payload timestamp",
		"atmpt": "msgId endpointId timestamp url status statusText responseStatusCode responseDurationMs response triggerType",
		"qtask": "status task updatedAt",
	}
)

func (r Response) checkObject() {
	r.T.Helper()
	if r.Object["id"] != nil {
		match := idForm.FindStringSubmatch(r.Text("id"))
		r.Require(match != nil && requiredFields[match[1]] != "", "the id is malformed")
		r.checkPresent(requiredFields[match[1]])
	} else if r.Object["name"] != nil {
		r.checkPresent("description deprecated createdAt updatedAt")
	}
	for _, name := range []string{"createdAt", "updatedAt", "timestamp", "nextAttempt"} {
		if r.Object[name] != nil {
			r.Time(name)
		}
	}
	// Libraries 1.x and 2.x read different names.
	r.HasFields(Object{"rateLimit": r.Object["throttleRate"], "filterTypes": r.Object["eventTypes"], "secret": nil})
}

func (r Response) checkPresent(names string) {
	r.T.Helper()
	for name := range strings.FieldsSeq(names) {
		r.Require(r.Object[name] != nil, "%s is missing", name)
	}
}
