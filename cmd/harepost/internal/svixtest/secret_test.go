package svixtest

import (
	"crypto/rand"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestCase31SecretIsGeneratedAndRotated(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	ep := app.newEndpoint(unusedURL)
	seen := map[string]bool{ep.secret(): true, app.newEndpoint(unusedURL).secret(): true}
	for _, body := range []string{`{}`, `{"key":null}`} {
		ep.do("POST", "/secret/rotate", body).is(204)
		seen[ep.secret()] = true
	}
	equal(t, "different secrets", len(seen), 4)
	for secret := range seen {
		text, ok := strings.CutPrefix(secret, "whsec_")
		if size := len(decodeBase64(t, text)); !ok || size < 24 || size > 75 {
			t.Errorf("%s is not whsec_ with 24 to 75 bytes", secret)
		}
	}
	given := newSecret()
	ep.post("/secret/rotate", `{"key":%q}`, given).is(204)
	equal(t, "secret", ep.secret(), given)
}

func TestCase34RotationsAreLimitedUntilOldKeysExpire(t *testing.T) {
	s, org := serve(t)
	app, ep, r := subscribe(org, 200)
	keys := []string{ep.secret()}
	for range 10 {
		ep.post("/secret/rotate", `{}`).is(204)
		keys = append(keys, ep.secret())
	}
	s.advance(23 * time.Hour)
	ep.post("/secret/rotate", `{}`).fails(400, "limit_reached")
	r.awaitMessage(app.deliver("a")).signedBy(keys...)
	s.advance(2 * time.Hour)
	ep.post("/secret/rotate", `{}`).is(204)
	r.awaitMessage(app.send("a")).signedBy(keys[10], ep.secret())
}

func TestCase35BothKeysSignDuringGracePeriod(t *testing.T) {
	s, org := serve(t)
	app, ep, r := subscribe(org, 200)
	old := ep.secret()
	ep.post("/secret/rotate", `{"gracePeriodSeconds":3600}`).is(204)
	r.awaitMessage(app.deliver("a")).signedBy(old, ep.secret())
	s.advance(time.Hour + time.Second)
	r.awaitMessage(app.deliver("a")).signedBy(ep.secret())
	ep.post("/secret/rotate", `{"gracePeriodSeconds":0}`).is(204)
	r.awaitMessage(app.deliver("a")).signedBy(ep.secret())
	ep.post("/secret/rotate", `{"gracePeriodSeconds":604801}`).invalid("body", "gracePeriodSeconds")
}

func TestCase36HMACAndEd25519KeysSignTogether(t *testing.T) {
	_, org := serve(t)
	app, ep, r := subscribe(org, 200)
	first, last := ep.secret(), newSecret()
	private, public := newKeyPair(t)
	ep.post("/secret/rotate", `{"key":%q}`, private).is(204)
	ep.post("/secret/rotate", `{"key":%q}`, last).is(204)
	r.awaitMessage(app.send("a")).signedBy(first, public, last)
}

func TestCase37Ed25519DefaultShowsPublicKey(t *testing.T) {
	_, org := serve(t, "--svix-signature", "ed25519")
	app, ep, r := subscribe(org, 200)
	old := ep.secret()
	ep.post("/secret/rotate", `{}`).is(204)
	equal(t, "prefixes", old[:5]+ep.secret()[:5], "whpk_whpk_")
	r.awaitMessage(app.send("a")).signedBy(old, ep.secret())
}

// ownSecrets creates endpoints with secrets of both kinds. The returned function checks that they
// are shown and used.
func ownSecrets(org resource) (check func()) {
	t, app := org.t, org.newApp()
	private, public := newKeyPair(t)
	shortest, longest := "whsec_"+randomBase64(24), "whsec_"+randomBase64(75)
	shown := []string{public, shortest, longest}
	var endpoints []resource
	var receivers []*receiver
	for i, secret := range []string{private, shortest, longest} {
		receivers = append(receivers, newReceiver(t, 200))
		endpoints = append(endpoints, app.newEndpoint(receivers[i].url, member("secret", secret)))
	}
	return func() {
		t.Helper()
		msg := app.deliver("a")
		for i, key := range shown {
			equal(t, "secret", endpoints[i].secret(), key)
			equal(t, "body", receivers[i].awaitMessage(msg).signedBy(key).body, payload)
		}
		for _, stored := range app.read("/msg").items() {
			stored.has(`{"payload":%s}`, payload)
		}
	}
}

func TestCase38OwnSecretsAreKept(t *testing.T) {
	_, org := serve(t)
	ownSecrets(org)()
}

func TestCase39SecretsWorkWithEncryption(t *testing.T) {
	s, org := serve(t, encryptionFlag(t))
	check := ownSecrets(org)
	check()
	s.restart()
	check()
}

func TestCase40MalformedSecretsAreRefused(t *testing.T) {
	_, org := serve(t)
	app := org.newApp()
	ep := app.newEndpoint(unusedURL)
	before := ep.secret()
	_, public := newKeyPair(t)
	for _, bad := range []string{
		"whsec_", "whsec_" + randomBase64(23), "whsec_" + randomBase64(76), "whsec_" + strings.Repeat("!", 32),
		"whsk_" + randomBase64(32), "other_" + randomBase64(32), public,
	} {
		app.post("/endpoint", `{"url":%q,"secret":%q}`, unusedURL, bad).invalid("body", "secret")
		ep.post("/secret/rotate", `{"key":%q}`, bad).invalid("body", "key")
	}
	equal(t, "secret", ep.secret(), before)
}

func TestCase42SecretsFromBeforeEncryptionStillWork(t *testing.T) {
	s, org := serve(t)
	check := ownSecrets(org)
	check()
	s.restart(encryptionFlag(t))
	check()
}

func TestCase43SecretsAreEncryptedOnDisk(t *testing.T) {
	t.Parallel()
	// The run without encryption shows that the search finds the values.
	for name, flags := range map[string][]string{"plain": nil, "encrypted": {encryptionFlag(t)}} {
		t.Run(name, func(t *testing.T) {
			s, org := serve(t, flags...)
			values := storeConfidential(org)
			s.stop()
			for what, value := range values {
				if found := onDisk(t, s.dir, value); found != (flags == nil) {
					t.Errorf("the %s is readable on disk: %t", what, found)
				}
			}
		})
	}
}

// storeConfidential stores a random value in each place that encryption covers, and returns the
// values by place.
func storeConfidential(org resource) map[string]string {
	secret, header, password, content, reply := randomBase64(24), rand.Text(), rand.Text(), rand.Text(), rand.Text()
	target := listen(org.t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, reply) })
	app := org.newApp().keyed("stores the responses too")
	ep := app.newEndpoint(strings.Replace(target, "//", "//ann:"+password+"@", 1),
		member("secret", "whsec_"+secret), `"headers":{`+member("X-Api-Key", header)+`}`)
	app.post("/msg", `{"eventType":"a","payload":{"card":%q}}`, content).is(202)
	ep.awaitAttempts(1).only().has(`{"response":%q}`, reply)
	return map[string]string{"secret": secret, "header": header, "password": password, "payload": content, "response": reply}
}
