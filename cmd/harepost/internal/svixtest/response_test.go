package svixtest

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

type object = map[string]any

// A response is an HTTP response, or one object in it. Its methods end the test if their check
// fails.
type response struct {
	t       *testing.T
	request string
	status  int
	header  http.Header
	body    string
	object  object
}

func (r response) require(ok bool, format string, args ...any) response {
	r.t.Helper()
	if !ok {
		r.t.Fatalf("%s\n%s\n%d %.1500s", fmt.Sprintf(format, args...), r.request, r.status, r.body)
	}
	return r
}

func (r response) is(status int) response {
	r.t.Helper()
	return r.require(r.status == status, "want status %d", status)
}

func (r response) fails(status int, code string) response {
	r.t.Helper()
	return r.is(status).has(`{"code":%q}`, code)
}

func (r response) notFound() {
	r.t.Helper()
	r.fails(404, "not_found")
}

// invalid requires a 422 whose first location begins with loc.
func (r response) invalid(loc ...any) response {
	r.t.Helper()
	got := r.is(422).objects("detail")[0].object["loc"].([]any)
	return r.require(len(got) >= len(loc) && slices.Equal(got[:len(loc)], loc), "want an error at %v", loc)
}

func (r response) mentions(text string) response {
	r.t.Helper()
	return r.require(strings.Contains(r.body, text), "want the text %q", text)
}

// has requires each member of a JSON object. An absent member counts as null.
func (r response) has(fields string, args ...any) response {
	r.t.Helper()
	var want object
	must(r.t, json.Unmarshal([]byte(fill(fields, args)), &want))
	return r.hasFields(want)
}

func (r response) hasFields(want object) response {
	r.t.Helper()
	for name, value := range want {
		r.require(reflect.DeepEqual(r.object[name], value), "%s is %v, want %v", name, r.object[name], value)
	}
	return r.require(r.object != nil, "want a JSON object")
}

func (r response) text(name string) string {
	r.t.Helper()
	text, ok := r.object[name].(string)
	r.require(ok, "%s is not a string", name)
	return text
}

var timeForm = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,6})?Z$`)

func (r response) time(name string) time.Time {
	r.t.Helper()
	at, err := time.Parse(time.RFC3339, r.text(name))
	r.require(err == nil && timeForm.MatchString(r.text(name)), "%s is not a time in UTC", name)
	return at
}

// field returns a nested object.
func (r response) field(name string) response {
	r.object, _ = r.object[name].(object)
	return r
}

func (r response) objects(name string) (items []response) {
	r.t.Helper()
	list, ok := r.object[name].([]any)
	r.require(ok, "%s is not a list", name)
	for _, item := range list {
		r.object, _ = item.(object)
		items = append(items, r)
	}
	return items
}

func (r response) items() []response {
	r.t.Helper()
	return r.objects("data")
}

func (r response) count(n int) response {
	r.t.Helper()
	return r.require(len(r.items()) == n, "got %d items, want %d", len(r.items()), n)
}

func (r response) only() response {
	r.t.Helper()
	return r.count(1).items()[0]
}

// keys returns the ids of a list's items, or the names of event types.
func (r response) keys() (keys []string) {
	r.t.Helper()
	for _, item := range r.items() {
		keys = append(keys, fmt.Sprint(cmp.Or(item.object["id"], item.object["name"])))
	}
	return keys
}

func (r response) lists(keys ...string) response {
	r.t.Helper()
	return r.require(slices.Equal(r.keys(), keys), "got the items %v, want %v", r.keys(), keys)
}

// checkConventions checks what the client libraries need of every response.
func (r response) checkConventions(method string) {
	r.t.Helper()
	r.require(r.header.Get("Access-Control-Allow-Origin") == "*", "the CORS header is missing")
	switch {
	case r.status == 204 || method == "HEAD" || method == "OPTIONS":
	case r.status == 422:
		r.require(len(r.objects("detail")) > 0, "the list of errors is empty")
		for _, e := range r.objects("detail") {
			e.checkPresent("loc msg type")
		}
	case r.status >= 300:
		r.require(r.text("code") != "" && r.text("detail") != "", "the error is empty")
	case r.object["done"] != nil:
		r.checkList()
	default:
		r.has(`{}`).checkObject()
	}
}

func (r response) checkList() {
	r.t.Helper()
	if keys := r.keys(); len(keys) > 0 {
		r.has(`{"iterator":%q,"prevIterator":"-%s"}`, keys[len(keys)-1], keys[0])
	} else {
		r.mentions(`"iterator"`).has(`{"iterator":null,"prevIterator":null}`)
	}
	for _, item := range r.items() {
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

func (r response) checkObject() {
	r.t.Helper()
	if r.object["id"] != nil {
		match := idForm.FindStringSubmatch(r.text("id"))
		r.require(match != nil && requiredFields[match[1]] != "", "the id is malformed")
		r.checkPresent(requiredFields[match[1]])
	} else if r.object["name"] != nil {
		r.checkPresent("description deprecated createdAt updatedAt")
	}
	for _, name := range []string{"createdAt", "updatedAt", "timestamp", "nextAttempt"} {
		if r.object[name] != nil {
			r.time(name)
		}
	}
	// Libraries 1.x and 2.x read different names.
	r.hasFields(object{"rateLimit": r.object["throttleRate"], "filterTypes": r.object["eventTypes"], "secret": nil})
}

func (r response) checkPresent(names string) {
	r.t.Helper()
	for name := range strings.FieldsSeq(names) {
		r.require(r.object[name] != nil, "%s is missing", name)
	}
}
