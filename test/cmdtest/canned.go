package cmdtest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// A CannedServer returns scripted API responses, so that command output is deterministic. The
// tests in test/e2e and api check the real server's responses.
type CannedServer struct {
	mu               sync.Mutex
	ResponsesByRoute map[string][]string // by "METHOD /path?query"; served in order, the last one repeats
	asked            []string
}

// ServeHTTP writes the next response, which is scripted as a status, a space and JSON.
func (c *CannedServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	AsHarepost(http.HandlerFunc(c.serve)).ServeHTTP(w, r)
}

// AsHarepost makes a stand-in for the API pass the checks by which commands recognize a server.
func AsHarepost(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Request-Id", "canned")
		if r.URL.Path == "/v1/openapi.json" {
			io.WriteString(w, `{"openapi":"3.1.0","info":{"title":"Harepost"}}`)
			return
		}
		h.ServeHTTP(w, r)
	})
}

func (c *CannedServer) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked = append(c.asked, strings.TrimSpace(r.Method+" "+r.URL.RequestURI()+" "+string(bytes.TrimSpace(body))))
	queue := c.ResponsesByRoute[r.Method+" "+r.URL.RequestURI()]
	if len(queue) == 0 {
		w.WriteHeader(http.StatusTeapot)
		fmt.Fprintf(w, `{"error":"the script has no answer to %s %s"}`, r.Method, r.URL.RequestURI())
		return
	}
	if len(queue) > 1 {
		c.ResponsesByRoute[r.Method+" "+r.URL.RequestURI()] = queue[1:]
	}
	status, text, _ := strings.Cut(queue[0], " ")
	if status == "429" || status == "503" {
		w.Header().Set("Retry-After", "7")
	}
	var code int
	fmt.Sscan(status, &code)
	w.WriteHeader(code)
	io.WriteString(w, text)
}

// TakeRequests returns the requests received since the last call.
func (c *CannedServer) TakeRequests() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	asked := c.asked
	c.asked = nil
	return asked
}

// CannedAPI serves prepared responses until the test ends, and returns the environment of
// commands that use it.
func CannedAPI(t *testing.T, responsesByRoute map[string][]string) (*CannedServer, []string) {
	t.Helper()
	api := &CannedServer{ResponsesByRoute: responsesByRoute}
	server := httptest.NewServer(api)
	t.Cleanup(server.Close)
	return api, []string{"HAREPOST_URL=" + server.URL, "HAREPOST_API_KEY=hp_live_test"}
}
