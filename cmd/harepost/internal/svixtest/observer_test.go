package svixtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/api/apitest"
	"github.com/harepost/harepost/test/expected"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// TestSvixServerReadsWhatItsDocumentHas sends the examples of svixRoutes to a server. The server must
// read each of their fields and parameters, and the OpenAPI document must have them, and every response.
func TestSvixServerReadsWhatItsDocumentHas(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	s, _ := serve(t, svixuser.Retries("1h"), "--endpoints-per-app", strconv.Itoa(observedEndpointsPerApp))
	o := &observer{t: t, server: s, target: svixuser.NewReceiver(t, 200).URL, items: expected.Items{}}
	o.stored = o.storedScenes()
	for _, r := range svixRoutes() {
		o.observeRoute(r)
	}
	o.observeErrors()
	o.checkDocumented()
}

func TestEverySvixRouteHasExamples(t *testing.T) {
	known := map[string]bool{}
	for _, r := range svixRoutes() {
		known[placeholder.ReplaceAllString(strings.Replace(r.name, " ", " /api/v1", 1), "{}")] = true
	}
	document, err := apitest.Svix()
	must.NoError(t, err)
	routes := document.Operations()
	delete(routes, "GET /api/v1/openapi.json") // its fields are those of OpenAPI
	for name := range routes {
		if !known[placeholder.ReplaceAllString(name, "{}")] {
			t.Errorf("%s has no examples: add it to svixRoutes", name)
		}
	}
	must.Equal(t, "routes in the document, and in svixRoutes", len(routes), len(known))
}

const observedEndpointsPerApp = 3

// opaqueFields hold the user's own names and values.
var opaqueFields = []string{"extraHeaders", "extraParams", "filter", "headers", "metadata", "payload", "schemas", "spec", "variables"}

// An observer makes requests, and records what the responses show. The server ignores unknown fields
// and parameters, so one counts as read only if an invalid value is refused.
//
//	POST /source: 201, repeated 409 conflict, no token 401 authentication_failed
//	POST /source body .uid: string, returned
//	POST /source 201 .uid: may be null, string
//	errors 409 .code: string
type observer struct {
	t       *testing.T
	server  *testServer
	target  string   // of a receiver that accepts every request
	stored  []*scene // for all reads
	items   expected.Items
	samples expected.Samples
}

func (o *observer) newScene() *scene { return newScene(o.server, o.target) }

// storedScenes returns scenes in which each optional field is once null and once set. One message
// has a planned retry; the other is delivered and resent.
func (o *observer) storedScenes() []*scene {
	full, bare := newScene(o.server, svixuser.NewReceiver(o.t, 500).URL), o.newScene().fill()
	full.full = true
	if bare.call("POST", "/app/{app}/msg/{msg}/endpoint/{endpoint}/resend", "").Status < 300 {
		bare.awaitAttempts(2)
	}
	return []*scene{full.fill(), bare}
}

// scenes returns the scenes for one valid request. A change gets a new scene.
func (o *observer) scenes(method string) []*scene {
	if method == "GET" {
		return o.stored
	}
	return []*scene{o.newScene()}
}

// record adds a response's status as a fact of an item, after a label for the request. It keeps the
// body as a sample: errors have the same fields on every route.
func (o *observer) record(r route, item, label string, res svixuser.Response) {
	code, _ := res.Object["code"].(string)
	o.items.Add(strings.TrimSpace(r.name+" "+item), strings.TrimSpace(fmt.Sprint(label, " ", res.Status, " ", code)))
	switch {
	case res.Object == nil:
	case res.Status >= 400:
		o.samples.Add(fmt.Sprint("errors ", res.Status), res.Object)
	default:
		o.samples.Add(fmt.Sprint(r.name, " ", res.Status), res.Object)
	}
}

// send makes a valid request and records it. It repeats a change, which shows conflicts.
func (o *observer) send(r route, s *scene, item, label, query, body string) svixuser.Response {
	method, path, _ := strings.Cut(r.name, " ")
	res := s.call(method, path+query, body)
	o.record(r, item, label, res)
	if method != "GET" && body == r.firstBody() {
		o.record(r, item, label+" repeated", s.call(method, path+query, body))
	}
	return res
}

func (r route) firstBody() string {
	if len(r.bodies) == 0 {
		return ""
	}
	return r.bodies[0]
}

func (o *observer) observeRoute(r route) {
	if len(r.bodies) == 0 {
		r.bodies = []string{""}
	}
	method, _, _ := strings.Cut(r.name, " ")
	for _, body := range r.bodies {
		for _, s := range o.scenes(method) {
			res := o.send(r, s, "", "", "", body)
			if res.Status >= 300 && res.Status != r.status {
				o.t.Errorf("%s refuses its example: %s\n%d %s", r.name, res.Request, res.Status, res.Body)
				delete(o.items, r.name)
				return
			}
			s.values["{iterator}"], _ = res.Object["iterator"].(string) // leads to an empty page
			o.observeFields(r, s, body, res)
		}
	}
	o.observeQuery(r)
	o.observeCallers(r)
	o.observeUnknownObject(r)
	o.observeInvalidBodies(r)
}

// observeFields records the fields of a valid body that the server reads, and those that it returns.
func (o *observer) observeFields(r route, s *scene, body string, res svixuser.Response) {
	if body == "" {
		return
	}
	method, path, _ := strings.Cut(r.name, " ")
	var root svixuser.Object
	must.NoError(o.t, json.Unmarshal([]byte(s.expand(body)), &root))
	var visit func(parent svixuser.Object, location ...any)
	visit = func(parent svixuser.Object, location ...any) {
		for _, name := range slices.Sorted(maps.Keys(parent)) {
			value, at := parent[name], append(slices.Clone(location), name)
			item := r.name + " " + fieldPath(at)
			if o.items[item] == nil {
				parent[name] = []any{[]any{}} // has the wrong type for every field
				text, err := json.Marshal(root)
				must.NoError(o.t, err)
				parent[name] = value
				if !refuses(s.call(method, path, string(text)), at) {
					o.t.Errorf("%s ignores %s of its example", r.name, fieldPath(at))
					continue
				}
			}
			o.items.Add(item, expected.TypeOf(value))
			if len(at) == 2 && reflect.DeepEqual(res.Object[name], value) {
				o.items.Add(item, "returned")
			}
			if nested, ok := value.(svixuser.Object); ok && name != "data" && !slices.Contains(opaqueFields, name) {
				visit(nested, at...)
			}
		}
	}
	visit(root, "body")
}

// fieldPath formats the location of a violation, as in "body .application.uid".
func fieldPath(location []any) string {
	path := fmt.Sprint(location[0], " ")
	for _, name := range location[1:] {
		path += fmt.Sprint(".", name)
	}
	return strings.TrimSpace(path)
}

// violations returns the locations that a 422 names.
func violations(r svixuser.Response) (locations [][]any) {
	list, _ := r.Object["detail"].([]any)
	for _, violation := range list {
		fields, _ := violation.(svixuser.Object)
		if location, _ := fields["loc"].([]any); len(location) > 0 {
			locations = append(locations, location)
		}
	}
	return locations
}

// refuses reports whether the response names a violation at or below a location.
func refuses(r svixuser.Response, at []any) bool {
	return slices.ContainsFunc(violations(r), func(location []any) bool {
		return len(location) >= len(at) && slices.Equal(location[:len(at)], at)
	})
}

// observeQuery records the responses to each parameter, and to an invalid value for it.
func (o *observer) observeQuery(r route) {
	method, path, _ := strings.Cut(r.name, " ")
	for parameter := range strings.FieldsFuncSeq(r.query, func(c rune) bool { return c == '&' }) {
		name, value, _ := strings.Cut(parameter, "=")
		if o.items[r.name+" ?"+name] == nil {
			res := o.scenes(method)[0].call(method, path+"?"+name+"=not+valid", r.firstBody())
			if res.Status < 400 {
				o.t.Errorf("%s ignores the parameter %s of its example", r.name, name)
				continue
			}
			o.record(r, "?"+name, "invalid", res)
		}
		for _, s := range o.scenes(method) {
			o.send(r, s, "?"+name, value, "?"+parameter, r.firstBody())
		}
	}
}

// observeCallers records the responses to callers without the organization's token.
func (o *observer) observeCallers(r route) {
	method, path, _ := strings.Cut(r.name, " ")
	s := o.scenes(method)[0]
	if method == "GET" {
		s = o.stored[1] // a feature flag hides the other scene's event type from customers
		o.record(r, "", "HEAD", s.call("HEAD", path, ""))
	}
	o.record(r, "", "no token", s.callAs("", method, path, r.firstBody()))
	o.record(r, "", "application's token", s.callAs(s.customerToken(), method, path, r.firstBody()))
}

// idPrefixes has the prefix of each kind of id in a path.
var idPrefixes = map[string]string{
	"{app}": "app_", "{endpoint}": "ep_", "{webhook}": "ep_", "{msg}": "msg_", "{attempt}": "atmpt_", "{name}": "name_",
	"{inbox}": "app_", "{poller}": "ep_", "{polled}": "msg_", "{source}": "src_", "{forward}": "ep_",
}

// observeUnknownObject records the responses when the path's last object does not exist. A PUT may
// create it.
func (o *observer) observeUnknownObject(r route) {
	method, path, _ := strings.Cut(r.name, " ")
	names := placeholder.FindAllString(path, -1)
	if len(names) == 0 {
		return
	}
	last := names[len(names)-1]
	bodies := []string{r.firstBody()}
	if method == "PUT" {
		bodies = r.bodies
	}
	for _, body := range bodies {
		id := idPrefixes[last] + "2HXdeT0SXhqT7zQBZRmQSxoW6me"
		o.record(r, "", "unknown id", o.scenes(method)[0].call(method, strings.Replace(path, last, id, 1), body))
		o.record(r, "", "unknown uid", o.scenes(method)[0].call(method, strings.Replace(path, last, "unknown", 1), body))
	}
}

// observeInvalidBodies records the required fields, and the responses to bodies that are refused.
func (o *observer) observeInvalidBodies(r route) {
	if r.firstBody() == "" {
		return
	}
	method, path, _ := strings.Cut(r.name, " ")
	s := o.newScene()
	o.record(r, "body", "malformed", s.call(method, path, "{"))
	for _, body := range r.refused {
		o.record(r, "body", "refused", s.call(method, path, body))
	}
	res := s.call(method, path, "{}")
	for _, location := range violations(res) {
		o.items.Add(r.name+" body", "requires"+strings.TrimPrefix(fieldPath(location), "body"))
		o.samples.Add("errors 422", res.Object)
	}
}

// checkDocumented checks that the OpenAPI document has each field and parameter that the server reads.
func (o *observer) checkDocumented() {
	document, err := apitest.Svix()
	must.NoError(o.t, err)
	documented := document.Inputs()
	parameters := strings.NewReplacer("{webhook}", "{endpoint}", "{poller}", "{endpoint}", "{inbox}", "{app}")
	for item := range o.items {
		name := parameters.Replace(strings.Replace(item, " ", " /api/v1", 1))
		if !slices.Contains(documented, name) && (strings.Contains(item, " body .") || strings.Contains(item, " ?")) {
			o.t.Errorf("the OpenAPI document lacks %s", name)
		}
	}
}

// observeErrors records the errors that need more than one request, or belong to no route.
func (o *observer) observeErrors() {
	s := o.newScene()
	last := func(name, label string, times int, body string, headers ...string) {
		method, path, _ := strings.Cut(name, " ")
		var res svixuser.Response
		for range times {
			res = s.call(method, path, body, headers...)
		}
		o.record(route{name: "errors"}, "", label, res)
	}
	last("GET /unknown", "unknown route", 1, "")
	last("DELETE /app", "unknown method", 1, "")
	last("POST /app", "large body", 1, strings.Repeat(" ", 3<<20), "Expect", "100-continue")
	s.call("DELETE", "/app/{app}/msg/{msg}/content", "")
	last("POST /app/{app}/msg/{msg}/endpoint/{endpoint}/resend", "expunged payload", 1, "")
	last("POST /app/{app}/endpoint", "too many endpoints", observedEndpointsPerApp, "{"+exampleURL+"}")
	const testEvents = 25 // above the burst, and what a slow machine regains meanwhile
	last("POST /app/{app}/endpoint/{endpoint}/send-test", "too many test events", testEvents, `{"eventType":"svix.ping"}`)
}
