package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// Verification finds a challenge that is split into several strings, is one of several TXT records,
// or is reached through a CNAME. The value must match exactly.
func TestVerifyFindsChallengeInAnyRecord(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	acme := w.tenant(t, "acme")
	f := func(domain string, status int, words string, publish func(name, value string)) {
		t.Helper()
		body := `{"domain":"` + domain + `"}`
		record := acme.call(t, "POST", "/v1/domains", body).want(201)["record"].(map[string]any)
		publish(record["name"].(string), record["value"].(string))
		r := acme.call(t, "POST", "/v1/domains/verify", body)
		r.want(status)
		if !strings.Contains(string(r.body), words) {
			t.Errorf("%s: %s; want %q in it", domain, r.body, words)
		}
	}
	f("pieces.com", 200, "verified", func(name, value string) {
		if err := w.names.Set(name, fmt.Sprintf("%s. 0 IN TXT %q %q", name, value[:20], value[20:])); err != nil {
			t.Fatal(err)
		}
	})
	f("among-others.com", 200, "verified", func(name, value string) {
		w.setDNS(name, "TXT", "v=spf1 -all", value, "something else")
	})
	f("alias.com", 200, "verified", func(name, value string) {
		w.setDNS(name, "CNAME", "challenges.elsewhere.net.")
		w.setDNS("challenges.elsewhere.net", "TXT", value)
	})
	f("upper.com", 409, "pending", func(name, value string) { w.setDNS(name, "TXT", strings.ToUpper(value)) })
	f("longer.com", 409, "pending", func(name, value string) { w.setDNS(name, "TXT", value+"x") })
	f("wrong-place.com", 409, "pending", func(_, value string) { w.setDNS("wrong-place.com", "TXT", value) })
	f("servfail.com", 409, "failed", func(name, _ string) { w.names.Fail(name, dns.RcodeServerFailure) })
}

// A domain covers its subdomains. It keeps its token when it is added again. Deleting it
// cancels the deliveries to it.
func TestDomainIsAddedAgainAndDeleted(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	first := acme.call(t, "GET", "/v1/domains/your-app.com", "").want(200)
	again := acme.call(t, "POST", "/v1/domains", `{"domain":"Your-App.COM."}`).want(200)
	if again["domain"] != "your-app.com" || again["record"].(map[string]any)["value"] != first["record"].(map[string]any)["value"] {
		t.Errorf("added again: %v, first: %v", again, first)
	}
	listed := acme.call(t, "GET", "/v1/domains", "").want(200)["data"].([]any)
	if len(listed) != 1 {
		t.Fatalf("listed: %v", listed)
	}
	wantKeys(t, "a listed domain", listed[0].(map[string]any), "domain", "status", "created_at", "verified_at")

	deep := w.inbox(t, "a.b.c.your-app.com", respondWith(200))
	acme.queue(t, deep.url, "")
	deep.next(t)

	pending := acme.queue(t, deep.url, `"delay_ms":3600000`)
	if r := acme.call(t, "DELETE", "/v1/domains/your-app.com", ""); r.status != 204 {
		t.Fatalf("delete: %d %s", r.status, r.body)
	}
	acme.call(t, "POST", "/v1/send", sendBody(deep.url, "")).refused(403)
	acme.call(t, "PATCH", "/v1/deliveries/"+pending, `{"delay_ms":0}`).want(200)
	h := acme.final(t, pending)
	if got, want := historySummary(h), "rejected: rejected - canceled"; got != want {
		t.Errorf("%s\nwant %s\n%s", got, want, h.text)
	}
	deep.empty(t)
	acme.call(t, "GET", "/v1/domains/your-app.com", "").refused(404)
	fresh := acme.call(t, "POST", "/v1/domains", `{"domain":"your-app.com"}`).want(201)
	if fresh["record"].(map[string]any)["value"] == first["record"].(map[string]any)["value"] {
		t.Error("a domain that was deleted and added again has its old token")
	}
}

// A revoked key is refused immediately, and after a crash.
func TestRevokedKeyIsRefusedAfterCrash(t *testing.T) {
	t.Parallel()
	w := startWorld(t)
	acme := w.tenant(t, "acme").verified(t, "your-app.com")
	made := acme.call(t, "POST", "/v1/keys", "{}").want(201)
	second := made["api_key"].(string)
	w.call(t, "GET", "/v1/domains", second, "").want(200)
	if r := acme.call(t, "DELETE", "/v1/keys/"+made["id"].(string), ""); r.status != 204 {
		t.Fatalf("delete: %d %s", r.status, r.body)
	}
	w.call(t, "GET", "/v1/domains", second, "").refused(401)
	w.server.Kill()
	w.server.start()
	w.call(t, "GET", "/v1/domains", second, "").refused(401)
	acme.call(t, "GET", "/v1/domains", "").want(200)
}
