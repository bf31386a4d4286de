package endpoints

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/weburl"
)

// defaultGrace is how long the old secret still signs after a rotation.
const defaultGrace = 24 * time.Hour

type secretJSON struct {
	Key string `json:"key" schema:"pattern: '^(whsec|whpk)_[A-Za-z0-9+/]+=*$'"` // The HMAC secret, or the public key for Ed25519
	signingJSON
}

var shownSecret = rest.Shown{Names: fields.NamesOf[secretJSON](), Doubtful: []string{"keyType", "oldKeyExpiresAt"}, Mark: "key"}

func getSecret(c *rest.Call) error {
	e, err := Find(c)
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, secretJSON{fanout.PublicSecret(e.Secrets[0].Text), showSigning(&e, c.Now)})
}

// signingJSON says how an endpoint's requests are signed, and reveals no secret.
type signingJSON struct {
	// The kind of its current key
	KeyType string `json:"keyType" schema:"enum: [hmac, ed25519], optional: true"`
	// Present while a replaced key also signs: when the last one stops
	OldKeyExpiresAt rest.Time `json:"oldKeyExpiresAt,omitzero"`
}

func showSigning(e *fanout.Endpoint, now time.Time) signingJSON {
	shown := signingJSON{KeyType: "hmac"}
	for i, secret := range e.Secrets {
		if i == 0 && strings.HasPrefix(secret.Text, "whsk_") {
			shown.KeyType = "ed25519"
		}
		if i > 0 && secret.LiveAt(now) && secret.ExpiresAt.After(time.Time(shown.OldKeyExpiresAt)) {
			shown.OldKeyExpiresAt = rest.Time(secret.ExpiresAt)
		}
	}
	return shown
}

func rotateSecret(c *rest.Call) error {
	in := c.OptionalBody()
	key, grace := readSecret(in.Field("key")), rest.ReadGrace(in, defaultGrace)
	shownSecret.Accept(in)
	if err := c.Err(); err != nil {
		return err
	}
	// A secret cannot steer a request, so not even a customer's rotation restricts the endpoint.
	err := c.Engine.Catalog().RotateSecret(c.Context, c.Account, c.App.ID, c.PathValue("endpoint"), key, grace, false)
	if err == nil && expectsRotatedKey(c) && c.May(rest.ViewEndpointSecret) {
		return getSecret(c)
	}
	return c.NoContent(err)
}

// expectsRotatedKey reports whether the caller is one of Svix's libraries from 2.8 on, which read the new
// key of an application's endpoint from the response. Other clients rely on the released 204.
func expectsRotatedKey(c *rest.Call) bool {
	var major, minor int
	_, err := fmt.Sscanf(string(c.HTTP.UserAgent()), "svix-libs/%d.%d", &major, &minor)
	return err == nil && (major > 2 || major == 2 && minor >= 8) && c.PathValue("app") != ""
}

// readSecret returns the canonical text of a secret, or "" if the request has none.
func readSecret(f fields.Field) string {
	if !f.Given() {
		return ""
	}
	secret, err := fanout.ParseSecret(f.Text())
	if err != nil {
		f.Fail("is not valid: " + err.Error())
	}
	return secret
}

// setFirstSecret gives a new endpoint the secret of its request, unless that is "".
func setFirstSecret(c *rest.Call, e *fanout.Endpoint, secret string) error {
	switch {
	case secret == "":
	case !c.May(rest.ManageEndpointSecret):
		return rest.ErrForbidden
	default:
		e.Secrets = []account.Secret{{Text: secret, CreatedAt: c.Now}}
	}
	return nil
}

// keepSecret gives a secret to the endpoint that a PUT creates, and refuses to change an existing one.
// That would undo a rotation whenever a program repeats the request that created the endpoint.
func keepSecret(c *rest.Call, f fields.Field, e *fanout.Endpoint) error {
	text := f.Text()
	secret, _ := fanout.ParseSecret(text)
	index := -1
	if c.May(rest.ManageEndpointSecret) || c.May(rest.ViewEndpointSecret) { // or the response would confirm a guess
		index = slices.IndexFunc(e.Secrets, func(s account.Secret) bool {
			return s.LiveAt(c.Now) && (s.Text == secret || fanout.PublicSecret(s.Text) == text)
		})
	}
	isWrittenBack := (index > 0 || strings.Contains(text, weburl.Masked)) && !f.IsAlone()
	switch {
	case text == "" || index == 0 || isWrittenBack:
	case len(e.Secrets) == 0:
		return setFirstSecret(c, e, readSecret(f))
	default:
		f.Fail("cannot be changed here: leave it out, or send it as key to the endpoint's /secret/rotate")
	}
	return nil
}
