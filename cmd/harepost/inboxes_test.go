package main

import (
	"encoding/json"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/internal/provider"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// inboxURL runs a command that prints an inbox, and returns its URL.
func (s *shop) inboxURL(line string, texts ...string) string {
	s.t.Helper()
	url := regexp.MustCompile(`http\S+/in/\S+`).FindString(s.run(line, exit.OK, texts...))
	if url == "" {
		s.t.Fatalf("%s printed no URL", line)
	}
	return url
}

// push posts a form as GitHub does, and checks the response's status.
func push(t *testing.T, url, secret, id string, want int) {
	t.Helper()
	const body = "payload=%7B%7D"
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"?team=a", strings.NewReader(body))
	must.NoError(t, err)
	req.Close, req.Header = true, http.Header{"X-Github-Delivery": {id}, "X-Github-Event": {"push"}, "Content-Type": {"application/x-www-form-urlencoded"}}
	provider.Find("github").Sign(&provider.Outgoing{Body: []byte(body), Now: time.Now()}, []string{secret}, req.Header.Set)
	resp, err := http.DefaultClient.Do(req)
	must.NoError(t, err)
	resp.Body.Close()
	must.Equal(t, "the status of "+id, resp.StatusCode, want)
}

func TestInboxCommandsLeadFromCreationToAMessage(t *testing.T) {
	s := openShop(t)
	url := s.inboxURL("inboxes create builds --provider github", "Settings, Webhooks", "warning: it refuses requests with 503",
		"harepost inboxes update builds --secret-file FILE", "harepost endpoints create builds URL")
	s.run("inboxes list", exit.OK, "no secret", "builds")
	s.run("inboxes update builds --secret first", exit.OK, "ready")
	s.run("endpoints create builds "+s.targetURL+" --uid ci --disabled", exit.OK)
	s.run("inboxes get builds", exit.OK, url, "ci  "+s.targetURL, "disabled", "none yet")

	push(t, url, "first", "d1", 200)
	push(t, url, "first", "d1", 200)
	message := s.id("messages get builds d1")
	s.run("messages get builds d1", exit.OK, "verified as   github", "X-Github-Event: push", "team=a", "\npayload=%7B%7D\n")
	for range 3 {
		push(t, url, "wrong", "d2", 401)
	}
	s.run("inboxes get builds", exit.OK, "harepost messages list builds", "refused", "harepost inboxes requests builds")
	s.run("status", exit.OK, "The inbox builds has refused 3 requests in the last day", "harepost inboxes requests builds --account-id "+s.account)
	s.run("inboxes requests builds --account-id "+s.account+" --details", exit.OK, "wrong_signature", "X-Github-Delivery: d2", "payload=%7B%7D")
	s.run("inboxes requests builds --clear", exit.OK, "repeats "+message, "secret", "3 refusals and 1 duplicate")
	s.run("status --kind inbox_refusing", exit.OK, "no condition of the kind")

	s.run("inboxes update builds --secret second", exit.OK, "old secret")
	push(t, url, "first", "d3", 200)
	s.run("inboxes update builds --secret second --grace 0s", exit.OK)
	push(t, url, "first", "d4", 401)
	newer := s.inboxURL("inboxes rotate-url builds", "old url")
	push(t, url, "second", "d5", 200)
	newest := s.inboxURL("inboxes rotate-url builds --grace 0s")
	push(t, newer, "second", "d6", 404)

	s.run("messages expunge builds d1 --yes", exit.OK)
	s.run("messages get builds d1", exit.OK, "expired")
	s.run("inboxes update builds --name ci", exit.OK, newest)
	s.run("inboxes delete ci", exit.Usage, "--yes")
	s.run("inboxes delete ci --yes", exit.OK, "is deleted")
	push(t, newest, "second", "d7", 404)
}

func TestInboxReadsSecretsAsPeopleSaveThem(t *testing.T) {
	s := openShop(t)
	url := s.inboxURL("inboxes create builds --provider github")
	for i, text := range []string{"%s\n", "\ufeff%s\r\n\r\n", ` "%s" `, "UTF-16"} {
		secret := "s3cret-" + string(rune('a'+i))
		if text = strings.Replace(text, "%s", secret, 1); text == "UTF-16" {
			text = cmdtest.UTF16(secret + "\r\n")
		}
		s.run("inboxes update builds --grace 0s --secret-file "+cmdtest.TempFile(t, text), exit.OK)
		push(t, url, secret, secret, 200)
	}
	s.run("inboxes update builds --secret-file "+cmdtest.TempFile(t, "HOOK_SECRET=abc\n"), exit.OK, "looks like NAME=VALUE")
	s.run("inboxes update builds --secret-file "+cmdtest.TempFile(t, "a\nb\n"), exit.Refused, "secret")
	s.run("inboxes update builds --grace 0s --secret "+cmdtest.TempFile(t, "abc\n"), exit.OK, "is the name of a file")
	s.run("inboxes update builds --secret-file -", exit.Usage, "the standard input is empty")
	s.run("inboxes update builds --secret-file=", exit.Usage, "cannot read the file")
	s.run("inboxes update builds --secret=", exit.Usage, "--secret is empty")
	s.run("inboxes update builds --secret a --secret-file b", exit.Usage, "can't be used together")
	s.run("inboxes update builds --grace 1h", exit.Usage, "--grace needs")
	s.run("inboxes update builds --secret a --grace 8d", exit.Usage, "0s to 7d")
}

func TestInboxCreationExplainsItsProvider(t *testing.T) {
	s := openShop(t)
	s.run("inboxes providers", exit.OK, "webhook secret", "whatsapp")
	s.run("inboxes create a", exit.Usage, "harepost inboxes providers")
	s.run("inboxes create a --provider strpe", exit.Refused, `did you mean "stripe"`)
	s.run("inboxes create a --provider linear --secret x --forward-to "+s.targetURL, exit.OK, "caveat", s.targetURL, "harepost inboxes get a")
	s.run("inboxes create b --provider meta --secret x", exit.OK, "harepost inboxes update b --verify-token-file FILE")
	if out := s.run("inboxes update b --verify-token-file "+cmdtest.TempFile(t, "t\n"), exit.OK); strings.Contains(out, "--verify-token-file") {
		t.Errorf("the token is still asked for:\n%s", out)
	}
	rules := cmdtest.TempFile(t, "\ufeff"+`{"check":"token","header":"X-Token"}`)
	mistyped := cmdtest.TempFile(t, `{"check":"token","header":"X-Token","event_type":"{body.type}"}`)
	s.run("inboxes create c --secret x --rules "+mistyped, exit.Refused, "rules.event_type: is not a known field")
	var made client.Inbox
	must.NoError(t, json.Unmarshal([]byte(s.run("inboxes create c --json --secret x --rules "+rules, exit.OK)), &made))
	must.Equal(t, "the provider", made.Provider, "custom")
}

func TestInboxIsAnApplicationForOtherCommands(t *testing.T) {
	s := openShop(t)
	push(t, s.inboxURL("inboxes create builds --provider github --secret x"), "x", "d1", 200)
	s.run("apps get builds", exit.OK, "harepost inboxes get builds")
	s.run("apps portal builds", exit.OK, "/portal")
	s.run("apps top", exit.OK, "builds")
	s.run("find builds d1", exit.OK, "d1 (push)")
	s.run("messages list biulds", exit.NotFound, `did you mean "builds"?`)
	if _, _, stderr := runHere(t, "messages", "send", "builds", "push", "-d", "{}"); strings.Contains(stderr, "is unknown") {
		t.Errorf("an inbox's event type need not exist: %s", stderr)
	}
	s.run("inboxes get acme", exit.NotFound, "run: harepost inboxes list")

	s.run("apps update builds --name Builds-EU", exit.OK)
	s.run("inboxes get Builds-EU", exit.OK, "github")
	s.run("endpoints create Builds-EU --polling --uid pull", exit.OK)
	s.run("consumers token Builds-EU pull", exit.OK, "hp_poll_")
	t.Setenv("HAREPOST_API_KEY", "")
	s.run("inboxes get Builds-EU --account-id live", exit.OK, "harepost messages list builds --account-id ")
}

func TestConsumerCommandsShowAndMovePositions(t *testing.T) {
	s := openShop(t)
	s.run("endpoints create acme", exit.Usage, "or --polling")
	s.run("endpoints create acme "+s.targetURL+" --polling", exit.Usage, "cannot be combined")
	s.run("endpoints create acme --polling --uid pull", exit.OK, "harepost consumers token acme pull")
	id := s.id("endpoints get acme pull")
	s.run("messages send acme order.paid -d {} --event-id ord_2", exit.OK)
	s.run("consumers list acme "+id, exit.OK, "would get 1 message")
	s.run("consumers list acme erp", exit.NotFound, "this endpoint has a URL")
	for _, line := range []string{"endpoints list acme", "endpoints get acme pull", "messages get acme ord_2"} {
		if out := s.run(line, exit.OK, "(polling)"); strings.Contains(out, "polling.invalid") {
			t.Errorf("%s shows the placeholder:\n%s", line, out)
		}
	}

	if out := s.run("find pull", exit.OK, id); strings.Contains(out, "polling.invalid") {
		t.Errorf("find shows the placeholder:\n%s", out)
	}

	reader, err := client.New(os.Getenv("HAREPOST_URL"), strings.TrimSpace(s.run("consumers token acme pull", exit.OK)), client.Options{})
	must.NoError(t, err)
	defer reader.CloseIdleConnections()
	page, err := reader.Poll(t.Context(), "acme", "pull", "worker", client.PollOptions{})
	must.NoError(t, err)
	must.NoError(t, reader.CommitOffset(t.Context(), "acme", "pull", "worker", page.Data[0].Offset))
	s.run("consumers seek acme pull audit --since 1h", exit.OK, "audit is created", "1 message waits")
	s.run("messages get acme ord_2", exit.OK, "not yet confirmed by audit", "  confirmed by worker")
	s.run("messages endpoints acme ord_2", exit.OK, "not yet confirmed by audit", "  confirmed by worker")
	if out := s.run("consumers list "+id, exit.OK); !regexp.MustCompile(`audit +1 .*\nworker +0 `).MatchString(out) {
		t.Errorf("the lags:\n%s", out)
	}
	s.run("consumers seek acme pull worker --since 1h", exit.OK, "worker is moved", "1 message waits")
	s.run("consumers seek acme pull worker2 --since 1h", exit.NotFound, `did you mean "worker"?`, "--create")
	s.run("consumers seek acme pull worker2 --since 1h --create", exit.OK, "worker2 is created")
	s.run("consumers delete acme pull adit --yes", exit.NotFound, `did you mean "audit"?`)
	s.run("consumers delete acme pull audit", exit.Usage, "--yes")
	s.run("consumers delete acme pull audit --yes", exit.OK, "audit is deleted")

	s.run("consumers token acme pull --auto-config", exit.OK, "auto_v1_")
	s.run("consumers token acme pull --grace 0s", exit.Usage, "requires --rotate")
	s.run("consumers token acme pull --rotate --grace 0s", exit.OK, "hp_poll_")
	if _, err := reader.Poll(t.Context(), "acme", "pull", "worker", client.PollOptions{}); err == nil {
		t.Error("the old token still works")
	}
	s.run("endpoints disable acme pull", exit.OK, "its consumers never get")
}

func TestImportReportsInboxesAndConsumers(t *testing.T) {
	w := openTwin(t)
	const here = " --account-id live"
	key := strings.Fields(w.run("keys create"+here, exit.OK))[1]
	w.run("inboxes create builds --provider github"+here, exit.OK)
	id := w.id("endpoints create acme --polling --uid pull" + here)
	line := "import svix --trust-urls --url " + os.Getenv("HAREPOST_URL") + " --token " + key + " --to-url " + w.url + " --to-api-key " + w.second.APIKey
	w.run(line, exit.Failed, "builds is not copied", "its consumers' positions", "harepost consumers token "+w.app+" "+id, "2 problems")
	w.run("endpoints get acme pull"+here+w.there, exit.OK, "(polling)")
	w.run("inboxes create builds --provider github"+here+w.there, exit.OK)
	w.run(line, exit.Failed, "1 problem")
}

func TestMoveRefusesAnInboxAndWarnsOfConsumers(t *testing.T) {
	w := openTwin(t)
	flags := " --account-id live --to-url " + w.url
	w.run("inboxes create builds --provider github --account-id live", exit.OK)
	w.run("endpoints create acme --polling --account-id live", exit.OK)
	w.run("servers move builds"+flags, exit.Conflict, "it is an inbox")
	w.run("servers move acme"+flags, exit.OK, "warning: the polling endpoint is copied without")
}

func TestImportAndMoveCopyAnEndpointOutOfReachAndNameIt(t *testing.T) {
	w := openTwin(t)
	const here = " --account-id live"
	key := strings.Fields(w.run("keys create"+here, exit.OK))[1]
	w.run("endpoints create acme http://127.0.0.1:9999/a --uid crm"+here, exit.OK)
	line := "import svix --url " + os.Getenv("HAREPOST_URL") + " --token " + key + " --to-url " + w.url + " --to-api-key " + w.second.APIKey
	w.run(line, exit.Failed, "no message will arrive", "--target URL --trust-target")
	w.run("endpoints get acme crm"+here+w.there, exit.OK, "restricted")
	w.run(line+" --trust-urls --overwrite", exit.OK)

	w.run("apps create globex --uid globex"+here, exit.OK)
	app := svixuser.APIAt(t, strings.TrimPrefix(os.Getenv("HAREPOST_URL"), "http://"), key).Child("/app", "globex")
	app.NewEndpoint("http://127.0.0.1:9999/b", `"uid":"erp"`).Patch("", `{"restricted":true}`).Is(200)
	w.run("servers move globex --to-url "+w.url+here, exit.OK, "warning: ", "no message will arrive")
	w.run("endpoints get globex erp"+here+w.there, exit.OK, "restricted")
}
