package api

import (
	"encoding/json/v2"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/harepost/harepost/api/apitest"
	"github.com/harepost/harepost/api/internal/console"
	"github.com/harepost/harepost/api/internal/svix"
)

// Most tests send their requests over TCP to a complete server, which delivers to a loopback
// receiver.

const timeForm = `2\d{3}-\d\d-\d\dT\d\d:\d\d:\d\dZ`

// A response is an HTTP response whose body has been read.
type response struct {
	t      testing.TB
	what   string
	status int
	header http.Header
	body   string
}

// do makes a request. headers are "Name: value".
func (s *testServer) do(method, path, key, body string, headers ...string) *response {
	s.t.Helper()
	req, err := http.NewRequest(method, "http://"+s.addr+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	if key != "" {
		req.Header.Set("Authorization", "Bearer "+key)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Set(name, value)
	}
	resp, err := s.client.Do(req)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, path, err)
	}
	// The pages are not part of the API, and the mirror has no document of its own.
	if !strings.HasPrefix(path, console.Root) && !strings.HasPrefix(path, svix.MirrorRoot) {
		checkDocumented(s.t, method, path, resp, b)
	}
	if isSvix(path) && resp.StatusCode < 300 {
		if err := checkerOf(s.t, path).CheckRequest(method, path, []byte(body)); err != nil {
			s.t.Error(err)
		}
	}
	return &response{t: s.t, what: method + " " + path, status: resp.StatusCode, header: resp.Header, body: string(b)}
}

// openAPIChecker returns the checker for the OpenAPI document.
var openAPIChecker = sync.OnceValues(func() (*apitest.Checker, error) { return apitest.New(OpenAPI()) })

// checkerOf returns the checker for the document that describes a path.
func checkerOf(t testing.TB, path string) *apitest.Checker {
	t.Helper()
	load := openAPIChecker
	if isSvix(path) {
		load = apitest.Svix
	}
	c, err := load()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func isQStash(path string) bool { return strings.HasPrefix(strings.TrimPrefix(path, "/hooks"), "/v2/") }

func isIngest(path string) bool { return strings.HasPrefix(path, "/ingest/api/v1/") }

func isInbox(path string) bool { return strings.HasPrefix(path, "/in/") }

func isSvix(path string) bool { return strings.HasPrefix(strings.TrimLeft(path, "/"), "api/v1/") }

// checkDocumented checks a response against the OpenAPI document.
func checkDocumented(t testing.TB, method, path string, resp *http.Response, body []byte) {
	t.Helper()
	if resp.StatusCode == http.StatusFound && resp.Header.Get("Location") == "console" {
		return // the bare address is a page
	}
	if isQStash(path) || isIngest(path) || isInbox(path) {
		return // they have no OpenAPI document
	}
	if err := checkerOf(t, path).Check(method, path, resp.StatusCode, resp.Header, body); err != nil {
		t.Error(err)
	}
}

// want checks the status and returns the body as an object.
func (a *response) want(status int) map[string]any {
	a.t.Helper()
	if a.status != status {
		a.t.Fatalf("%s: %d %s, want %d", a.what, a.status, a.body, status)
	}
	if status == http.StatusNoContent {
		return nil
	}
	if got := a.header.Get("Content-Type"); got != "application/json" {
		a.t.Errorf("%s: Content-Type %q", a.what, got)
	}
	var object map[string]any
	if err := json.Unmarshal([]byte(a.body), &object); err != nil {
		a.t.Fatalf("%s: %v in %s", a.what, err, a.body)
	}
	return object
}

// refused checks an error response's status and shape, and that its body contains words.
func (a *response) refused(status int, words ...string) map[string]any {
	a.t.Helper()
	object := a.want(status)
	if text, ok := object["error"].(string); !ok || text == "" {
		a.t.Errorf("%s: no error in %s", a.what, a.body)
	}
	if a.header.Get("X-Request-Id") == "" {
		a.t.Errorf("%s: no X-Request-Id", a.what)
	}
	for _, w := range words {
		if !strings.Contains(a.body, w) {
			a.t.Errorf("%s: %s, want %q in it", a.what, a.body, w)
		}
	}
	return object
}

// wantBody matches the whole body against a regular expression.
func (a *response) wantBody(pattern string) {
	a.t.Helper()
	if !regexp.MustCompile("^" + strings.ReplaceAll(pattern, "TIME", timeForm) + "\n$").MatchString(a.body) {
		a.t.Errorf("%s:\n got %s\nwant %s", a.what, a.body, pattern)
	}
}

// fields checks that an object has exactly these members.
func fields(t *testing.T, what string, object any, want ...string) {
	t.Helper()
	m, ok := object.(map[string]any)
	if !ok {
		t.Errorf("%s is %v, not an object", what, object)
		return
	}
	var got []string
	for name := range m {
		got = append(got, name)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("%s has %v, want %v", what, got, want)
	}
}

// startDev starts a server with --dev and an account, whose key it returns.
func startDev(t *testing.T) (*testServer, string) {
	s := startServer(t, Options{Dev: true}, nil)
	return s, s.account()
}

// sendOK sends and returns the queue_id.
func (s *testServer) sendOK(key, body string) string {
	s.t.Helper()
	return s.do("POST", "/v1/send", key, body).want(202)["queue_id"].(string)
}
