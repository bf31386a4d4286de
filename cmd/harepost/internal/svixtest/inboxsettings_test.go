package svixtest

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/offline"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/marker"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// A replaced secret ends with its grace period.
func TestInboxWaitsForItsSecretAndAcceptsTwoInARotation(t *testing.T) {
	s, _ := serve(t)
	r := svixuser.NewReceiver(t, 200)
	in := testInbox{Inbox: s.newAccount().NewInbox("github", svixuser.Member("forwardTo", r.URL))}
	in.Settings.Read("").Has(`{"ready":false}`)
	in.signedWith("").Is(503)
	in.newest().Has(`{"code":"no_secret"}`)

	in.Settings.Patch("", `{"secret":"old"}`).Is(200).Has(`{"ready":true}`)
	in.Settings.Patch("", `{"secret":"new"}`).Is(200).Time("oldSecretExpiresAt")
	in.mirror().Put("", `{"name":"Renamed"}`).Is(200) // which does not know the inbox's settings
	for _, secret := range []string{"old", "new"} {
		r.AwaitMessage(in.Message(in.signedWith(secret))).SignedAsGitHub("new")
	}
	s.advance(day)
	in.signedWith("old").Is(401)
	in.Settings.Patch("", `{"secret":"newest","gracePeriodSeconds":0}`).Is(200).Has(`{"oldSecretExpiresAt":null}`)
	in.signedWith("new").Is(401)
	in.signedWith("newest").Is(200)
}

func TestOldURLsLastADayAndAreLimited(t *testing.T) {
	s, in := serveInbox(t, "none")
	urls := []svixuser.Resource{in.Public}
	rotate := func(body string) {
		urls = append(urls, in.At(in.Settings.Post("/url/rotate", body).Is(200).Text("url")))
	}
	check := func(ended int) {
		t.Helper()
		for _, url := range urls[:ended] {
			url.Post("", "{}").Is(404)
		}
		for _, url := range urls[ended:] {
			url.Post("", "{}").Is(200)
		}
	}
	rotate("")
	s.advance(day / 2)
	for range 9 {
		rotate("")
	}
	in.Settings.Post("/url/rotate", "").Is(400).Mentions("gracePeriodSeconds")
	check(0)
	s.advance(day / 2)
	check(1)
	in.newest().Has(`{"code":"old_url"}`)
	rotate(`{"gracePeriodSeconds":0}`)
	s.restart()
	check(len(urls) - 1)
}

// An inbox's secrets, and the headers and queries that it has received, are encrypted like payloads.
func TestInboxIsEncryptedBackedUpAndRestored(t *testing.T) {
	key, backup := svixuser.EncryptionFlag(t), filepath.Join(t.TempDir(), "backup.tar")
	s, _ := serve(t, key, svixuser.Retries("1h"))
	verifyToken, header, query, body := newMarker(), newMarker(), newMarker(), newMarker()
	in := newTestInbox(s.newAccount(), "meta", svixuser.Member("verifyToken", verifyToken))
	send := func() svixuser.Resource {
		return in.Message(in.Public.Do("POST", "?"+query, body, append(svixuser.GitHubHeaders(providerSecret, "", body), "X-Private", header)...))
	}
	in.handler.Respond(500, 200)
	msg := send()
	msg.AwaitAttempts(1)
	for what, text := range map[string]string{
		"secret": providerSecret, "URL": in.urlSecret(), "verify token": verifyToken, "header": header, "query": query, "body": body,
	} {
		must.Equal(t, "the "+what+" is readable in the log", svixuser.OnDisk(t, filepath.Join(s.dir, "wal"), text), false)
	}
	cmdtest.WriteFile(t, backup, []byte(in.Admin().Read("/v1/backup").Body))
	s.stopAndCheck()
	for _, text := range []string{verifyToken, header, query, body} {
		must.Equal(t, "a value is readable in the state", s.hasMarker(text), false)
	}

	s.dir = filepath.Join(t.TempDir(), "restored")
	run(t, &offline.CheckCmd{Path: backup})
	run(t, &offline.RestoreCmd{File: backup, Dir: s.dir})
	s.start()
	s.advance(2 * time.Hour)
	got := in.handler.Await(2).SignedAsGitHub(providerSecret)
	must.Equal(t, "request", []string{got.URL.RawQuery, got.Header.Get("X-Private"), got.Body}, []string{query, header, body})
	must.Equal(t, "the message of a duplicate", send().ID, msg.ID)
	s.stopAndCheck()
}

func TestExpungeAndDeletionEraseWhatWasReceived(t *testing.T) {
	s, in := serveInbox(t, "github")
	deleted, erased, kept := newTestInbox(in.Org(), "github"), newMarker(), newMarker()
	msg := in.Message(in.push("1", erased, "X-Private", erased))
	in.push("2", "{}", "X-Private", kept).Is(200)
	deleted.push("1", erased, "X-Private", erased).Is(200)
	in.Settle()
	msg.Delete("/content").Is(204)
	in.mirror().Get("/msg/"+msg.ID+"/request").Fails(400, "missing_payload")
	in.wantDuplicate("1", msg)
	deleted.Settings.Delete("").Is(204)
	deleted.push("2", "{}").Is(404)
	in.Root().Read("/v1/fan-out/inbox").Lists(in.ID)
	in.Org().Read("/app").Lists()

	backup := []byte(in.Admin().Read("/v1/backup").Body)
	must.Equal(t, "a kept and an erased value are in a backup", []bool{marker.In(backup, kept), marker.In(backup, erased)}, []bool{true, false})
	s.stopAndCheck()
}

func TestInboxChangesAreAudited(t *testing.T) {
	_, in := serveInbox(t, "github")
	in.Settings.Patch("", `{"secret":"other"}`).Is(200)
	in.Settings.Patch("", `{"secret":"other"}`).Is(200)
	in.Settings.Post("/url/rotate", "").Is(200)
	in.Settings.Patch("", `{"provider":"none"}`).Is(200)
	in.Settings.Delete("").Is(204)
	var got []string
	for _, entry := range in.Root().Read("/v1/audit").Items() {
		if text := entry.Text("action"); entry.Field("object").Object["id"] == in.ID {
			for _, change := range entry.Objects("changes") {
				text += " " + change.Text("field")
			}
			got = append(got, text)
		}
	}
	must.Equal(t, "entries", svixuser.Reversed(got), []string{
		"inbox.created provider secret", "inbox.updated secret", "inbox.updated url", "inbox.updated provider secret", "inbox.deleted",
	})
}

func TestFailuresOfAnInboxAreIngestEvents(t *testing.T) {
	s, in := serveInbox(t, "github", svixuser.Retries("10ms,10ms,10ms,1h"))
	r := svixuser.NewReceiver(t, 200)
	o := operator{Receiver: r, secret: in.Org().Child("", "operational-webhook").NewEndpoint(r.URL).Secret()}
	in.handler.Respond(500)
	msg := in.Message(in.push("1", "{}"))
	for i, event := range []string{"failing", "exhausted"} {
		o.next("ingest.message.attempt."+event).Has(`{"sourceId":%q,"msgId":%q,"endpointId":%q}`, strings.Replace(in.ID, "app_", "src_", 1), msg.ID, in.ep.ID)
		msg.AwaitAttempts(4 + i)
		s.advance(2 * time.Hour)
	}
}

// Writing back a source of Svix Ingest neither removes a secret nor turns a check off.
func TestWritingASourceBackKeepsItsCheck(t *testing.T) {
	s, _ := serve(t)
	org := s.newAccount()
	sources := org.Root().As(org.Token+"|env_1").Child("", "ingest/api/v1/source") // as Svix's Terraform provider sends it
	for provider, c := range map[string]struct {
		sourceType string
		members    []string
	}{
		"github": {"github", nil}, "hubspot": {"hubspot", nil}, "openai": {"svix", nil}, "gitlab": {"svix", nil}, "paddle": {"generic-webhook", nil},
		"custom": {"generic-webhook", []string{`"rules":{"check":"token","header":"X-Token"}`}},
	} {
		in := newTestInbox(org, provider, c.members...)
		source := sources.Child("", strings.Replace(in.ID, "app_", "src_", 1))
		read := source.Read("").Has(`{"type":%q,"config":{}}`, c.sourceType)
		for _, method := range []string{"PUT", "PATCH"} {
			for _, body := range []string{read.Body, fmt.Sprintf(`{"name":"Hooks","type":%q,"config":{"secret":null}}`, c.sourceType)} {
				source.Do(method, "", body).Is(200).Has(`{"ingestUrl":%q}`, read.Text("ingestUrl"))
				in.Settings.Read("").Has(`{"provider":%q,"ready":true}`, provider)
				in.Public.Post("", "{}").Is(401)
			}
		}
	}

	// As in Svix, a source for GitHub has no check until it has a secret.
	created := sources.Post("", `{"name":"Hooks","uid":"gh","type":"github","config":{}}`).Is(201).Has(`{"type":"github"}`)
	in := testInbox{Inbox: svixuser.Inbox{Resource: org, Public: org.At(created.Text("ingestUrl"))}}
	in.signedWith("wrong").Is(200)
	sources.Put("/gh", `{"name":"Hooks","uid":"gh","type":"github","config":{"secret":"right"}}`).Is(200)
	sources.Put("/gh", created.Body).Is(200)
	in.signedWith("wrong").Is(401)
	in.signedWith("right").Is(200)
	sources.As("wrong|" + org.Token).Get("").Is(401)
}

// A placeholder verifies and signs nothing.
func TestPlaceholderCountsAsNoSecretAndGetsNoGracePeriod(t *testing.T) {
	s, _ := serve(t)
	org := s.newAccount()
	send := func(in svixuser.Inbox, secret string) svixuser.Response { // with the headers of both providers
		at := strconv.FormatInt(s.now().Unix(), 10)
		headers := append(svixuser.GitHubHeaders(secret, "", "{}"), "Stripe-Signature", "t="+at+",v1="+svixuser.HexMAC(secret, at+".{}"))
		return in.Public.Do("POST", "", "{}", headers...)
	}
	for _, c := range [][2]string{{"stripe", "later"}, {"stripe", "todo"}, {"github", "later"}} {
		provider, placeholder := c[0], c[1]
		in := org.NewInbox(provider, svixuser.Member("secret", placeholder))
		in.Settings.Read("").Has(`{"ready":false,"secretIsPlaceholder":true}`)
		must.Equal(t, "the response", send(in, placeholder).Is(503).Body, send(org.NewInbox(provider), placeholder).Body)
		testInbox{Inbox: in}.newest().Mentions("placeholder")

		set := in.Settings.Patch("", `{"secret":%q}`, providerSecret).Is(200).Has(`{"ready":true}`)
		must.Equal(t, "the grace period and its warning", []any{set.Object["oldSecretExpiresAt"], warningOf(set)}, []any{nil, ""})
		send(in, placeholder).Is(401)
		send(in, providerSecret).Is(200)
	}

	// A short secret is no placeholder, and keeps its grace period whatever replaces it.
	in := org.NewInbox("github", `"secret":"x"`)
	for _, secret := range []string{"x", "later", providerSecret} {
		in.Settings.Patch("", `{"secret":%q}`, secret).Is(200).Has(`{"ready":true}`)
		send(in, "x").Is(200)
		send(in, "later").Is(401)
	}
}
