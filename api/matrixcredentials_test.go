package api

import (
	"strings"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// expiresSoon is the field of a key that is valid for one second of a matrixWorld.
func expiresSoon() string {
	return `"expires_at":"` + time.Now().Add(time.Second).UTC().Format(time.RFC3339Nano) + `"`
}

// credential creates what a row of the table names. For one that has expired or is revoked, end
// makes that happen, so that the test can use it once before.
func (w *matrixWorld) credential(name string) (c caller, end func()) {
	name, naming := strings.CutSuffix(name, " naming the shop")
	if naming {
		c.account = w.shop.ids["{account}"]
	}
	fields := ""
	if scoped, barred := strings.CutSuffix(name, ", no payloads"); barred {
		name, fields = scoped, `,"payloads":false`
	}
	var id string
	key := func(scope, fields string) string {
		created := w.post(w.shop.key, "/v1/keys", `{"scope":"`+scope+`"`+fields+`}`)
		id = created["id"]
		return created["api_key"]
	}
	operatorToken := func(scope, fields string) string {
		created := w.post(adminToken, "/v1/operator-tokens", `{"scope":"`+scope+`"`+fields+`}`)
		id = created["id"]
		return created["token"]
	}
	expire := func() {
		synctest.Sleep(time.Second)
	}
	revokeKey := func() { w.call(caller{token: w.shop.key}, "DELETE", "/v1/keys/"+id, "").want(204) }

	switch name {
	case "none":
	case "garbage":
		c.token = "hp_live_" + strings.Repeat("a", 32)
	case "JWT secret":
		c.token = jwtSecret

	case "full key", "support key", "read key", "send key":
		c.token = key(strings.Fields(name)[0], fields)
	case "expired key":
		c.token, end = key("full", ","+expiresSoon()), expire
	case "revoked key":
		c.token, end = key("full", ""), revokeKey
	case "stranger's key":
		c.token = w.stranger.key
	case "key of the operator's account":
		c.token = w.post(adminToken, "/v1/keys", "")["api_key"]

	case "admin token":
		c.token = adminToken
	case "operator's read token":
		c.token = operatorToken("read", fields)
	case "backup token":
		c.token = operatorToken("backup", "")
	case "expired operator token":
		c.token, end = operatorToken("read", ","+expiresSoon()), expire
	case "revoked operator token":
		c.token, end = operatorToken("read", ""), func() { w.call(caller{token: adminToken}, "DELETE", "/v1/operator-tokens/"+id, "").want(204) }

	case "organization's JWT":
		c.token = w.organization(w.shop)["token"]
	case "stranger's JWT":
		c.token = w.organization(w.stranger)["token"]
	case "expired JWT":
		c.token, end = signClaims(w.t, jwt.MapClaims{"sub": w.organization(w.shop)["org_id"], "exp": time.Now().Unix() + 1}), expire
	case "forged JWT":
		claims := jwt.MapClaims{"sub": w.organization(w.shop)["org_id"]}
		c.token, _ = jwt.NewWithClaims(jwt.SigningMethodNone, claims).SignedString(jwt.UnsafeAllowNoneSignatureType) // cannot fail

	case "portal token":
		c.token = w.portal(w.shop, w.shop.key, `{}`)
	case "portal, read-only":
		c.token = w.portal(w.shop, w.shop.key, `{"readOnly":true}`)
	case "portal, read-only with ManageEndpoint":
		c.token = w.portal(w.shop, w.shop.key, `{"readOnly":true,"capabilities":["ManageEndpoint"]}`)
	case "portal by full key", "portal by support key", "portal by read key":
		c.token = w.portal(w.shop, key(strings.Fields(name)[2], fields), `{}`)
	case "portal by a revoked read key":
		c.token, end = w.portal(w.shop, key("read", ""), `{}`), revokeKey
	case "portal by an expired key":
		c.token, end = w.portal(w.shop, key("full", ","+expiresSoon()), `{}`), expire
	case "revoked portal token":
		c.token, end = w.portal(w.shop, w.shop.key, `{}`), func() { w.post(w.shop.key, "/api/v1/auth/app/"+w.shop.ids["{app}"]+"/expire-all", "") }
	case "sibling's portal token":
		c.token = w.portal(w.sibling, w.sibling.key, `{}`)
	case "stranger's portal token":
		c.token = w.portal(w.stranger, w.stranger.key, `{}`)
	case "inbox's portal token":
		c.token = w.portal(w.inbox, w.shop.key, `{}`)

	case "poll token":
		c.token = w.pollToken(w.shop)
	case "revoked poll token":
		c.token, end = w.pollToken(w.shop), func() { w.post(w.shop.key, pollTokenPath(w.shop)+"/rotate", `{"oldTokenExpiry":0}`) }
	case "neighbor's poll token":
		c.token = w.pollToken(w.neighbor)
	case "sibling's poll token":
		c.token = w.pollToken(w.sibling)
	case "stranger's poll token":
		c.token = w.pollToken(w.stranger)
	default:
		capability, ok := strings.CutPrefix(name, "portal, ")
		if !ok {
			w.t.Fatalf("the test cannot create the credential %q", name)
		}
		c.token = w.portal(w.shop, w.shop.key, `{"capabilities":["`+capability+`"]}`)
	}
	return c, end
}

func (w *matrixWorld) organization(of *tenant) map[string]string {
	return w.post(adminToken, "/v1/svix/token", `{"account_id":"`+of.ids["{account}"]+`"}`)
}

func pollTokenPath(of *tenant) string {
	return "/api/v1/auth/app/" + of.ids["{app}"] + "/poller/" + of.ids["{poller}"] + "/token"
}

func (w *matrixWorld) pollToken(of *tenant) string {
	return w.call(caller{token: of.key}, "GET", pollTokenPath(of), "").want(200)["token"].(string)
}

func (w *matrixWorld) portal(of *tenant, key, body string) string {
	return w.post(key, "/api/v1/auth/app-portal-access/"+of.ids["{app}"], body)["token"]
}
