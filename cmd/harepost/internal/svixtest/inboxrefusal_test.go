package svixtest

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/marker"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func (in testInbox) wantConditions(kinds ...string) {
	in.T.Helper()
	for _, path := range []string{"/v1/conditions", "/v1/conditions?app_id=" + in.ID} {
		var got []string
		for _, c := range in.Root().Read(path).Items() {
			if c.Field("subject").Object["id"] == in.ID {
				got = append(got, c.Text("kind"))
			}
		}
		slices.Sort(got)
		must.Equal(in.T, path, got, kinds)
	}
}

// urlSecret returns the end of the inbox's URL, which follows the ids.
func (in testInbox) urlSecret() string { return in.Public.Path[len(in.Public.Path)-26:] }

// newMarker returns a marker that is short enough for a secret or a header.
func newMarker() string { return marker.New()[:128] }

// hasMarker reports whether the data directory of a stopped server has a marker in clear text.
func (s *testServer) hasMarker(text string) bool {
	names, err := marker.Files(vfs.Default, s.dir, text)
	must.NoError(s.t, err)
	return len(names) > 0
}

// An unverified request writes nothing, and takes none of its account's rate or memory.
func TestRefusalsCostNoDiskNoRateAndBoundedMemory(t *testing.T) {
	s, in := serveInbox(t, "github", "--rate-limit=2")
	const requests, kept = 25, 20
	refused, accepted := newMarker(), newMarker()
	body := "\xff" + refused + strings.Repeat("é", 10_000)
	for range requests {
		in.push(refused, body, svixuser.GitHubSignature, "sha256="+strings.Repeat("0", 64), "X-Long", strings.Repeat("x", 1000)).Is(401)
		in.At(in.Public.Path[:len(in.Public.Path)-1]).Do("POST", "", refused).Is(404)
	}
	for range 3 { // the last is beyond the rate limit
		in.push("1", accepted).Is(200)
	}

	list := in.Settings.Read("/request").Count(kept+2).Has(`{"refused":%d,"duplicates":2}`, requests)
	last := list.Items()[2].Has(`{"outcome":"refused","status":401,"code":"wrong_signature","address":"127.0.0.1"}`).Mentions("webhook secret")
	last.Field("request").Has(`{"bodyBytes":%d}`, len(body)).Mentions(refused)
	list.Require(len(list.Body) < kept*4000, "want only the beginning of each request")
	for name, want := range map[string]float64{
		`refusals_total{reason="wrong_signature"}`: requests, `refusals_total{reason="unknown_url"}`: requests, `requests_total{outcome="accepted"}`: 1,
	} {
		must.Equal(t, name, in.Metric("harepost_inbox_"+name), want)
	}
	s.advance(8 * day)
	in.Settings.Read("/request").Count(0)
	s.stop()
	must.Equal(t, "an accepted and a refused request are stored", []bool{s.hasMarker(accepted), s.hasMarker(refused)}, []bool{true, false})
}

// Three refusals in a day are a condition.
func TestRefusalsAmongAcceptedRequestsAreACondition(t *testing.T) {
	s, in := serveInbox(t, "meta")
	for _, end := range []func(){
		func() { in.Settings.Patch("", `{"name":"Repaired"}`).Is(200) },
		func() { in.Settings.Delete("/request").Is(204) },
		func() { s.advance(day) },
	} {
		for i := range 3 {
			in.wantConditions()
			in.signedWith("wrong").Is(401)
			s.advance(time.Second)
			in.push("", fmt.Sprint(i)).Is(200)
		}
		in.wantConditions("inbox_refusing")
		end()
		s.advance(time.Second)
	}
	in.wantConditions()
}

func TestWrongSecretLosesGitHubsEvent(t *testing.T) {
	s, in := serveInbox(t, "github")
	in.Public.Do("POST", "", "{}").Is(401) // it has none of GitHub's headers
	in.wantConditions()
	in.Public.Do("POST", "", "{}", svixuser.GitHubHeaders("wrong", "delivery-7", "{}")...).Is(401)
	in.newest().Has(`{"code":"wrong_signature","lost":true,"eventId":"delivery-7"}`)
	in.wantConditions("inbox_lost")
	must.Equal(t, "lines in the log with its id", strings.Count(s.logs.String(), "delivery-7"), 1)
	for range 300 {
		in.signedWith("wrong").Is(401)
	}
	if n := strings.Count(s.logs.String(), "may not send again"); n > 250 {
		t.Errorf("the log has %d lines about losses", n)
	}
}

func TestInboxListsARequestToANearlyRightURL(t *testing.T) {
	_, in := serveInbox(t, "github")
	for i, end := range []string{"/webhooks/app/uninstalled", "%20", "x"} {
		in.At(in.Public.Path+end).Do("POST", "", "{}", svixuser.GitHubHeaders(providerSecret, "1", "{}")...).Is(404)
		got := in.Settings.Read("/request").Count(i + 1).Items()[0].Has(`{"code":"unknown_url","lost":true}`).Mentions("(hidden)" + end)
		got.Require(!strings.Contains(got.Body, in.urlSecret()), "it has the URL's secret")
	}
}

func TestAnnouncedBodiesThatDoNotArriveMakeRoom(t *testing.T) {
	s, in := serveInbox(t, "github")
	for range 8 {
		conn, err := net.Dial("tcp", s.address)
		must.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n", in.Public.Path, 4<<20)
		_, _ = conn.Read(make([]byte, 1)) // it has its memory, or has lost it to the next
	}
	in.push("", strings.Repeat("x", 200_000)).Is(200)
}

func TestRefusalThatLosesAWebhookIsAConditionForADay(t *testing.T) {
	s, in := serveInbox(t, "github", "--max-inbox-bytes=100", "--rate-limit=3")
	for code, refuse := range map[string]func(){
		"too_large": func() {
			in.push("", strings.Repeat("x", 101)).Is(413)
			in.push("", strings.Repeat("x", 100_000), "Expect", "100-continue").Is(413).Mentions("--max-inbox-bytes")
		},
		"rate_limited": func() {
			svixuser.WaitFor(t, "the rate limit", func() bool { return in.push("", "{}").Status == 429 })
		},
	} {
		refuse()
		in.newest().Has(`{"code":%q,"lost":true}`, code)
		s.advance(time.Hour)
		in.push("", strings.Repeat("x", 100)).Is(200)
		in.wantConditions("inbox_lost")
		s.advance(day)
		in.wantConditions()
	}
}

// The listener of inboxes serves only their URLs and /readyz.
func TestInboxListenerServesNothingElse(t *testing.T) {
	public := harnesstest.Address(t)
	s, in := serveInbox(t, "github", "--inbox-listen", public)
	in.Settings.Read("").Mentions("http://" + public + "/in/")
	large, token := strings.Repeat("x", 100_000), strings.TrimPrefix(in.Public.Path, "/in/")
	for _, c := range []struct {
		body    string
		headers []string
	}{
		{"{}", nil}, {large, nil}, {"{}", []string{"Cookie", large[:30_000]}}, {large, []string{"Cookie", large[:30_000]}},
		{"{}", []string{"Expect", "100-continue"}}, {large, []string{"Expect", "100-continue"}},
	} {
		outside := in
		outside.Public = in.Public.Via(public)
		in.handler.AwaitMessage(in.Message(outside.push("", c.body, c.headers...)))
		for _, path := range []string{"/v1/send", "/api/v1/app", "/v2/publish/" + token, "/in/../v1/send", "//v1/send", "/in/", "/inbox-journal"} {
			got, err := in.Root().Via(public).Try("POST", path, c.body, c.headers...)
			must.NoError(t, err)
			got.Is(404)
		}
	}
	for _, path := range []string{"/", "/metrics", "/console/", "/v1/accounts", "/healthz"} {
		in.Admin().Via(public).Get(path).Is(404)
	}
	in.At("/readyz").Via(public).Read("")

	// An unknown URL is refused before its body, and a query that no attempt could send is refused too.
	head := strings.TrimSuffix(requestText("/in/"+token+"x", large), large)
	must.Equal(t, "status before the body", exchangeText(t, public, head), []int{404})
	spaced := requestText(in.Public.Path+"?a b", "{}", svixuser.GitHubHeaders(providerSecret, "", "{}")...)
	must.Equal(t, "status of a query with a space", exchangeText(t, s.address, spaced), []int{400})
}

// No view or log shows a provider's secret or token, and only the scope full is given the inbox's URL.
func TestInboxShowsNoCredentialToReaders(t *testing.T) {
	s, in := serveInbox(t, "gitlab-token", "--log-level=debug")
	wrong := newMarker()
	send := func(token, body string) svixuser.Response {
		return in.Public.Do("POST", "", body, "X-Gitlab-Token", token, "X-Replaced-Path", in.Public.Path, "Cookie", "a="+wrong)
	}
	send(wrong, fmt.Sprintf(`{"url":%q}`, in.Public.Path)).Is(401)
	msg := in.Message(send(providerSecret, "{}"))
	attempt := msg.AwaitAttempts(1).Only().Text("id")

	reader := in.Root().As(in.Root().Post("/v1/keys", `{"scope":"read"}`).Is(201).Text("api_key"))
	app, source := in.mirror().Path, reader.Child("", "ingest/api/v1/source")
	texts := []string{source.Read("").Body, source.Read("/" + in.ID + "/log").Body, in.Root().Read("/v1/audit").Body, in.Admin().Read("/metrics").Body}
	for _, path := range []string{
		in.Settings.Path, in.Settings.Path + "/request", "/v1/fan-out/inbox", "/v1/conditions", "/v1/deliveries",
		app, app + "/msg", app + "/msg/" + msg.ID + "/request", app + "/msg/" + msg.ID + "/attempt/" + attempt,
		"/v1/deliveries/" + reader.Read("/v1/deliveries").Only().Text("queue_id"),
	} {
		texts = append(texts, reader.Read(path).Body)
	}
	for _, path := range []string{"/api/v1/inbox/" + in.ID, "/api/v1/inbox/" + in.ID + "/request", "/ingest/api/v1/source/" + in.ID} {
		got, err := in.Root().As(in.CustomerToken()).Try("GET", path, "")
		must.NoError(t, err)
		got.Is(403)
	}
	for _, text := range append(texts, s.logs.String()) {
		if slices.ContainsFunc([]string{providerSecret, in.urlSecret(), wrong}, func(secret string) bool { return strings.Contains(text, secret) }) {
			t.Errorf("a credential is in %s", text)
		}
	}
}
