package api

import (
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

func TestIgnoredValuesAreNamed(t *testing.T) {
	t.Parallel()
	s, key := startSvix(t, nil)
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
