package scenario

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// A strictSvix has only the routes and fields of Svix's server that the scenario may use. Any other
// request fails the test. Its responses are chunked, as they may be behind a proxy.
type strictSvix struct {
	t         *testing.T
	url       string
	client    *http.Client
	onMessage func(number int) // optional
	sending   sync.WaitGroup

	mu        sync.Mutex
	endpoints map[string][]string // by the application's uid
	keys      map[string]bool     // idempotency keys and event ids
	messages  int
	failures  []map[string]any // the attempts that got no response
}

// startStrictSvix starts a server that trusts the PEM certificates in ca.
func startStrictSvix(t *testing.T, ca []byte) *strictSvix {
	roots, err := load.CertPool(string(ca))
	must.NoError(t, err)
	s := &strictSvix{t: t, endpoints: map[string][]string{}, keys: map[string]bool{}}
	s.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	routes := http.NewServeMux()
	routes.HandleFunc("POST /api/v1/app", s.createApp)
	routes.HandleFunc("DELETE /api/v1/app/{app}", s.deleteApp)
	routes.HandleFunc("POST /api/v1/app/{app}/endpoint", s.createEndpoint)
	routes.HandleFunc("POST /api/v1/app/{app}/msg", s.createMessage)
	routes.HandleFunc("GET /api/v1/app/{app}/msg/{msg}/endpoint", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"data":[]}`) })
	routes.HandleFunc("GET /api/v1/app/{app}/attempt/msg/{msg}", func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode(map[string]any{"data": s.failures})
	})
	routes.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("Svix has no route %s %s", r.Method, r.URL)
		w.WriteHeader(http.StatusNotFound)
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer token" && strings.HasPrefix(r.URL.Path, "/api/v1/") {
			http.Error(w, `{"code":"authentication_failed","detail":"Incorrect authentication credentials."}`, http.StatusUnauthorized)
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		routes.ServeHTTP(w, r)
	}))
	t.Cleanup(func() { server.Close(); s.sending.Wait(); s.client.CloseIdleConnections() })
	s.url = server.URL
	return s
}

func (s *strictSvix) accept(w http.ResponseWriter, r *http.Request, fields any, status int) {
	dec := json.NewDecoder(r.Body)
	dec.DisallowUnknownFields()
	if err := dec.Decode(fields); err != nil {
		s.t.Errorf("%s: %v", r.URL, err)
	}
	w.WriteHeader(status)
	w.(http.Flusher).Flush()
	io.WriteString(w, `{"id":"1"}`)
}

func (s *strictSvix) createApp(w http.ResponseWriter, r *http.Request) {
	var app struct{ Name, UID string }
	s.accept(w, r, &app, http.StatusCreated)
	s.endpoints[app.UID] = nil
}

func (s *strictSvix) deleteApp(w http.ResponseWriter, r *http.Request) {
	delete(s.endpoints, r.PathValue("app"))
	w.WriteHeader(http.StatusNoContent)
}

func (s *strictSvix) createEndpoint(w http.ResponseWriter, r *http.Request) {
	var endpoint struct{ URL, UID string }
	s.accept(w, r, &endpoint, http.StatusCreated)
	s.endpoints[r.PathValue("app")] = append(s.endpoints[r.PathValue("app")], endpoint.URL)
}

func (s *strictSvix) createMessage(w http.ResponseWriter, r *http.Request) {
	var m struct {
		EventType, EventID string
		Payload            json.RawMessage
	}
	s.accept(w, r, &m, http.StatusAccepted)
	for _, key := range []string{r.Header.Get("Idempotency-Key"), m.EventID} {
		if key != "" {
			s.keys[key] = true
		}
	}
	if s.messages++; s.onMessage != nil {
		s.onMessage(s.messages)
	}
	for _, url := range s.endpoints[r.PathValue("app")] {
		s.sending.Go(func() { s.deliver(url, m.Payload) })
	}
}

// deliver makes up to two attempts.
func (s *strictSvix) deliver(url string, payload []byte) {
	for range 2 {
		resp, err := s.client.Post(url, "application/json", bytes.NewReader(payload))
		if err != nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.failures = append(s.failures, map[string]any{"status": 2, "response": err.Error()})
			return
		}
		if resp.Body.Close() != nil || resp.StatusCode == http.StatusOK {
			return
		}
	}
}

// wantNoApplications fails the test if the scenario has left any.
func (s *strictSvix) wantNoApplications() {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.endpoints) > 0 || s.messages == 0 {
		s.t.Errorf("%d applications are left after %d messages", len(s.endpoints), s.messages)
	}
}

const (
	smallSaaSApplications = 12
	// smallSaaSFirstMessages precede the load: the test delivery, and one for each application.
	smallSaaSFirstMessages = 1 + smallSaaSApplications
)

// smallSaaS returns a short scenario for a server at --url, and the certificate to trust.
func smallSaaS(t *testing.T) (*SaaS, []byte) {
	a := &SaaS{Options: smallOptions(t), Applications: smallSaaSApplications, Rate: 100, Connections: 4, Payload: load.FixedSize(300)}
	a.Keys, a.ReceiverCA = []string{"token"}, filepath.Join(t.TempDir(), "ca.pem")
	must.NoError(t, SaveReceiverCA(a.ReceiverCA))
	ca, err := os.ReadFile(a.ReceiverCA)
	must.NoError(t, err)
	return a, ca
}

func TestSaaSDrivesAnyServerWithSvixRoutes(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	for _, listen := range []string{"", "0.0.0.0"} {
		a, ca := smallSaaS(t)
		server := startStrictSvix(t, ca)
		a.URL, a.ReceiverListen, a.Duration = server.url, listen, time.Second
		r, err := bench.Measure(t.Context(), a)
		must.NoError(t, err)
		server.wantNoApplications()
		if want := 2 * (server.messages - smallSaaSFirstMessages); len(server.keys) != want || want == 0 {
			t.Errorf("%d idempotency keys and event ids, want %d", len(server.keys), want)
		}
		if v := r.Rounds[0].Values; v[report.Arrived] != v[report.Accepted] || v[report.Failed]+v[report.Strangers] > 0 {
			t.Errorf("%v, first failure %q", v, r.Rounds[0].FirstFailure)
		}
	}
}

func TestSaaSRemovesItsApplicationsWhenInterrupted(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	a, ca := smallSaaS(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	server := startStrictSvix(t, ca)
	server.onMessage = func(number int) {
		if number > smallSaaSFirstMessages {
			interrupt()
		}
	}
	a.URL, a.Duration = server.url, time.Hour
	if _, err := bench.Measure(ctx, a); err == nil {
		t.Error("an interrupted measurement reports success")
	}
	server.wantNoApplications()
}

func TestSaaSNamesTheAuthorityThatTheServerLacks(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	a, _ := smallSaaS(t)
	server := startStrictSvix(t, nil)
	a.URL = server.url
	if _, err := bench.Measure(t.Context(), a); err == nil || !strings.Contains(err.Error(), "trusts the certificate authority in "+a.ReceiverCA+", for Harepost with --egress-ca") {
		t.Errorf("Measure returned %v", err)
	}
	server.wantNoApplications()
}

func TestSaaSSendsNoKeyToAnotherKindOfServer(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if key := r.Header.Get("Authorization"); key != "" {
			t.Errorf("%s got %q", r.URL, key)
		}
		http.Error(w, "sign in", http.StatusUnauthorized)
	}))
	defer other.Close()
	a, _ := smallSaaS(t)
	a.URL = other.URL
	if _, err := bench.Measure(t.Context(), a); err == nil || !strings.Contains(err.Error(), "the key was not sent") {
		t.Errorf("Measure returned %v", err)
	}
}

func TestSaaSNamesTheFlagThatIsWrong(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	a, ca := smallSaaS(t)
	a.URL, a.Keys = startStrictSvix(t, ca).url, []string{"wrong"}
	if _, err := bench.Measure(t.Context(), a); err == nil || !strings.HasSuffix(err.Error(), "check --api-key") {
		t.Errorf("with a wrong key: %v", err)
	}
	a.ReceiverCA += ".mistyped"
	if _, err := bench.Measure(t.Context(), a); err == nil || !strings.Contains(err.Error(), "--receiver-ca") {
		t.Errorf("with a missing certificate: %v", err)
	}
}
