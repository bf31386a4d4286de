package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
)

// serveAt serves h until the test ends, and returns its URL.
func serveAt(t *testing.T, h http.Handler) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

// keyless returns a receiver that responds with body to everything, and must not get a key.
func keyless(t *testing.T, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Errorf("%s %s has sent the key to a target", r.Method, r.URL)
		}
		io.WriteString(w, body)
	})
}

// wantRun runs a command, and checks its exit status and that it prints each word.
func wantRun(t *testing.T, command string, want int, words ...string) {
	t.Helper()
	status, stdout, stderr := runHere(t, strings.Fields(command)...)
	output := stdout + stderr
	for _, word := range words {
		if !strings.Contains(output, word) {
			t.Errorf("%s: no %q in\n%s", command, word, output)
		}
	}
	if status != want {
		t.Errorf("%s: status %d, want %d\n%s", command, status, want, output)
	}
}

func TestKeyIsNotSentToATarget(t *testing.T) {
	t.Setenv("HAREPOST_URL", "")
	t.Setenv("HAREPOST_API_KEY", "hp_live_test")
	t.Setenv("HAREPOST_ADMIN_TOKEN", "test-token")
	target := serveAt(t, keyless(t, `{"status":"ok"}`))
	batch := t.TempDir() + "/sends"
	cmdtest.WriteFile(t, batch, []byte(`{"target":"`+target+`"}`))
	for _, command := range []string{
		"endpoints update acme erp --description moved", "endpoints create acme", "endpoints test acme erp",
		"endpoints recover acme erp --since 1h", "messages resend acme msg_1 erp", "apps portal acme",
		"send", "send --batch " + batch, "deliveries replay q_1", "deliveries list", "dead-letters replay",
		"destinations pause a.example", "accounts list", "bench throughput --quick --api-key k",
	} {
		for _, path := range []string{"", "/new", "/new?a=b"} {
			wantRun(t, command+" --url "+target+path, exit.Usage, "--url names the server", "target")
		}
	}

	// The owner of a target can imitate the server.
	imitation := serveAt(t, keyless(t, `{"title":"Harepost"}`))
	wantRun(t, "endpoints update acme erp --description moved --url "+imitation+"/new", exit.Usage, "--target "+imitation+"/new")
	t.Setenv("HAREPOST_URL", target)
	wantRun(t, "endpoints update acme erp --description moved --url "+imitation, exit.Usage, "--target "+imitation)
}

const restrictedEndpoint = `{"id":"ep_1","url":"https://sk_user:pass^word@a.example/","restricted":true}`

func TestURLFlagStillNamesTheServer(t *testing.T) {
	t.Setenv("HAREPOST_URL", "")
	t.Setenv("HAREPOST_API_KEY", "hp_live_test")
	api := &cmdtest.CannedServer{ResponsesByRoute: map[string][]string{
		"PATCH /api/v1/app/acme/endpoint/erp": {"200 " + restrictedEndpoint},
		"GET /api/v1/app":                     {`401 {"code":"authentication_failed"}`},
	}}
	direct, prefixed := serveAt(t, api), serveAt(t, http.StripPrefix("/hooks", api))+"/hooks"
	onlyFanOut := http.NewServeMux()
	onlyFanOut.Handle("/api/v1/", api)
	const update = "endpoints update acme erp --description moved"
	for _, url := range []string{direct, direct + "/api/v1/", serveAt(t, onlyFanOut)} {
		wantRun(t, update+" --url "+url, exit.OK, "ep_1")
	}
	wantRun(t, update+" --target https://a.example --url "+prefixed, exit.OK, "ep_1")
	t.Setenv("HAREPOST_URL", prefixed)
	wantRun(t, update, exit.OK, "ep_1")
	wantRun(t, update+" --url "+prefixed, exit.OK, "ep_1")
}

func TestForeignResponseIsAnError(t *testing.T) {
	t.Setenv("HAREPOST_API_KEY", "hp_live_test")
	for _, body := range []string{"", "OK", "null", "{}", `{"status":"ok","description":"moved"}`} {
		t.Setenv("HAREPOST_URL", serveAt(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) })))
		for _, command := range []string{
			"endpoints update acme erp --description moved", "endpoints list acme", "messages resend acme msg_1 erp",
			"send https://a.example", "deliveries list", "domains list", "event-types delete paid",
		} {
			wantRun(t, command, exit.Temporary, "not the API's JSON", "--url")
		}
		wantRun(t, "health", exit.Failed, "not Harepost's")
	}
	t.Setenv("HAREPOST_URL", serveAt(t, http.NotFoundHandler()))
	wantRun(t, "apps get acme", exit.NotFound, "not Harepost's")
	t.Setenv("HAREPOST_URL", serveAt(t, http.RedirectHandler(serveAt(t, keyless(t, "{}")), http.StatusTemporaryRedirect)))
	wantRun(t, "apps get acme", exit.Refused, "not followed")
	wantRun(t, "deliveries list", exit.Refused, "not Harepost's")
}

func TestEndpointCommandsShowAndLiftRestriction(t *testing.T) {
	api := &cmdtest.CannedServer{ResponsesByRoute: map[string][]string{
		"GET /api/v1/app/acme/endpoint/erp?with_health=true":      {"200 " + restrictedEndpoint},
		"GET /api/v1/app/acme/endpoint?limit=25&with_health=true": {`200 {"data":[` + restrictedEndpoint + `],"done":true}`},
		"PATCH /api/v1/app/acme/endpoint/erp":                     {`200 {"id":"ep_1","restricted":false}`},
	}}
	t.Setenv("HAREPOST_URL", serveAt(t, api))
	t.Setenv("HAREPOST_API_KEY", "hp_live_test")
	wantRun(t, "endpoints get acme erp", exit.OK, "restricted", "--trust-target", "https://***@a.example/")
	wantRun(t, "endpoints list acme", exit.OK, "restricted", "https://***@a.example/")
	api.TakeRequests()
	wantRun(t, "endpoints update acme erp --trust-target", exit.Usage, "needs --target")
	wantRun(t, "deliveries cancel ..", exit.Usage, "dots")
	wantRun(t, "endpoints update acme erp --target http://erp.internal --trust-target", exit.OK)
	const want = `PATCH /api/v1/app/acme/endpoint/erp {"trustUrl":true,"url":"http://erp.internal"}`
	if asked := api.TakeRequests(); len(asked) != 1 || asked[0] != want {
		t.Errorf("requests %q, want %q", asked, want)
	}
}

func TestErrorsMaskUserInformation(t *testing.T) {
	t.Setenv("HAREPOST_API_KEY", "hp_live_test")
	silent := serveAt(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	for _, userInfo := range []string{"sk_user", "sk_user:password", `sk_user:pass^"word`, "sk_user:pass/word"} {
		url := strings.Replace(silent, "://", "://"+userInfo+"@", 1)
		t.Setenv("HAREPOST_URL", url)
		for _, command := range []string{
			"deliveries list", "apps list", "health", "version " + url, "listen --addr 127.0.0.1:0 --forward=" + url,
			"import svix --retries 0 --token t --url " + url,
		} {
			status, stdout, stderr := runHere(t, strings.Fields(command)...)
			if out := stdout + stderr; status == exit.OK || strings.Contains(out, "sk_user") || strings.Contains(out, "word") {
				t.Errorf("%s with %s: status %d\n%s", command, userInfo, status, out)
			}
		}
	}
}
