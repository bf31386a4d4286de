package svixtest

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestDisabledHandlerIsAConditionAndEnablingCountsWhatItMissed(t *testing.T) {
	s, in := serveInbox(t, "github")
	in.handler.AwaitMessage(in.Message(in.push("before", "{}")))
	in.ep.Patch("", `{"disabled":true}`).Is(200)
	in.wantConditions("inbox_not_forwarding")
	s.advance(time.Second)
	in.push("1", "{}").Is(200)
	last := in.Message(in.push("2", "{}"))
	enabled := in.ep.Patch("", `{"disabled":false}`).Is(200)
	wantHeaderWarning(enabled, "has missed 2 messages")
	in.wantConditions()

	_, since, _ := strings.Cut(warningOf(enabled), "--since ")
	in.ep.Post("/replay-missing", `{"since":%q}`, since).Is(202)
	in.handler.AwaitMessage(last)
	in.handler.Await(3)
	in.ep.Delete("").Is(204)
	in.wantConditions("inbox_not_forwarding")
}

func TestNameOfAnEventTypeSelectsTheSameMessagesEverywhere(t *testing.T) {
	_, in := serveInbox(t, "none")
	chosen, p := svixuser.NewReceiver(t, 200), newPoller(in.Resource)
	in.NewEndpoint(chosen.URL, `"eventTypes":["mail"]`)
	post := func(body string) svixuser.Resource { return in.Message(in.Public.Do("POST", "", body)) }
	longer, mixed := post(`{"type":"mail.bounce"}`), post(`[{"type":"processed"},{"type":"mail"}]`)
	post(`{"type":"mailing"}`)
	in.Settle()
	chosen.Got(longer, mixed)
	in.Read("/msg?event_types=mail").Lists(mixed.ID, longer.ID)
	in.ep.Read("/msg?event_types=mail").Lists(mixed.ID, longer.ID)
	p.get("/poller/@?event_type=mail").Lists(longer.ID, mixed.ID)
	in.ep.Post("/bulk-replay", `{"since":%q,"eventTypes":["mail"]}`, time.Now().Add(-time.Hour).Format(time.RFC3339)).Is(202)
	in.handler.Await(3 + 2)
}

func TestDuplicateWithAnotherQueryIsAWarning(t *testing.T) {
	_, in := serveInbox(t, "github")
	for _, query := range []string{"?version=1", "?version=1", "?version=2"} {
		in.wantConditions()
		in.Public.Do("POST", query, "{}", svixuser.GitHubHeaders(providerSecret, "1", "{}")...).Is(200)
	}
	in.newest().Has(`{"outcome":"duplicate"}`).Mentions("its query differs")
	in.wantConditions("inbox_duplicate_differs")
}

func TestNewSecretOfAnInboxIsCheckedAndAnnounced(t *testing.T) {
	_, in := serveInbox(t, "stripe")
	for _, wrong := range []string{"whsec_********", "${STRIPE_SECRET}", "undefined"} {
		in.Settings.Patch("", `{"secret":%q}`, wrong).Invalid("body", "secret")
	}
	wantHeaderWarning(in.Settings.Patch("", `{"secret":"whsec_new"}`).Is(200), "before the grace period ends")
	must.Equal(t, "the warning for the same secret", warningOf(in.Settings.Patch("", `{"secret":"whsec_new"}`).Is(200)), "")
	wantHeaderWarning(in.Settings.Patch("", `{"secret":"whsec_newer","gracePeriodSeconds":0}`).Is(200), "the new secret now")
	github := in.NewInbox("github", svixuser.Member("secret", providerSecret))
	wantHeaderWarning(github.Settings.Patch("", `{"secret":"another"}`).Is(200), "the new secret now")
}

func TestRequestThatNeedsTheHandlersResponseIsANotice(t *testing.T) {
	s, in := serveInbox(t, "slack")
	in.Settings.Read("").Mentions("Slack never gets your handler's response")
	for _, body := range []string{`{"type":"event_callback"}`, `{"type":"view_submission"}`} {
		in.wantConditions()
		at := strconv.FormatInt(s.now().Unix(), 10)
		in.Public.Do("POST", "", body, "X-Slack-Request-Timestamp", at, "X-Slack-Signature", "v0="+svixuser.HexMAC(providerSecret, "v0:"+at+":"+body)).Is(200)
	}
	in.wantConditions("inbox_response_dropped")
}

func TestForwardedSignatureHoldsForTheURLThatArrives(t *testing.T) {
	s, _ := serve(t)
	in := newTestInbox(s.newAccount(), "custom", `"rules":{"check":"hmac","header":"X-Mac","signedText":"{url}{body}"}`)
	url := in.Settings.Read("").Text("url")
	for _, c := range []struct{ path, query, want string }{
		{"", "?order[id]=7", "/hooks?order%5Bid%5D=7"},
		{"/bücher?own[]=1", "", "/hooks/b%C3%BCcher?own%5B%5D=1"},
		{"?own=1", "?a=%5b+%20", "/hooks?own=1&a=%5b+%20"},
	} {
		in.ep.Patch("", `{"url":%q}`, in.handler.URL+c.path).Is(200)
		got := in.handler.AwaitMessage(in.Message(in.Public.Do("POST", c.query, "{}", "X-Mac", svixuser.HexMAC(providerSecret, url+c.query+"{}"))))
		must.Equal(t, "the target and the signature", []string{got.RequestURI, got.Header.Get("X-Mac")},
			[]string{c.want, svixuser.HexMAC(providerSecret, "http://"+got.Host+c.want+"{}")})
	}
}
