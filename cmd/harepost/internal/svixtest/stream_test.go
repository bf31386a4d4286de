package svixtest

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// crashesInStream responds with 200, and breaks the connection before the end of its body.
func crashesInStream(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	_, _ = io.WriteString(w, "step 1")
	w.(http.Flusher).Flush()
	panic(http.ErrAbortHandler)
}

func TestOnlyTheHandlerOfAnInboxMustEndItsStream(t *testing.T) {
	s, org := serve(t, svixuser.Retries("none"))
	url := svixuser.Listen(t, crashesInStream)

	in := s.newAccount().NewInbox("none")
	handler := in.NewEndpoint(url)
	in.Public.Do("POST", "", "{}").Is(200)
	handler.AwaitAttempts(1).Items()[0].Has(`{"status":2,"responseStatusCode":0}`).Mentions("connection_reset: the target began a 2xx response")

	app := org.NewApp()
	app.NewEndpoint(url)
	app.Send("a").AwaitAttempts(1).Items()[0].Has(`{"status":0,"responseStatusCode":200,"response":"step 1"}`)
}

func TestStatusDecidesAtARestrictedEndpointOfAnInbox(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"), "--portal-egress-allow=127.0.0.0/8")
	in := s.newAccount().NewInbox("none")
	ep := in.NewEndpoint(svixuser.Listen(t, crashesInStream))
	ep.Patch("", `{"restricted":true}`).Is(200)
	in.Public.Do("POST", "", "{}").Is(200)
	ep.AwaitAttempts(1).Items()[0].Has(`{"status":0,"responseStatusCode":200}`)
}

// The body is longer than an endpoint's may be.
func TestStreamOfAnInboxHandlerIsReadToItsEnd(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	in, written := s.newAccount().NewInbox("none"), make(chan error, 1)
	handler := in.NewEndpoint(svixuser.Listen(t, func(w http.ResponseWriter, _ *http.Request) {
		_, err := io.WriteString(w, strings.Repeat("x", 20<<20))
		written <- err
	}))
	in.Public.Do("POST", "", "{}").Is(200)
	must.NoError(t, <-written)
	handler.AwaitAttempts(1).Items()[0].Has(`{"status":0,"responseStatusCode":200,"response":%q}`, strings.Repeat("x", 20_000))
}
