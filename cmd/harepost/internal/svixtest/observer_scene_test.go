package svixtest

import (
	"regexp"
	"strings"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// A scene is an organization with one object of each kind. It creates an object when a request first
// names it. It checks responses only against the OpenAPI document.
type scene struct {
	server *testServer
	org    svixuser.Resource
	target string // the endpoint's URL
	full   bool   // objects have their optional fields too
	values map[string]string
}

func newScene(s *testServer, target string) *scene {
	return &scene{server: s, org: s.newOrg(), target: target, values: map[string]string{}}
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

// expand replaces each word in braces with its value.
func (s *scene) expand(text string) string { return placeholder.ReplaceAllStringFunc(text, s.value) }

func (s *scene) value(name string) string {
	if s.values[name] == "" {
		s.values[name] = s.newValue(name)
	}
	return s.values[name]
}

func (s *scene) newValue(name string) string {
	switch name {
	case "{earlier}":
		return s.server.timeIn(-time.Hour)
	case "{soon}":
		return s.server.timeIn(time.Hour)
	case "{app}":
		return s.create("/app", "id", `"name":"Shop"`, appFields)
	case "{name}":
		return s.create("/event-type", "name", `"name":"order.paid","description":"An event"`, `"name":"order.paid",`+eventTypeFields)
	case "{endpoint}":
		url := svixuser.Member("url", s.target)
		return s.create("/app/{app}/endpoint", "id", url, url+","+endpointFields+secretAndHeaders)
	case "{webhook}":
		url := svixuser.Member("url", svixuser.UnusedURL)
		return s.create("/operational-webhook/endpoint", "id", url, url+","+operationalType(endpointFields)+secretAndHeaders)
	case "{msg}":
		s.value("{endpoint}")
		return s.create("/app/{app}/msg", "id", `"eventType":"order.paid","payload":{}`, messageFields)
	case "{inbox}":
		return s.create("/inbox", "id", `"name":"Code","provider":"github"`, `"uid":"code","rules":{"check":"token","header":"X-Token"},"secret":"a"`)
	case "{source}":
		source := s.call("POST", "/source", `{"name":"Code","type":"github","config":{"secret":"a"}}`)
		if s.full {
			s.call("PATCH", "/source/"+source.Text("id"), `{"uid":"code"}`)
		}
		s.org.At(source.Text("ingestUrl")).Post("", `{"unsigned":true}`) // for its log
		return source.Text("id")
	case "{forward}": // an endpoint of the source
		url := svixuser.Member("url", s.target)
		return s.create("/source/{source}/endpoint", "id", url, url+","+endpointFields+secretAndHeaders)
	case "{poller}":
		id := s.call("POST", "/app/{app}/endpoint", `{"polling":true}`).Text("id")
		s.values["{polled}"] = s.call("POST", "/app/{app}/msg", `{"eventType":"order.paid","payload":{}}`).Text("id")
		return id
	case "{polled}":
		s.value("{poller}")
		return s.values[name]
	case "{consumer}":
		s.call("POST", "/app/{app}/poller/{poller}/consumer/worker/seek", `{"after":"{earlier}"}`)
		return "worker"
	case "{body}", "{signature}", "{timestamp_ms}": // variables of an inbox's rules
		return name
	case "{task}":
		id := s.call("POST", "/app/{app}/endpoint/{endpoint}/replay-missing", `{"since":"{soon}"}`).Text("id")
		must.NoError(s.org.T, harness.Poll(cmdtest.Context(s.org.T), time.Millisecond, func() (bool, error) {
			return s.call("GET", "/background-task/"+id, "").Text("status") != "running", nil
		}))
		return id
	case "{attempt}":
		return s.awaitAttempts(1)[0].Text("id")
	}
	s.org.T.Fatalf("a scene has no %s", name)
	return ""
}

// create posts an object with its bare or its full members, and returns the response's field key.
func (s *scene) create(path, key, bare, full string) string {
	if s.full {
		bare = full
	}
	return s.call("POST", path, "{"+bare+"}").Text(key)
}

func (s *scene) awaitAttempts(n int) (attempts []svixuser.Response) {
	must.NoError(s.org.T, harness.Poll(cmdtest.Context(s.org.T), time.Millisecond, func() (bool, error) {
		attempts = s.call("GET", "/app/{app}/attempt/msg/{msg}", "").Items()
		return len(attempts) >= n, nil
	}))
	s.org.AwaitViews()
	return attempts
}

// call makes a request with the organization's token.
func (s *scene) call(method, path, body string, headers ...string) svixuser.Response {
	return s.callAs(s.org.Token, method, path, body, headers...)
}

func (s *scene) callAs(token, method, path, body string, headers ...string) svixuser.Response {
	caller, isIngest := s.org.As(token), strings.HasPrefix(path, "/source")
	if isIngest {
		caller.Path = "/ingest/api/v1"
	}
	res, err := caller.Try(method, s.expand(path), s.expand(body), headers...)
	must.NoError(s.org.T, err)
	if isIngest { // it has no document
		return res
	}
	return res.Documented()
}

// customerToken returns a token of the application, with all capabilities.
func (s *scene) customerToken() string {
	return s.call("POST", "/auth/app-portal-access/{app}", "").Text("token")
}

// fill creates every object.
func (s *scene) fill() *scene {
	s.expand("{name} {webhook} {attempt} {task}")
	return s
}
