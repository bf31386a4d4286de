package remote

import (
	"net/http"
	"testing"
)

func FuzzRefusal(f *testing.F) {
	f.Add(`{"detail":[{"loc":["body","url"],"msg":"no"},{"loc":[]}]}`, "99999999999")
	f.Add(`{"detail":"no"}`, "Sat, 01 Jan 2000 00:01:00 GMT")
	f.Fuzz(func(t *testing.T, body, retryAfter string) {
		e := newRefusal(&http.Response{StatusCode: 429, Header: http.Header{"Retry-After": {retryAfter}}}, []byte(body), true)
		if e.RetryAfter < 0 {
			t.Errorf("Retry-After %q is %s", retryAfter, e.RetryAfter)
		}
	})
}
