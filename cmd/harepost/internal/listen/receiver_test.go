package listen

import (
	"net/http/httptest"
	"strings"
	"testing"
)

// The body of a deliberate failure says that it is deliberate and does not claim success.
func TestListenResponseBodyMatchesStatus(t *testing.T) {
	f := func(status int, want string) {
		t.Helper()
		w := httptest.NewRecorder()
		Response{Status: status}.plain().write(w)
		if got := strings.TrimSpace(w.Body.String()); w.Code != status || got != want {
			t.Errorf("configured status %d: got %d %s, want %s", status, w.Code, got, want)
		}
	}
	f(200, `{"received":true}`)
	f(202, `{"received":true}`)
	f(204, "")
	f(302, `{"error":"refused on purpose"}`)
	f(404, `{"error":"refused on purpose"}`)
	f(503, `{"error":"refused on purpose"}`)
}
