package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/api/apitest"
	"github.com/harepost/harepost/test/expected"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// The OpenAPI documents show that a route and its fields exist. This test shows which values the
// server accepts, also those that it ignores. The list has one line for each field of each example,
// with the kinds of values that got a 2xx:
//
//	PATCH /v1/queues/{queue} .name: null, other, own, text
func TestAcceptedRequestsAreAsExpected(t *testing.T) {
	t.Parallel()
	native, err := theDocument()
	must.NoError(t, err)
	svix, err := apitest.Svix()
	must.NoError(t, err)
	c := &corpus{
		t: t, w: startWorld(t, "--dev"), documented: append(native.Inputs(), svix.Inputs()...),
		target: svixuser.Listen(t, func(http.ResponseWriter, *http.Request) {}),
	}
	accepted := expected.Items{}
	for _, example := range corpusExamples {
		c.vary(example, accepted)
	}
	for _, request := range corpusRequests {
		if _, ok := c.newScene().send(request); ok {
			accepted.Add(request)
		}
	}
	expected.File(t, "requests.txt", accepted.String())
}

// fieldValues are tried in every field, beside the values that stored objects have in it.
var fieldValues = map[string]any{
	"null": nil, "empty": "", "text": "text", "zero": 0, "one": 1, "true": true, "list": []any{}, "object": map[string]any{},
}

// A corpus sends requests to one server.
type corpus struct {
	t          *testing.T
	w          *world
	target     string   // the URL of a receiver
	documented []string // the inputs in the OpenAPI documents
	scenes     int
}

func (c *corpus) exchange(method, path, token, body string) (status int, response []byte) {
	resp, response, err := exchange(c.t.Context(), c.w.client, method, c.w.server.URL+path, token, body, jsonContent)
	must.NoError(c.t, err)
	return resp.StatusCode, response
}

// vary sends the variations of an example, and adds those that are accepted.
func (c *corpus) vary(example string, accepted expected.Items) {
	at := strings.Index(example, " {")
	route, body := example[:at], example[at+1:]
	if _, ok := c.newScene().send(example); !ok {
		c.t.Errorf("the server refuses the example %s", example)
		return
	}
	other := c.newScene().read(route)
	try := func(s *corpusScene, item, kind string, body any) {
		text, err := json.Marshal(body)
		must.NoError(c.t, err)
		if _, ok := s.send(route + " " + string(text)); ok {
			accepted.Add(route+" "+item, kind)
		}
	}
	if s := c.newScene(); other != nil {
		try(s, "as it was read", "own", s.read(route))
		try(s, "as it was read", "other", other)
	}
	for _, field := range c.fieldsOf(route, body, other) {
		s, values := c.newScene(), maps.Clone(fieldValues)
		if value, has := other[field]; has {
			values["own"], values["other"] = s.read(route)[field], value
			if strings.Contains(route, "PATCH ") {
				try(c.newScene(), "."+field+" alone", "other", map[string]any{field: value})
			}
		}
		for _, kind := range slices.Sorted(maps.Keys(values)) {
			try(s, "."+field, kind, c.withField(body, field, values[kind]))
		}
	}
}

var (
	wordInBraces    = regexp.MustCompile(`\{\w+\}`)
	documentedField = regexp.MustCompile(`^\w+ (\S+) body \.(\w+(\.\w+)?)$`)
)

// fieldsOf returns the fields that the server knows for a route's kind of object: those of the example,
// of the stored object, and of the documented requests to its path and to its collection.
func (c *corpus) fieldsOf(route, example string, stored map[string]any) []string {
	var given map[string]any
	must.NoError(c.t, json.Unmarshal([]byte(example), &given))
	fields := slices.AppendSeq(slices.Collect(maps.Keys(given)), maps.Keys(stored))
	for name, value := range given {
		nested, _ := value.(map[string]any)
		for inner := range nested {
			fields = append(fields, name+"."+inner)
		}
	}
	own := route[strings.Index(route, "/"):]
	for _, item := range c.documented {
		if m := documentedField.FindStringSubmatch(item); m != nil {
			pattern := wordInBraces.ReplaceAllString(m[1], "*")
			isOwn, _ := path.Match(pattern, own)
			isOfCollection, _ := path.Match(pattern+"/*", own)
			if isOwn || isOfCollection && !strings.HasPrefix(route, "POST ") {
				fields = append(fields, m[2])
			}
		}
	}
	slices.Sort(fields)
	return slices.Compact(fields)
}

// withField returns the example with a value in a field, which may be nested, as in delivery.jitter.
func (c *corpus) withField(example, field string, value any) (body map[string]any) {
	must.NoError(c.t, json.Unmarshal([]byte(example), &body))
	outer, inner, isNested := strings.Cut(field, ".")
	if isNested {
		nested := map[string]any{}
		given, _ := body[outer].(map[string]any)
		maps.Copy(nested, given)
		nested[inner], value = value, nested
	}
	body[outer] = value
	return body
}

// A corpusScene is an account. It creates an object when a request first names it.
type corpusScene struct {
	*corpus
	key    string
	values map[string]string // by their words in braces
}

func (c *corpus) newScene() *corpusScene {
	c.scenes++
	s := &corpusScene{corpus: c, values: map[string]string{
		"{target}": c.target, "{unique}": fmt.Sprint("name", c.scenes), "{earlier}": time.Now().Add(-time.Hour).Format(time.RFC3339),
	}}
	account, ok := s.send(`POST /v1/accounts {"name":"{unique}"}`)
	must.Equal(c.t, "an account is created", ok, true)
	s.key, s.values["{account}"] = account["api_key"].(string), account["account_id"].(string)
	return s
}

func (s *corpusScene) expand(text string) string {
	return wordInBraces.ReplaceAllStringFunc(text, func(word string) string {
		if object, isObject := corpusObjects[word]; isObject && s.values[word] == "" {
			created, _ := s.send(object.request)
			s.values[word] = fmt.Sprint(created[object.idField])
		}
		if value, known := s.values[word]; known {
			return value
		}
		return word
	})
}

// send makes a request of the corpus, and reports whether it is accepted. A conflict may come from the
// scene's earlier requests, so such a request is repeated in a new scene.
func (s *corpusScene) send(request string) (response map[string]any, ok bool) {
	status, response := s.do(request)
	if status == http.StatusConflict || status == http.StatusTooManyRequests {
		status, response = s.newScene().do(request)
	}
	return response, status/100 == 2
}

func (s *corpusScene) do(request string) (status int, response map[string]any) {
	request, isCustomers := strings.CutPrefix(s.expand(request), asCustomer)
	method, rest, _ := strings.Cut(request, " ")
	target, body, _ := strings.Cut(rest, " ")
	token := s.key
	if isCustomers {
		token = s.expand("{portal}")
	} else if strings.HasPrefix(target, "/v1/accounts") {
		token = worldAdminToken
	}
	status, text := s.exchange(method, target, token, body)
	_ = json.Unmarshal(text, &response) // it stays nil unless the response is an object
	return status, response
}

// read returns the object that a PUT or PATCH changes, with an endpoint's secret, or nil.
func (s *corpusScene) read(route string) map[string]any {
	target := route[strings.Index(route, "/"):]
	object, ok := s.send("GET " + target)
	if !ok || strings.HasPrefix(route, "POST ") {
		return nil
	}
	if secret, ok := s.send("GET " + target + "/secret"); ok {
		object["secret"] = secret["key"]
	}
	if _, has := object["uid"]; has {
		object["uid"] = nil // a copy of it would conflict
	}
	return object
}
