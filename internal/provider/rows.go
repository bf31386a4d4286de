package provider

import "net/http"

const (
	standardHeader = "Webhook-Signature"
	hour           = 3600 // seconds
)

// hmacRules completes rules with HMAC-SHA256.
func hmacRules(r Rules) Rules {
	r.Check, r.Hash = checkHMAC, "sha256"
	return r
}

// standardRules returns the rules of Standard Webhooks. The specification has every retry signed again.
func standardRules(eventType string) Rules {
	return hmacRules(Rules{
		Header: standardHeader, SignedText: "{header.Webhook-Id}.{timestamp}.{body}", Encoding: "base64", Layout: "v1,{signature}", Separator: " ",
		TimestampHeader: "Webhook-Timestamp", ToleranceSeconds: 300, Key: "{header.Webhook-Id}", EventType: eventType,
	})
}

const (
	standardType = "{body.type|body.event_type|body.eventType|body.event}"
	gitLabType   = "{body.object_kind|body.event_name}"
)

// All lists the providers, including NameNone but not NameCustom.
var All = []*Provider{{
	Name: "stripe", Title: "Stripe", SecretName: "signing secret", secretPrefix: standardPrefix, Retries: true,
	Setup: "Add the URL as a webhook endpoint in Stripe's Workbench, which then shows the signing secret (whsec_…).",
	Rules: hmacRules(Rules{
		Header: "Stripe-Signature", SignedText: "{timestamp}.{body}", Encoding: "hex", Layout: "t={timestamp},v1={signature}", Separator: ",",
		ToleranceSeconds: 300, Key: "{body.id}", EventType: "{body.type}",
	}),
	parseSecret: refusePrefixes("an API key or an id, not the endpoint's signing secret (whsec_…)", "sk_", "rk_", "pk_", "we_"), awaits: stripeAwaits,
}, {
	Name: "github", Title: "GitHub", SecretName: "webhook secret", MaxBodyBytes: LargestBodyBytes,
	Setup: "Enter the URL and a secret of your choice under Settings, Webhooks of the repository, organization or app.",
	Rules: hmacRules(Rules{
		Header: "X-Hub-Signature-256", SignedText: "{body}", Encoding: "hex", Layout: "sha256={signature}",
		Key: "{header.X-GitHub-Delivery}", EventType: "{header.X-GitHub-Event}.{body.action}",
	}),
	alsoHeaders: []string{hubSHA1.Header}, signAlso: signHubSHA1,
	parseSecret: refusePrefixes("an access token, not the webhook's secret", "ghp_", "ghs_", "github_pat_"),
}, {
	Name: "gitlab", Title: "GitLab", SecretName: "signing token", MaxBodyBytes: LargestBodyBytes,
	Setup: "Enter the URL under Settings, Webhooks of the project or group, and generate a signing token (whsec_…) there.",
	Rules: standardRules(gitLabType), parseSecret: parseGitLabSecret,
}, {
	Name: "gitlab-token", Title: "GitLab (secret token)", SecretName: "secret token", MaxBodyBytes: LargestBodyBytes,
	Setup: "Enter the URL and a secret token of your choice under Settings, Webhooks of the project or group.",
	Rules: Rules{Check: checkToken, Header: "X-Gitlab-Token", Key: "{header.Webhook-Id|header.Idempotency-Key}", EventType: gitLabType},
}, {
	Name: "standard-webhooks", Title: "Standard Webhooks", SecretName: "signing secret", Retries: true,
	Setup: "Add the URL as an endpoint at the sender, which then shows the signing secret (whsec_…).",
	Rules: standardRules(standardType), otherPrefix: [2]string{"Webhook-", "Svix-"}, parseSecret: parseStandardSecret,
}, {
	Name: "svix", Title: "Svix", SecretName: "signing secret", Retries: true,
	Aliases: []string{ // Svix Ingest's source types, whose spellings include "stych"
		"beehiiv", "brex", "clerk", "guesty", "incident-io", "lithic", "nash", "open-ai", "openai", "pleo", "psi-fi",
		"render", "replicate", "resend", "safebase", "sardine", "stych", "stytch",
	},
	Setup: "Add the URL as an endpoint in the sender's webhook settings, which then show the signing secret (whsec_…).",
	Rules: standardRules(standardType), otherPrefix: [2]string{"Webhook-", "Svix-"}, parseSecret: parseStandardSecret,
}, {
	Name: "shopify", Title: "Shopify", SecretName: "client secret", Retries: true,
	Setup: "Subscribe the URL in the app's configuration and use the app's client secret, or use the key below the store's Settings, Notifications, Webhooks.",
	Rules: hmacRules(Rules{
		Header: "X-Shopify-Hmac-Sha256", SignedText: "{body}", Encoding: "base64", Layout: "{signature}",
		Key: "{header.X-Shopify-Webhook-Id}", EventType: "{header.X-Shopify-Topic}",
	}),
	otherPrefix: [2]string{"X-Shopify-", "Shopify-"}, alsoHeaders: []string{shopifyEventsHeader}, signAlso: signShopifyEvent,
	parseSecret: refusePrefixes("an access token, not the app's client secret", "shpat_", "shpca_", "shppa_"), awaits: shopifyAwaits,
}, {
	Name: "slack", Title: "Slack", SecretName: "signing secret", Retries: true,
	Setup: "Set the signing secret from the app's Basic Information first, then enter the URL under Event Subscriptions.",
	Rules: hmacRules(Rules{
		Header: "X-Slack-Signature", SignedText: "v0:{timestamp}:{body}", Encoding: "hex", Layout: "v0={signature}",
		TimestampHeader: "X-Slack-Request-Timestamp", ToleranceSeconds: 300, Key: "{body.event_id}", EventType: "{body.event.type|body.type|body.command}",
	}),
	ResponseUse: "replies to slash commands, and the errors and updates of dialogs", awaits: slackAwaits,
	handshake: slackHandshake, parseSecret: refusePrefixes("an access token, not the app's signing secret", "xoxb-", "xoxp-", "xapp-"),
}, {
	Name: "zoom", Title: "Zoom", SecretName: "secret token", Retries: true, retriesOnly5xx: true,
	Setup: "Set the secret token from the app's Features, Access page first, then enter the URL in an event subscription.",
	Rules: hmacRules(Rules{
		Header: "X-Zm-Signature", SignedText: "v0:{timestamp}:{body}", Encoding: "hex", Layout: "v0={signature}",
		TimestampHeader: "X-Zm-Request-Timestamp", Key: "{body_hash}", EventType: "{body.event}",
		ToleranceSeconds: 2 * hour, // Zoom retries for 85 minutes, and promises no new timestamp; a replay is a duplicate
	}),
	handshake: zoomHandshake,
}, {
	Name: "paddle", Title: "Paddle", SecretName: "secret key", Retries: true,
	Setup: "Add the URL as a destination under Developer tools, Notifications, which then shows the secret key (pdl_ntfset_…).",
	Rules: hmacRules(Rules{
		Header: "Paddle-Signature", SignedText: "{timestamp}:{body}", Encoding: "hex", Layout: "ts={timestamp};h1={signature}", Separator: ";",
		Key: "{body.event_id}", EventType: "{body.event_type}",
		ToleranceSeconds: 300, // its library's 5 s would lose requests to a slightly wrong clock
	}),
	newestLast: true, parseSecret: refusePrefixes("an API key or an id, not the destination's secret key (pdl_ntfset_…)", "ntfset_", "pdl_live_", "pdl_sdbx_"),
}, {
	Name: "linear", Title: "Linear", SecretName: "signing secret", Retries: true,
	Setup:  "Add the URL under Settings, API, Webhooks, where the webhook's page shows the signing secret.",
	Caveat: "Linear's time is inside the body, and its library refuses it after a minute: verify Linear-Signature without the time, and Harepost's signature for the age.",
	Rules: hmacRules(Rules{
		Header: "Linear-Signature", SignedText: "{body}", Encoding: "hex", Layout: "{signature}", TimestampHeader: "Linear-Timestamp",
		Key: "{header.Linear-Delivery}", EventType: "{body.type}.{body.action}",
		ToleranceSeconds: 12 * hour, // its library allows a minute, but retries repeat the body for over seven hours
	}),
	timeField: "webhookTimestamp", parseSecret: refusePrefixes("an API key or an access token, not the webhook's signing secret", "lin_api_", "lin_oauth_"),
}, {
	Name: "meta", Title: "Meta", Aliases: []string{"whatsapp"}, SecretName: "app secret", NeedsVerifyToken: true, Retries: true, MaxBodyBytes: 3 << 20,
	Setup: "Enter the URL and the inbox's verify token in the app's Webhooks settings; the app secret is under App settings, Basic.",
	Rules: hmacRules(Rules{
		Header: "X-Hub-Signature-256", SignedText: "{body}", Encoding: "hex", Layout: "sha256={signature}", Key: "{body_hash}", EventType: "{body.object}",
	}),
	alsoHeaders: []string{hubSHA1.Header}, signAlso: signHubSHA1, awaits: metaAwaits,
}, {
	Name: "twilio", Title: "Twilio", SecretName: "auth token",
	Setup: "Enter the URL, with the method POST, as a status callback, with #rc=3&rp=all at its end so that Twilio retries; the auth token is on the console's first page.",
	Rules: Rules{
		Check: checkHMAC, Header: "X-Twilio-Signature", SignedText: "{url}{body}", Hash: "sha1", Encoding: "base64", Layout: "{signature}",
		Key:                 "{header.I-Twilio-Idempotency-Token}",
		ResponseContentType: "text/xml", ResponseBody: `<?xml version="1.0" encoding="UTF-8"?><Response></Response>`,
	},
	signedBody: twilioFields, parseSecret: parseTwilioToken,
	ResponseUse: "the TwiML that replies to a message or answers a call", awaits: twilioAwaits,
}, {
	Name: "hubspot", Title: "HubSpot", SecretName: "client secret", Retries: true,
	Setup: "Enter the URL as the target in the app's Webhooks settings; the client secret is on its Auth page.",
	Rules: hmacRules(Rules{ // no key: a retry has another attemptNumber, and may be batched differently
		Header: "X-HubSpot-Signature-V3", SignedText: "{method}{url}{body}{timestamp_ms}", Encoding: "base64", Layout: "{signature}",
		TimestampHeader: "X-HubSpot-Request-Timestamp", ToleranceSeconds: 300, EventType: "{body.subscriptionType}",
	}),
	signedURL: hubSpotEscapes.Replace, alsoHeaders: []string{hubSpotOldHeader}, signAlso: signHubSpotOld,
	parseSecret: refusePrefixes("an access token, not the app's client secret", "pat-"), awaits: hubSpotAwaits,
}, {
	Name: "sendgrid", Title: "SendGrid", SecretName: "verification key", Retries: true,
	Setup:  "Enter the URL under Settings, Mail Settings, Event Webhooks and enable the signature; SendGrid shows the verification key after saving.",
	Caveat: "SendGrid's signature and timestamp are forwarded as they came, which its library accepts; a handler that checks their age must verify Harepost's signature instead.",
	Rules: Rules{
		Check: checkECDSA, Header: "X-Twilio-Email-Event-Webhook-Signature", SignedText: "{timestamp}{body}", Encoding: "base64", Layout: "{signature}",
		TimestampHeader: "X-Twilio-Email-Event-Webhook-Timestamp", Key: "{body_hash}", EventType: "{body.event}",
		ToleranceSeconds: 48 * hour, // SendGrid retries for a day, and promises no new timestamp; a replay is a duplicate
	},
	parseSecret: parseSendGridKey,
}, {
	Name: "discord", Title: "Discord", SecretName: "public key", Retries: true,
	Setup:  "Set the public key from the application's General Information first, then enter the URL on its Webhooks page, not as the interactions endpoint.",
	Caveat: "Discord's signature and timestamp are forwarded as they came, which its library accepts; a handler that checks their age must verify Harepost's signature instead.",
	Rules: Rules{
		Check: checkEd25519, Header: "X-Signature-Ed25519", SignedText: "{timestamp}{body}", Encoding: "hex", Layout: "{signature}",
		TimestampHeader: "X-Signature-Timestamp", Key: "{body_hash}", EventType: "{body.event.type}",
		ResponseStatus: http.StatusNoContent, ResponseContentType: "application/json",
		ToleranceSeconds: hour, // Discord retries for ten minutes, and promises no new timestamp; a replay is a duplicate
	},
	handshake: discordHandshake, parseSecret: parseDiscordKey,
	ResponseUse: "replies to interactions", awaits: discordAwaits,
}, {
	Name: "telegram", Title: "Telegram", SecretName: "secret token", Retries: true,
	Setup:     "Call the bot's setWebhook method with the URL, and a secret_token of your choice.",
	Rules:     Rules{Check: checkToken, Header: "X-Telegram-Bot-Api-Secret-Token", Key: "{body.update_id}"},
	eventType: telegramType, parseSecret: parseTelegramToken,
	ResponseUse: "the calls of its API that a bot's library makes there, often named webhook replies",
}, {
	Name: NameNone, Title: "No check",
	Setup: "Enter the URL at the sender, and keep it secret: every request to it is accepted.",
	Rules: Rules{Check: checkNone, EventType: standardType},
}}
