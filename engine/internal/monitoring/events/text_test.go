package events

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/must"
)

func TestEveryEventHasATextWithTheConsolesLink(t *testing.T) {
	s := newScene(t)
	for _, kind := range []string{
		eventBreakerOpened, eventBreakerClosed, eventFailing, eventRecovered, eventLag, eventLagCleared, eventDeadLetters, eventDeadLettersCleared,
		eventClockLeapt, eventClockTrusted, eventOutageBegan, eventOutageEnded, eventCertificate, eventRaised, eventCleared, eventDropped, eventTest,
	} {
		text := s.textOf(&event{Type: kind, Destination: "https://a.example:443", LagSeconds: new(int64(300)), DeadLetters: new(101), Condition: &condition.View{Cause: "It is wrong."}})
		if !strings.HasSuffix(text, ". See https://example.com/hooks/console/") || strings.Contains(text, "%!") {
			t.Errorf("%s: %s", kind, text)
		}
	}
	s.expect(eventRaised, time.Minute, s.one(condition.ScheduleLate, "a"))
	must.Equal(t, "the text", s.out.sent[0]["text"], any("Warning: It is wrong. See https://example.com/hooks/console/?account_id="+account.ID(7).String()))
	s.consoleURL = ""
	s.expect(eventCleared, time.Minute)
	must.Equal(t, "the text without a console", s.out.sent[0]["text"], any("Ended, and no longer true: It is wrong. See `harepost status`."))
}

func TestPlainTextNeitherMentionsNorLinks(t *testing.T) {
	for text, want := range map[string]string{
		"<!channel> <@U1> @everyone @here":                    "‹!channel› ‹＠U1› ＠everyone ＠here",
		"&lt;!here&gt;":                                       "＆lt;!here＆gt;",
		"<https://evil.example|Open the console>":             "‹evil.example¦Open the console›",
		"[Open the console](https://evil.example/login) now":  "［Open the console］(evil.example now",
		"slack://open htthttp://p://evil.example":             "open p:",
		"*a* _b_ ~c~ `d` ep_1 connection_refused":             "∗a∗ ＿b_ ∼c∼ 'd' ep_1 connection_refused",
		"👩\u200d💻 \U0001fae9 a\u200db":                        "👩\u200d💻 \U0001fae9 a b",
		"one\n> two\u202e":                                    "one › two ",
		"https://***@hooks.slack.com/services/T0/B0/x?y of A": "hooks.slack.com of A",
	} {
		must.Equal(t, text, plainText(text), want)
	}
	long := plainText("The endpoint of " + strings.Repeat("ü", 60_000) + " is failing.")
	must.Equal(t, "a long name", []any{len([]rune(long)), strings.HasSuffix(long, " is failing.")}, []any{maxSentenceRunes + 1, true})
}

func TestOnlyTheEventsOwnFieldsHaveThePathOfAURL(t *testing.T) {
	const url = "https://hooks.slack.com/services/T0/B0/secret"
	s := newScene(t)
	var log strings.Builder
	s.core.Logger = slog.New(slog.NewJSONHandler(&log, nil))
	report := &fanout.EndpointReport{Customer: fanout.Customer{Endpoint: fanout.EndpointName{ID: "ep_1", URL: url}}}
	for _, kind := range []string{eventFailing, eventBreakerOpened} {
		ev := event{Type: kind, Detail: "redirect to " + url, Condition: &condition.View{Cause: "The endpoint " + url + " of Shop is failing."}}
		ev.describe(report)
		s.report(ev)
	}
	s.core.Logger.Warn("disabled", report.LogArgs()...)
	s.flush(t.Context())
	if strings.Contains(log.String(), "secret") || !strings.Contains(log.String(), `{"id":"ep_1","url":"https://hooks.slack.com"}`) {
		t.Errorf("the log has %s", log.String())
	}
	for _, ev := range s.out.sent {
		text := ev["text"].(string)
		must.Equal(t, "the path and the host in the text, and the event's URL",
			[]any{strings.Contains(text, "secret"), strings.Contains(text, "hooks.slack.com"), ev["customer"].(map[string]any)["endpoint"].(map[string]any)["url"]},
			[]any{false, true, url})
	}
}
