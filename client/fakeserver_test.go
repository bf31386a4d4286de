package client_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
)

// server replies with scripted responses over a real connection and records the requests.
type server struct {
	t         *testing.T
	url       string
	mu        sync.Mutex
	responses []response
	request   []request
}

type response struct {
	status int
	header string // one header, "Name: value"; empty: none
	body   string
}

type request struct {
	line          string // method and URI
	authorization string
	body          string
}

func serve(t *testing.T, responses ...response) *server {
	t.Helper()
	s := &server{t: t, responses: responses}
	h := httptest.NewServer(s)
	t.Cleanup(h.Close)
	s.url = h.URL
	return s
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		s.t.Errorf("read request: %v", err)
	}
	if len(body) > 0 && r.Header.Get("Content-Type") != "application/json" {
		s.t.Errorf("%s %s has Content-Type %q", r.Method, r.URL, r.Header.Get("Content-Type"))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.request = append(s.request, request{r.Method + " " + r.RequestURI, r.Header.Get("Authorization"), strings.TrimSuffix(string(body), "\n")})
	if len(s.responses) == 0 {
		s.t.Errorf("%s %s was not expected", r.Method, r.URL)
		w.WriteHeader(http.StatusTeapot)
		return
	}
	a := s.responses[0]
	s.responses = s.responses[1:]
	if name, value, ok := strings.Cut(a.header, ": "); ok {
		w.Header().Set(name, value)
	}
	if a.status == http.StatusNoContent {
		w.Header().Set("X-Request-Id", "1")
	}
	w.WriteHeader(a.status)
	io.WriteString(w, a.body)
}

func (s *server) client(o client.Options) *client.Client {
	s.t.Helper()
	c, err := client.New(s.url+"/", "hp_live_k", o)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.CloseIdleConnections)
	return c
}

// wants checks the recorded requests.
func (s *server) wants(want ...request) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.request, want) {
		s.t.Errorf("asked\n%+v, want\n%+v", s.request, want)
	}
}

func at(text string) time.Time {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		panic(err)
	}
	return t
}

func ptr[T any](v T) *T { return &v }

const key = "Bearer hp_live_k"

func same[T any](t *testing.T, got T, err error, want T) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%+v, want\n%+v", got, want)
	}
}
