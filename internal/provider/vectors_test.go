package provider

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"slices"
	"strings"
	"time"
)

const (
	unix       = "1700000000"
	inboxURL   = "https://in.example/in/TOKEN"
	whsec      = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	formType   = "application/x-www-form-urlencoded"
	twilioURL  = "https://mycompany.com/myapp.php"
	twilioForm = "To=%2B18005551212&CallSid=CA1234567890ABCDE&Digits=1234&From=%2B14158675309&Caller=%2B14158675309"
	sendGrid   = "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE83T4O/n84iotIvIW4mdBgQ/7dAfSmpqIM8kF9mN1flpVKS3GRqe62gw+2fNNRaINXvVpiglSI8eNEc6wEA3F+g=="
)

var (
	now        = time.Unix(1_700_000_000, 0)
	b64        = base64.StdEncoding.EncodeToString
	discordKey = ed25519.NewKeyFromSeed([]byte("0123456789abcdef0123456789abcdef"))
	discord    = hex.EncodeToString(discordKey[32:])
)

func mac(h func() hash.Hash, key, text string) []byte {
	m := hmac.New(h, []byte(key))
	m.Write([]byte(text))
	return m.Sum(nil)
}

func hexMAC(key, text string) string { return hex.EncodeToString(mac(sha256.New, key, text)) }

func hexSum(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// headers reads lines such as "Name: value".
func headers(lines ...string) (list []Header) {
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		list = append(list, Header{name, value})
	}
	return list
}

func post(body string, lines ...string) Incoming {
	return Incoming{Method: "POST", Body: []byte(body), Headers: headers(lines...), Now: now, URLs: func() []string { return []string{inboxURL} }}
}

func (in Incoming) at(seconds int64) Incoming {
	in.Now = time.Unix(seconds, 0)
	return in
}

func (in Incoming) to(query string, urls ...string) Incoming {
	in.Query, in.URLs = query, func() []string { return urls }
	return in
}

func (in Incoming) with(lines ...string) Incoming {
	in.Headers = slices.Concat(in.Headers, headers(lines...))
	return in
}

func gitHubPost(body string, lines ...string) Incoming {
	return post(body, lines...).with("X-Hub-Signature-256: sha256=" + hexMAC("s", body))
}

func slackPost(body string) Incoming {
	return post(body, "X-Slack-Request-Timestamp: "+unix, "X-Slack-Signature: v0="+hexMAC("s", "v0:"+unix+":"+body))
}

func zoomPost(body string) Incoming {
	return post(body, "x-zm-request-timestamp: "+unix, "x-zm-signature: v0="+hexMAC("s", "v0:"+unix+":"+body))
}

func discordPost(body string) Incoming {
	return post(body, "X-Signature-Timestamp: "+unix, "X-Signature-Ed25519: "+hex.EncodeToString(ed25519.Sign(discordKey, []byte(unix+body))))
}

func hubSpotPost(url, body string) Incoming {
	return post(body, "X-HubSpot-Request-Timestamp: "+unix+"000", "X-HubSpot-Signature-v3: "+b64(mac(sha256.New, "s", "POST"+url+body+unix+"000")))
}

// A vector is a genuine request. Its signature is published, or computed here without the package.
type vector struct {
	provider, secret string
	in               Incoming
	key, eventType   string
}

func vectors() map[string]vector {
	const (
		stripe   = `{"id":"evt_1","data":{"object":{"id":"pi_1","type":"card"}},"type":"charge.failed"}`
		paddle   = `{"event_id":"evt_01","event_type":"transaction.paid"}`
		linear   = `{"action":"create","actor":{"type":"user"},"type":"Issue","webhookTimestamp":1700000000000}`
		meta     = `{"object":"whatsapp_business_account","entry":[{"id":"1"}]}`
		zoom     = `{"event":"meeting.started","event_ts":1}`
		event    = `{"version":1,"type":1,"event":{"type":"ENTITLEMENT_CREATE"}}`
		gitLab   = `{"object_kind":"merge_request"}`
		standard = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
		hubSpot  = `[{"eventId":531833541,"subscriptionId":3923621,"portalId":48807704,"appId":16111050,"occurredAt":1752613920733,"subscriptionType":"contact.creation",` +
			`"attemptNumber":0,"objectId":138017612137,"changeFlag":"CREATED","changeSource":"CRM_UI","sourceId":"userId:76023669"}]`
		dropped = `[{"email":"hello@world.com","event":"dropped","reason":"Bounced Address","sg_event_id":"ZHJvcC0xMDk5NDkxOS1MUnpYbF9OSFN0T0doUTRrb2ZTbV9BLTA",` +
			`"sg_message_id":"LRzXl_NHStOGhQ4kofSm_A.filterdrecv-p3mdw1-756b745b58-kmzbl-18-5F5FC76C-9.0",` +
			`"smtp-id":"<LRzXl_NHStOGhQ4kofSm_A@ismtpd0039p1iad1.sendgrid.net>","timestamp":1600112492}]` + "\r\n"
	)
	key, _ := base64.StdEncoding.DecodeString(whsec[6:])
	twilio := func(query, body, signature string) Incoming {
		return post(body, "X-Twilio-Signature: "+signature, "I-Twilio-Idempotency-Token: t1").to("foo=1&bar=2"+query, twilioURL)
	}
	return map[string]vector{
		"stripe": {"stripe", whsec, post(stripe, "Stripe-Signature: t="+unix+",v1="+hexMAC("old", stripe)+",v1="+hexMAC(whsec, unix+"."+stripe)+",v0=00"), "evt_1", "charge.failed"},
		"github, published": {"github", "It's a Secret to Everybody", post("Hello, World!", "x-github-event: ping", "x-github-delivery: d-1",
			"x-hub-signature-256: sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"), "d-1", "ping"},
		"github, action": {"github", "s", gitHubPost(`{"action":"opened"}`, "X-GitHub-Event: pull_request"), "", "pull_request.opened"},
		"github, push":   {"github", "s", gitHubPost(`{"commits":[{"action":"x"}]}`, "X-GitHub-Event: push"), "", "push"},
		"github, form":   {"github", "s", gitHubPost("payload=%7B%22action%22%3A+%22closed%22%7D", "X-GitHub-Event: issues", "Content-Type: "+formType), "", "issues.closed"},
		"gitlab": {"gitlab", whsec, post(gitLab, "webhook-id: 7", "webhook-timestamp: "+unix,
			"webhook-signature: v1,"+b64(mac(sha256.New, string(key), "7."+unix+"."+gitLab))), "7", "merge_request"},
		"gitlab-token": {"gitlab-token", "s", post(gitLab, "X-Gitlab-Token: s", "Idempotency-Key: i-1"), "i-1", "merge_request"},
		"standard, published": {"standard-webhooks", whsec, post(`{"test": 2432232314}`, "webhook-id: msg_p5jXN8AQM9LWM0D4loKWxJek", "webhook-timestamp: 1614265330",
			"webhook-signature: v1a,AAAA v1,AAAA "+standard).at(1614265330), "msg_p5jXN8AQM9LWM0D4loKWxJek", "webhook"},
		"standard, v2a, published": {"standard-webhooks", "ep_2fVZdC8Kx9TR4ZoCqHWt3NnLgRb.whpk_uWKK13PfwqyOgrqT0OrWKcS2uVD7e89+oUKnkoPjx7w=",
			post(`{"type":"contact.created","timestamp":"2022-11-03T20:26:10.344522Z","data":{"id":"1f81eb52-5198-4599-803e-771906343485"}}`,
				"webhook-id: msg_2KWPBgLlAfxdpx2AI54pPJ85f4W", "webhook-timestamp: 1674087231",
				"webhook-signature: v1a,AAAA v2a,kG9XaxZjAEpKB8KeQQb5G1Xp73YH5Rf5gxoWe7cg1kYMiyspdtZXe9w+dAwKeOurAwxfqmlOG/QR4m9s37DzAg==").at(1674087231),
			"msg_2KWPBgLlAfxdpx2AI54pPJ85f4W", "contact.created"},
		"svix, published, with an unsigned id": {"clerk", whsec, post(`{"test": 2432232314}`, "webhook-id: other", "svix-id: msg_p5jXN8AQM9LWM0D4loKWxJek",
			"svix-timestamp: 1614265330", "svix-signature: "+standard).at(1614265330), "msg_p5jXN8AQM9LWM0D4loKWxJek", "webhook"},
		"shopify":                       {"shopify", "s", post(`{"id":1}`, "X-Shopify-Hmac-Sha256: "+b64(mac(sha256.New, "s", `{"id":1}`)), "X-Shopify-Topic: orders/create", "X-Shopify-Webhook-Id: w1"), "w1", "orders.create"},
		"shopify, event":                {"shopify", "s", post(`{"id":1}`, "Shopify-Hmac-Sha256: "+b64(mac(sha256.New, "s", `{"id":1}`)), "Shopify-Topic: Product"), "", "Product"},
		"slack":                         {"slack", "s", slackPost(`{"event":{"type":"app_mention"},"type":"event_callback","event_id":"Ev1"}`), "Ev1", "app_mention"},
		"slack, command":                {"slack", "s", slackPost("command=%2Fweather&text=1").with("Content-Type: " + formType), "", "weather"},
		"zoom, last retry":              {"zoom", "s", zoomPost(zoom).at(now.Unix() + 85*60), hexSum(zoom), "meeting.started"},
		"paddle":                        {"paddle", "s", post(paddle, "Paddle-Signature: ts="+unix+";h1="+hexMAC("s", unix+":"+paddle)+";h1=00").at(now.Unix() + 60), "evt_01", "transaction.paid"},
		"linear, last retry":            {"linear", "s", post(linear, "Linear-Signature: "+hexMAC("s", linear), "Linear-Delivery: l1").at(now.Unix() + 7*3600 + 60), "l1", "Issue.create"},
		"meta":                          {"whatsapp", "s", gitHubPost(meta), hexSum(meta), "whatsapp_business_account"},
		"twilio, published":             {"twilio", "12345", twilio("", twilioForm, "RSOYDt4T1cUTdK1PDd93/VVr8B8="), "t1", "webhook"},
		"twilio, published, port added": {"twilio", "12345", twilio("", twilioForm, "kvajT1Ptam85bY51eRf/AJRuM3w="), "t1", "webhook"},
		"twilio, published, proxy": {"twilio", "12345", twilio("", twilioForm, "RSOYDt4T1cUTdK1PDd93/VVr8B8=").
			to("foo=1&bar=2", "http://10.0.0.1/myapp.php", "https://mycompany.com:1234/myapp.php/"), "t1", "webhook"},
		"twilio, published, repeated": {"twilio", "12345", twilio("", "Sid=CA123&SidAccount=AC123&Digits=5678&Digits=1234&Digits=1234", "IK+Dwps556ElfBT0I3Rgjkr1wJU="), "t1", "webhook"},
		"twilio, published, JSON": {"twilio", "12345", twilio("&bodySHA256=0a1ff7634d9ab3b95db5c9a2dfe9416e41502b283a80c7cf19632632f96e6620",
			`{"property": "value", "boolean": true}`, "a9nBmqA0ju/hNViExpshrM61xv4="), "t1", "webhook"},
		"twilio, empty": {"twilio", "s", post("", "X-Twilio-Signature: "+b64(mac(sha1.New, "s", inboxURL))), "", "webhook"},
		"hubspot, published": {"hubspot", "cfc68c0b-4b4e-4ef8-b764-95350e4ea479", post(hubSpot, "X-HubSpot-Request-Timestamp: 1752613922216",
			"X-HubSpot-Signature-v3: gbj1XPRvUt0noT7i7fXfTzOD4sLzQmf0VT28ZYq0EYg=").to("", "https://webhook.site/335453f5-94b3-49d9-b684-a55354d4b8df").at(1752613922), "", "contact.creation"},
		"hubspot, escapes": {"hubspot", "s", hubSpotPost(inboxURL+"?e=a@b%20c", `[{"subscriptionType":"a"},{"subscriptionType":"b"}]`).to("e=a%40b%20c", inboxURL), "", "batch"},
		"sendgrid, published": {"sendgrid", sendGrid, post(dropped, "X-Twilio-Email-Event-Webhook-Timestamp: 1600112502", "X-Twilio-Email-Event-Webhook-Signature: "+
			"MEUCIGHQVtGj+Y3LkG9fLcxf3qfI10QysgDWmMOVmxG0u6ZUAiEAyBiXDWzM+uOe5W0JuG+luQAbPIqHh89M15TluLtEZtM=").at(1600112502 + 24*3600), hexSum(dropped), "dropped"},
		"discord":  {"discord", discord, discordPost(event), hexSum(event), "ENTITLEMENT_CREATE"},
		"telegram": {"telegram", "s", post(`{"update_id":10,"edited_message":{}}`, "X-Telegram-Bot-Api-Secret-Token: s"), "10", "edited_message"},
		"none":     {"none", "", post(`{"id":1,"type":"a:b"}`), "", "a.b"},
	}
}
