package svixtest

import (
	"strings"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/harepost/harepost/client/webhook"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestCase31SecretIsGeneratedAndRotated(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.UnusedURL)
	seen := map[string]bool{ep.Secret(): true, app.NewEndpoint(svixuser.UnusedURL).Secret(): true}
	for _, body := range []string{`{}`, `{"key":null}`} {
		ep.Do("POST", "/secret/rotate", body).Is(204)
		seen[ep.Secret()] = true
	}
	must.Equal(t, "different secrets", len(seen), 4)
	for secret := range seen {
		text, ok := strings.CutPrefix(secret, "whsec_")
		if size := len(svixuser.DecodeBase64(t, text)); !ok || size < 24 || size > 75 {
			t.Errorf("%s is not whsec_ with 24 to 75 bytes", secret)
		}
	}
	given := svixuser.NewSecret()
	ep.Post("/secret/rotate", `{"key":%q}`, given).Is(204)
	must.Equal(t, "secret", ep.Secret(), given)
}

func TestCase34RotationsAreLimitedUntilOldKeysExpire(t *testing.T) {
	s, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	keys := []string{ep.Secret()}
	for range 10 {
		ep.Post("/secret/rotate", `{}`).Is(204)
		keys = append(keys, ep.Secret())
	}
	s.advance(23 * time.Hour)
	ep.Post("/secret/rotate", `{}`).Fails(400, "limit_reached")
	r.AwaitMessage(app.Deliver("a")).SignedBy(keys...)
	s.advance(2 * time.Hour)
	ep.Post("/secret/rotate", `{}`).Is(204)
	r.AwaitMessage(app.Send("a")).SignedBy(keys[10], ep.Secret())
}

func TestCase35BothKeysSignDuringGracePeriod(t *testing.T) {
	s, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	old := ep.Secret()
	ep.Post("/secret/rotate", `{"gracePeriodSeconds":3600}`).Is(204)
	r.AwaitMessage(app.Deliver("a")).SignedBy(old, ep.Secret())
	s.advance(time.Hour + time.Second)
	r.AwaitMessage(app.Deliver("a")).SignedBy(ep.Secret())
	ep.Post("/secret/rotate", `{"gracePeriodSeconds":0}`).Is(204)
	r.AwaitMessage(app.Deliver("a")).SignedBy(ep.Secret())
	ep.Post("/secret/rotate", `{"gracePeriodSeconds":604801}`).Invalid("body", "gracePeriodSeconds")
}

func TestCase36HMACAndEd25519KeysSignTogether(t *testing.T) {
	_, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	first, last := ep.Secret(), svixuser.NewSecret()
	private, public := svixuser.NewKeyPair(t)
	ep.Post("/secret/rotate", `{"key":%q}`, private).Is(204)
	ep.Post("/secret/rotate", `{"key":%q}`, last).Is(204)
	r.AwaitMessage(app.Send("a")).SignedBy(first, public, last)
}

func TestCase37Ed25519DefaultShowsPublicKey(t *testing.T) {
	_, org := serve(t, "--svix-signature", "ed25519")
	app, ep, r := svixuser.Subscribe(org, 200)
	old := ep.Secret()
	ep.Post("/secret/rotate", `{}`).Is(204)
	must.Equal(t, "prefixes", old[:5]+ep.Secret()[:5], "whpk_whpk_")
	r.AwaitMessage(app.Send("a")).SignedBy(old, ep.Secret())
}

func TestEd25519SignatureHoldsOnlyForItsEndpoint(t *testing.T) {
	_, org := serve(t, "--svix-signature", "ed25519")
	app, ep, r := svixuser.Subscribe(org, 200)
	got := r.AwaitMessage(app.Send("a"))
	for id, want := range map[string]bool{ep.ID: true, "ep_other": false} {
		reference, err := standardwebhooks.NewWebhookAsymmetric(id, []string{ep.Secret()})
		must.NoError(t, err)
		must.Equal(t, "the reference library accepts it for "+id, reference.Verify([]byte(got.Body), got.Header) == nil, want)

		own, err := webhook.New(webhook.Options{Secrets: []string{id + "." + ep.Secret()}})
		must.NoError(t, err)
		_, err = own.Verify(got.Header, []byte(got.Body))
		must.Equal(t, "the Go client accepts it for "+id, err == nil, want)
	}
}

// ownSecrets creates endpoints with secrets of both kinds. The returned function checks that they
// are shown and used.
func ownSecrets(org svixuser.Resource) (check func()) {
	t, app := org.T, org.NewApp()
	private, public := svixuser.NewKeyPair(t)
	shortest, longest := "whsec_"+svixuser.RandomBase64(24), "whsec_"+svixuser.RandomBase64(75)
	shown := []string{public, shortest, longest}
	var endpoints []svixuser.Resource
	var receivers []*svixuser.Receiver
	for i, secret := range []string{private, shortest, longest} {
		receivers = append(receivers, svixuser.NewReceiver(t, 200))
		endpoints = append(endpoints, app.NewEndpoint(receivers[i].URL, svixuser.Member("secret", secret)))
	}
	return func() {
		t.Helper()
		msg := app.Deliver("a")
		for i, key := range shown {
			must.Equal(t, "secret", endpoints[i].Secret(), key)
			must.Equal(t, "body", receivers[i].AwaitMessage(msg).SignedBy(key).Body, svixuser.Payload)
		}
		for _, stored := range app.Read("/msg").Items() {
			stored.Has(`{"payload":%s}`, svixuser.Payload)
		}
	}
}

func TestCase38OwnSecretsAreKept(t *testing.T) {
	_, org := serve(t)
	ownSecrets(org)()
}

func TestCase39SecretsWorkWithEncryption(t *testing.T) {
	s, org := serve(t, svixuser.EncryptionFlag(t))
	check := ownSecrets(org)
	check()
	s.restart()
	check()
}

func TestCase40MalformedSecretsAreRefused(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.UnusedURL)
	before := ep.Secret()
	_, public := svixuser.NewKeyPair(t)
	for _, bad := range []string{
		"whsec_", "whsec_" + svixuser.RandomBase64(23), "whsec_" + svixuser.RandomBase64(76), "whsec_" + strings.Repeat("!", 32),
		"whsk_" + svixuser.RandomBase64(48), "other_" + svixuser.RandomBase64(32), public,
	} {
		app.Post("/endpoint", `{"url":%q,"secret":%q}`, svixuser.UnusedURL, bad).Invalid("body", "secret")
		ep.Post("/secret/rotate", `{"key":%q}`, bad).Invalid("body", "key")
	}
	must.Equal(t, "secret", ep.Secret(), before)
}

func TestCase42SecretsFromBeforeEncryptionStillWork(t *testing.T) {
	s, org := serve(t)
	check := ownSecrets(org)
	check()
	s.restart(svixuser.EncryptionFlag(t))
	check()
}

func TestCase43SecretsAreEncryptedOnDisk(t *testing.T) {
	t.Parallel()
	// The run without encryption shows that the search finds the values.
	for name, flags := range map[string][]string{"plain": nil, "encrypted": {svixuser.EncryptionFlag(t)}} {
		t.Run(name, func(t *testing.T) {
			s, org := serve(t, flags...)
			values := svixuser.StoreConfidential(org)
			s.stop()
			for what, value := range values {
				if found := svixuser.OnDisk(t, s.dir, value); found != (flags == nil) {
					t.Errorf("the %s is readable on disk: %t", what, found)
				}
			}
		})
	}
}

func TestEndpointShowsUntilWhenItsOldKeySigns(t *testing.T) {
	s, org := serve(t)
	app, ep, _ := svixuser.Subscribe(org, 200)
	reader := ep.As(app.CustomerToken(`"readOnly":true`))
	hasNoOldKey := func() {
		t.Helper()
		reader.Read("").Has(`{"keyType":"hmac"}`)
		must.Equal(t, "shows an old key", strings.Contains(string(reader.Read("").Body), "oldKeyExpiresAt"), false)
	}
	hasNoOldKey()
	for _, grace := range []time.Duration{time.Hour, 2 * time.Hour} {
		ep.Post("/secret/rotate", `{"gracePeriodSeconds":%d}`, int(grace.Seconds())).Is(204)
		shown := reader.Read("")
		must.Equal(t, "grace period", shown.Time("oldKeyExpiresAt").Sub(shown.Time("updatedAt")).Round(time.Hour), grace)
		ep.Read("/secret").Has(`{"oldKeyExpiresAt":%q}`, shown.Text("oldKeyExpiresAt"))
	}
	s.advance(3 * time.Hour)
	hasNoOldKey()
}
