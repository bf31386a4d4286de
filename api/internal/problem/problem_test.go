package problem

import (
	"testing"
	"time"

	"github.com/valyala/fasthttp"
)

// Retry-After is in whole seconds and never too early.
func TestRetryAfter(t *testing.T) {
	f := func(d time.Duration, want string) {
		t.Helper()
		var ctx fasthttp.RequestCtx
		(&Problem{Status: 503, Message: "x", RetryAfter: d}).SetHeaders(&ctx)
		if got := string(ctx.Response.Header.Peek("Retry-After")); got != want {
			t.Errorf("%s: %q, want %q", d, got, want)
		}
	}
	f(0, "")
	f(time.Nanosecond, "1")
	f(time.Second, "1")
	f(time.Second+1, "2")
	f(1500*time.Millisecond, "2")
	f(time.Minute, "60")
}
