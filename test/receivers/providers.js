// The providers that have an npm library. For each, `sign` returns the headers that the provider sends,
// and `handler` returns a request listener as the library's documentation writes it.
// A library is imported on demand, so that each handler's thread loads only its own.

import { createHash, createHmac, generateKeyPairSync, randomUUID, sign } from "node:crypto";

const hmac = (key, text, encoding = "hex", hash = "sha256") => createHmac(hash, key).update(text).digest(encoding);
const sha256 = (text) => createHash("sha256").update(text).digest("hex");
const seconds = (time) => Math.floor(time / 1000);

/** Every body has this text. Parsing and encoding it again would change its bytes. */
const note = String.raw`"note" : "groß \u00e4\/ <4200>"`;

/** Returns an Express application, which responds with 400 unless verify returns a truthy value. */
async function verifying(verify) {
  const { default: express } = await import("express");
  return express().post("/hook", express.raw({ type: "*/*" }), async (req, res) => {
    try {
      res.sendStatus((await verify(req, res)) ? 200 : 400);
    } catch {
      res.sendStatus(400);
    }
  });
}

const twilio = {
  name: "twilio",
  secret: "0123456789abcdef0123456789abcdef",
  async handler(secret) {
    const [{ default: express }, { default: library }] = await Promise.all([import("express"), import("twilio")]);
    const json = express.json({ verify: (req, _, bytes) => (req.rawBody = bytes.toString()) });
    return express().post("/hook", express.urlencoded({ extended: false }), json, library.webhook(secret), (_, res) => res.sendStatus(200));
  },
};
const twilioJSON = `{"status":"completed",${note}}`;

const sendGridKeys = generateKeyPairSync("ec", { namedCurve: "P-256" });
const discordKeys = generateKeyPairSync("ed25519");

/** `toleranceSeconds` is the age beyond which the library refuses a signature, if it has one. */
export const providers = {
  Stripe: {
    name: "stripe",
    secret: "whsec_aSecretThatStripeShows",
    toleranceSeconds: 300,
    body: () => `{\n  "id": "evt_1",\n  "object": "event",\n  "type": "invoice.paid",\n  ${note}\n}`,
    sign: ({ secret, body, time }) => ({ "stripe-signature": `t=${seconds(time)},v1=${hmac(secret, `${seconds(time)}.${body}`)},v0=${hmac("other", body)}` }),
    async handler(secret) {
      const { default: Stripe } = await import("stripe");
      return verifying((req) => Stripe.webhooks.constructEvent(req.body, req.headers["stripe-signature"], secret));
    },
  },

  GitHub: {
    name: "github",
    secret: "a sécret of any text",
    body: () => `{"action":"opened",${note}}`,
    sign: ({ secret, body }) => ({ "x-hub-signature-256": `sha256=${hmac(secret, body)}`, "x-github-event": "issues", "x-github-delivery": randomUUID() }),
    async handler(secret) {
      const { verify } = await import("@octokit/webhooks-methods");
      return verifying((req) => verify(secret, req.body.toString(), req.headers["x-hub-signature-256"]));
    },
  },

  "Standard Webhooks": {
    name: "standard-webhooks",
    secret: `whsec_${btoa("the key of the provider!")}`,
    toleranceSeconds: 300,
    body: () => `{"type":"user.created",${note}}`,
    sign: ({ secret, body, time }) => ({
      "webhook-id": "evt_1",
      "webhook-timestamp": seconds(time),
      "webhook-signature": `v1,${hmac(Buffer.from(secret.replace("whsec_", ""), "base64"), `evt_1.${seconds(time)}.${body}`, "base64")}`,
    }),
    async handler(secret) {
      const { Webhook } = await import("standardwebhooks");
      return verifying((req) => new Webhook(secret).verify(req.body, req.headers));
    },
  },

  Shopify: {
    name: "shopify",
    secret: "the client secret",
    body: () => `{"id":820982911946154508,${note}}`,
    sign: ({ secret, body }) => ({
      "x-shopify-hmac-sha256": hmac(secret, body, "base64"),
      "x-shopify-topic": "orders/create",
      "x-shopify-webhook-id": randomUUID(),
      "x-shopify-shop-domain": "shop.example",
      "x-shopify-api-version": "2026-01",
    }),
    async handler(apiSecretKey) {
      await import("@shopify/shopify-api/adapters/node");
      const { ApiVersion, LogSeverity, shopifyApi } = await import("@shopify/shopify-api");
      const { webhooks } = shopifyApi({
        apiKey: "key", apiSecretKey, hostName: "localhost", isEmbeddedApp: false, apiVersion: Object.values(ApiVersion)[0], logger: { level: LogSeverity.Error },
      });
      return verifying(async (req, res) => (await webhooks.validate({ rawBody: req.body.toString(), rawRequest: req, rawResponse: res })).valid);
    },
  },

  Slack: {
    name: "slack",
    secret: "fedcba9876543210fedcba9876543210",
    toleranceSeconds: 300,
    body: () => `{"type":"event_callback","team_id":"T1","event_id":"Ev1","event":{"type":"app_mention","user":"U1",${note}}}`,
    sign: ({ secret, body, time }) => ({ "x-slack-request-timestamp": seconds(time), "x-slack-signature": `v0=${hmac(secret, `v0:${seconds(time)}:${body}`)}` }),
    async handler(signingSecret) {
      const { App, HTTPReceiver, LogLevel } = await import("@slack/bolt");
      const receiver = new HTTPReceiver({ signingSecret, endpoints: "/hook", logLevel: LogLevel.ERROR });
      // With a token in place of authorize, Bolt would call Slack to test it.
      new App({ receiver, authorize: async () => ({}), logLevel: LogLevel.ERROR }).event("app_mention", async () => {});
      return receiver.requestListener;
    },
  },

  "Twilio with a form": {
    ...twilio,
    body: () => "To=%2B15550100&Body=gro%C3%9F+%26+4200&Empty=&MessageSid=SM1",
    sign: ({ secret, body, url }) => ({
      "content-type": "application/x-www-form-urlencoded",
      "x-twilio-signature": hmac(secret, url + [...new URLSearchParams(body)].sort(([a], [b]) => (a < b ? -1 : 1)).flat().join(""), "base64", "sha1"),
    }),
  },

  "Twilio with JSON": {
    ...twilio,
    query: `?bodySHA256=${sha256(twilioJSON)}`,
    body: () => twilioJSON,
    sign: ({ secret, url }) => ({ "x-twilio-signature": hmac(secret, url, "base64", "sha1") }),
  },

  Paddle: {
    name: "paddle",
    secret: "pdl_ntfset_01_aSecretThatPaddleShows",
    toleranceSeconds: 5,
    body: () => `{"event_id":"evt_1","event_type":"customer.created","data":{"id":"ctm_1",${note}}}`,
    sign: ({ secret, body, time }) => ({ "paddle-signature": `ts=${seconds(time)};h1=${hmac(secret, `${seconds(time)}:${body}`)}` }),
    async handler(secret) {
      const { LogLevel, Paddle } = await import("@paddle/paddle-node-sdk");
      const { webhooks } = new Paddle("no API key", { logLevel: LogLevel.none });
      return verifying((req) => webhooks.unmarshal(req.body.toString(), secret, req.headers["paddle-signature"]));
    },
  },

  Linear: {
    name: "linear",
    secret: "lin_wh_aSecretThatLinearShows",
    toleranceSeconds: 60,
    body: (time) => `{"action":"create","type":"Issue","data":{${note}},"webhookTimestamp":${time}}`,
    sign: ({ secret, body, time }) => ({ "linear-signature": hmac(secret, body), "linear-timestamp": time, "linear-delivery": randomUUID() }),
    async handler(secret) {
      const { LinearWebhookClient } = await import("@linear/sdk/webhooks");
      return new LinearWebhookClient(secret).createHandler();
    },
  },

  HubSpot: {
    name: "hubspot",
    secret: "the client secret",
    toleranceSeconds: 300,
    body: () => `[{"eventId":1,"subscriptionType":"contact.creation",${note}}]`,
    sign: ({ secret, body, time, url }) => ({
      "x-hubspot-request-timestamp": time,
      "x-hubspot-signature-v3": hmac(secret, `POST${url}${body}${time}`, "base64"),
      "x-hubspot-signature-version": "v1",
      "x-hubspot-signature": sha256(secret + body),
    }),
    async handler(clientSecret) {
      const { Signature } = await import("@hubspot/api-client");
      return verifying(({ body, headers, originalUrl }) => {
        const request = { clientSecret, requestBody: body.toString(), url: `http://${headers.host}${originalUrl}`, timestamp: Number(headers["x-hubspot-request-timestamp"]) };
        return Signature.isValid({ ...request, signatureVersion: "v3", signature: headers["x-hubspot-signature-v3"] }) &&
          Signature.isValid({ ...request, signatureVersion: headers["x-hubspot-signature-version"], signature: headers["x-hubspot-signature"] });
      });
    },
  },

  SendGrid: {
    name: "sendgrid",
    secret: sendGridKeys.publicKey.export({ type: "spki", format: "der" }).toString("base64"),
    hasPrivateKey: true,
    body: () => `[{"event":"delivered","sg_event_id":"1",${note}}]\r\n`,
    sign: ({ body, time }) => ({
      "x-twilio-email-event-webhook-timestamp": seconds(time),
      "x-twilio-email-event-webhook-signature": sign("sha256", Buffer.from(seconds(time) + body), sendGridKeys.privateKey).toString("base64"),
    }),
    async handler(publicKey) {
      const { EventWebhook, EventWebhookHeader } = (await import("@sendgrid/eventwebhook")).default;
      const webhook = new EventWebhook();
      const key = webhook.convertPublicKeyToECDSA(publicKey);
      return verifying((req) => webhook.verifySignature(key, req.body, req.get(EventWebhookHeader.SIGNATURE()), req.get(EventWebhookHeader.TIMESTAMP())));
    },
  },

  Discord: {
    name: "discord",
    secret: Buffer.from(discordKeys.publicKey.export({ format: "jwk" }).x, "base64url").toString("hex"),
    hasPrivateKey: true,
    body: () => `{"version":1,"type":1,"event":{"type":"APPLICATION_AUTHORIZED","data":{${note}}}}`,
    sign: ({ body, time }) => ({
      "x-signature-timestamp": seconds(time),
      "x-signature-ed25519": sign(null, Buffer.from(seconds(time) + body), discordKeys.privateKey).toString("hex"),
    }),
    async handler(publicKey) {
      const [{ default: express }, { verifyWebhookEventMiddleware }] = await Promise.all([import("express"), import("discord-interactions")]);
      return express().post("/hook", verifyWebhookEventMiddleware(publicKey), () => {}); // the middleware responds
    },
  },
};

/** Returns the request that a provider sends to a URL at a time, in milliseconds. */
export function signedRequest(provider, base, time) {
  const url = base + (provider.query ?? "?tenant=7");
  const body = provider.body(time);
  return { url, body, headers: { "content-type": "application/json", ...provider.sign({ secret: provider.secret, url, body, time }) } };
}

/** Returns a request with one digit of its body changed. */
export const changed = (request) => ({ ...request, body: request.body.replace("4200", "4201") });

/** Sends a request, and returns the status. */
export async function post({ url, headers, body }) {
  const response = await fetch(url, { method: "POST", headers, body });
  await response.arrayBuffer();
  return response.status;
}
