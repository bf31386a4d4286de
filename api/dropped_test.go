package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// wantWarning checks the status, and that the warning in the header has a text. "" wants no warning.
func (a *response) wantWarning(status int, text string) {
	a.t.Helper()
	got := a.header.Get("X-Harepost-Warning")
	if a.status != status || !strings.Contains(got, text) || text == "" && got != "" {
		a.t.Errorf("%s: %d with the warning %q, want %d with %q", a.what, a.status, got, status, text)
	}
}

func TestScheduleThatIsWrittenBackKeepsItsCredentials(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, target, other := s.trustedKey(), startReceiver(t, 200), startReceiver(t, 200)
	const path, maskWarning = "/v1/schedules/a", "has the mask"
	request := `{"target":"` + target.url + `","headers":{"Authorization":"Bearer s3cret"}`
	s.do("PUT", path, key, `{"cron":"`+leapDay+`","send":`+request+`,"callback":`+request+`}}}`).want(201)
	read := s.do("GET", path+"?include=payload", key, "").body
	must.Equal(t, "the masks", strings.Count(read, `"***"`), 2)

	a := s.do("PUT", path, key, strings.Replace(read, leapDay, "0 1 29 2 *", 1))
	must.Equal(t, "a warning of a kept value", a.status == 200 && !strings.Contains(a.body, maskWarning), true)
	s.do("POST", path+"/run", key, "").want(202)
	for _, what := range []string{"the run", "its callback"} {
		must.Equal(t, "the credential of "+what, target.next(t).header.Get("Authorization"), "Bearer s3cret")
	}

	v2 := func(url, credential string) *response {
		return s.do("POST", "/v2/schedules/"+url, key, "", "Upstash-Cron: "+leapDay, "Upstash-Schedule-Id: b", "Upstash-Forward-Authorization: "+credential)
	}
	v2(target.url, "Bearer other").wantWarning(200, "")
	v2(target.url, "***").wantWarning(200, "")
	s.do("POST", "/v1/schedules/b/run", key, "").want(202)
	must.Equal(t, "the credential of /v2", target.next(t).header.Get("Authorization"), "Bearer other")
	v2(other.url, "***").wantWarning(200, maskWarning)

	s.do("POST", "/v2/schedules/"+target.url, key, "", "Upstash-Cron: "+leapDay, "Upstash-Schedule-Id: c",
		"Upstash-Forward-X-Token: s3cret", "Upstash-Redact-Fields: header[X-Token]").want(200)
	readRedacted := func() string { return s.do("GET", "/v1/schedules/c?include=payload", key, "").body }
	s.do("PUT", "/v1/schedules/c", key, readRedacted()).wantParts(200, maskWarning)
	must.Equal(t, "a redacted value is revealed", strings.Contains(readRedacted(), "s3cret"), false)

	s.do("PUT", path, key, strings.ReplaceAll(read, target.url, other.url)).wantParts(200, maskWarning)
	s.do("POST", path+"/run", key, "").want(202)
	must.Equal(t, "the credential at another origin", other.next(t).header.Get("Authorization"), "***")
	s.do("PUT", path, key, s.do("GET", path, key, "").body).wantParts(200, `has lost its headers, such as \"Authorization\"`)
}

func TestSendWithAMaskGetsAWarning(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, url := s.account(), startReceiver(t, 200).url
	masked := `{"target":"` + url + `","headers":{"X-Api-Key":"***"}}`
	s.do("POST", "/v1/send", key, masked).wantParts(202, "X-Api-Key", "has the mask")
	s.do("POST", "/v1/send", key, `{"target":"`+url+`","failure_callback":`+masked+`}`).wantParts(202, "has the mask")
	s.do("POST", "/v1/send/batch", key, "["+masked+"]").wantParts(202, "has the mask")
	s.do("POST", "/v1/schedules", key, `{"cron":"`+leapDay+`","send":`+masked+`}`).wantParts(201, "has the mask")
	s.do("POST", "/v2/publish/"+url, key, "", "Upstash-Forward-X-Api-Key: ***").wantWarning(200, "has the mask")
	s.publishBatch(key, `{"destination":"`+url+`","headers":{"Upstash-Forward-X-Api-Key":"***"}}`).wantWarning(200, "has the mask")
}

func TestDuplicateOfADeliveryThatWillNotArriveGetsAWarning(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, url := s.account(), startReceiver(t, 400).url
	reminder := `{"target":"` + url + `","idempotency_key":"a","delay_ms":3600000}`
	id := s.sendOK(key, reminder)
	must.Equal(t, "the warnings while it waits", s.do("POST", "/v1/send", key, reminder).want(202)["warnings"], nil)
	s.do("POST", "/v1/deliveries/"+id+"/cancel", key, "").want(200)
	s.do("POST", "/v1/send", key, reminder).wantParts(202, `"status":"queued"`, `"duplicate":true`, id+", which was canceled: send it with a new key")
	s.do("POST", "/v1/send/batch", key, "["+reminder+"]").wantParts(202, "which was canceled")

	rejected := `{"target":"` + url + `","idempotency_key":"b"}`
	s.awaitFinal(key, s.sendOK(key, rejected))
	s.do("POST", "/v1/send", key, rejected).wantParts(202, "which has failed")

	headers := []string{"Upstash-Deduplication-Id: c", "Upstash-Delay: 1h"}
	s.do("DELETE", "/v2/messages/"+s.publish(key, url, "", headers...), key, "")
	s.do("POST", "/v2/publish/"+url, key, "", headers...).wantWarning(202, "which was canceled")

	s.do("POST", "/v1/schedules", key, rareSchedule, "Idempotency-Key: d").wantParts(201, "Idempotency-Key is ignored here", "PUT /v1/schedules/{id}")
	s.do("POST", "/v2/schedules/"+url, key, "", "Upstash-Cron: "+leapDay, "Idempotency-Key: d").wantWarning(200, "Upstash-Schedule-Id")
}

func TestPortalLinkSaysWhichScopeItNeeds(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	const path = "/api/v1/auth/app-portal-access/shop"
	send, _ := s.keyWith(key, `{"scope":"send"}`)
	read, _ := s.keyWith(key, `{"scope":"read"}`)
	s.do("POST", path, send, `{}`).wantParts(403, "needs the scope full", "read-only")
	s.do("POST", path, read, `{}`).wantWarning(200, "the portal cannot change endpoints")
	s.do("POST", path, read, `{"readOnly":true}`).wantWarning(200, "")
	s.do("POST", path, key, `{}`).wantWarning(200, "")
}

func TestInboxHidesReceivedCredentialsFromSmallerScopes(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	const app = "/api/v1/app/orders"
	url := s.do("POST", "/api/v1/inbox", key, `{"uid":"orders","provider":"none"}`).want(201)["url"].(string)
	s.do("POST", app+"/endpoint", key, `{"uid":"worker","polling":true}`).want(201)
	pollToken := s.do("POST", "/api/v1/auth/app/orders/poller/worker/token/rotate", key, `{}`).want(200)["token"].(string)
	s.wantRaw("POST "+url[strings.Index(url, "/in/"):]+" HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 2\r\n"+
		"X-Api-Key: s3cret\r\nX-Auth-Token: s3cret\r\nX-Shop: plain\r\n\r\n{}", 200)
	message := s.listed(key, app+"/msg")[0].(map[string]any)["id"].(string)
	f := func(token, path string, secrets int) {
		t.Helper()
		var a *response
		eventually(t, "the message is at "+path, func() bool { a = s.do("GET", path, token, ""); return strings.Contains(a.body, "plain") })
		must.Equal(t, "the secrets at "+path, strings.Count(a.body, "s3cret"), secrets)
	}
	for scope, secrets := range map[string]int{"read": 0, "support": 0, "full": 2} {
		token, _ := s.keyWith(key, `{"scope":"`+scope+`"}`)
		f(token, app+"/msg/"+message+"/request", secrets)
		f(token, app+"/poller/worker", secrets)
	}
	f(pollToken, app+"/poller/worker", 2)
}

func TestInboxWithAPlaceholderIsListedAsSuch(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	s.do("POST", "/api/v1/inbox", key, `{"uid":"pay","provider":"stripe","secret":"later"}`).want(201)
	s.do("GET", "/api/v1/inbox", key, "").wantParts(200, `"secretIsPlaceholder":true`)
	must.Equal(t, "with the real secret", s.do("PATCH", "/api/v1/inbox/pay", key, `{"secret":"whsec_abc"}`).want(200)["secretIsPlaceholder"], nil)
}

func TestScheduleThatIsWrittenBackHasOnlyRealWarnings(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, target := s.trustedKey(), startReceiver(t, 200)
	s.do("PUT", "/v1/schedules/a", key, `{"cron":"@yearly","send":{"target":"`+target.url+`","body":"x"}}`).want(201)
	s.do("POST", "/v1/schedules/a/run", key, "").want(202)
	writeBack := func(id string, edit func(map[string]any)) string {
		read := s.do("GET", "/v1/schedules/"+id+"?include=payload", key, "").want(200)
		edit(read)
		body, err := json.Marshal(read)
		must.NoError(t, err)
		return fmt.Sprint(s.do("PUT", "/v1/schedules/"+id, key, string(body)).want(200)["warnings"])
	}
	must.Equal(t, "a new target", writeBack("a", func(v map[string]any) { v["send"].(map[string]any)["target"] = target.url + "/new" }), "<nil>")
	must.Equal(t, "the wrong target", writeBack("a", func(v map[string]any) { v["target"] = "https://example.com" }), "[target is ignored: change send.target instead]")
	if got := writeBack("a", func(v map[string]any) { v["id"] = "other" }); !strings.Contains(got, `from "a" to "other"`) {
		t.Errorf("another id has the warnings %s", got)
	}

	s.do("POST", "/v2/schedules/"+target.url, key, "secret", "Upstash-Cron: 0 0 1 1 *", "Upstash-Schedule-Id: b", "Upstash-Redact-Fields: body")
	if got := writeBack("b", func(map[string]any) {}); !strings.Contains(got, "in place of a redacted body") || strings.Contains(got, "unknown field") {
		t.Errorf("a redacted body has the warnings %s", got)
	}
}

func TestIgnoredValuesAreNamed(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
	warnings := func(path string) string { return fmt.Sprint(s.do("GET", path, key, "").want(200)["warnings"]) }
	for _, list := range []string{"/v1/deliveries", "/v1/dead-letters"} {
		must.Equal(t, list, warnings(list+"?label=a&label=b"), `[label "a" is ignored, because only the last value of a parameter counts]`)
		must.Equal(t, list, warnings(list+"?label=a&label=a"), "<nil>")
	}

	s.do("POST", "/api/v1/event-type", key, `{"name":"a","description":""}`).want(201)
	const messages = "/api/v1/app/shop/msg"
	s.do("POST", messages, key, `{"eventType":"a","payload":{"dry_run":true},"dryRun":"off"}`).wantWarning(202, "")
	s.do("DELETE", "/api/v1/event-type/a", key, `{"dryRun":true}`).wantParts(400, "has no dry run")
	s.do("POST", "/v1/deliveries/cancel?dry-run=No", key, `{"filter":{}}`).want(202)
}

func TestArrayWithTheTypeOfLinesIsReadAsAnArray(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key, send := s.trustedKey(), `{"target":"`+startReceiver(t, 200).url+`"}`
	for body, want := range map[string]int{"[\n" + send + ",\n" + send + "\n]\n": 2, " [" + send + "]": 1, "[1]\n" + send: 1} {
		results := s.do("POST", "/v1/send/batch", key, body, "Content-Type: application/x-ndjson").want(202)
		must.Equal(t, body, strings.Count(fmt.Sprint(results), "queue_id"), want)
	}
}
