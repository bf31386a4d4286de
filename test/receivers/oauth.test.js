// Gets tokens from oidc-provider, a certified OAuth2 server, for a receiver that checks each one.

import { deepEqual as equal, match, ok } from "node:assert/strict";
import { createPublicKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";

import Provider from "oidc-provider";

import { makeCertificate } from "../../api/internal/console/browsertest/harness/certificate.js";
import { startReceiver } from "../../api/internal/console/browsertest/harness/receiver.js";
import { startServer } from "../../api/internal/console/browsertest/harness/server.js";
import { until } from "../../api/internal/console/browsertest/harness/wait.js";

const listener = createServer();
await once(listener.listen(0, "127.0.0.1"), "listening");
const issuer = `http://127.0.0.1:${listener.address().port}`;
const clientSecret = "p@ss word:+/%"; // which Basic authentication must escape
const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
const [own, shop, stranger] = ["server", "shop", "stranger"].map((name) => makeCertificate(name, 90));
const secureListener = createSecureServer({ ...own, ca: [shop.cert, stranger.cert], requestCert: true });
await once(secureListener.listen(0, "127.0.0.1"), "listening");
const secureOrigin = `https://127.0.0.1:${secureListener.address().port}`;
const signing = (alg, key) => ({
  token_endpoint_auth_method: "private_key_jwt", token_endpoint_auth_signing_alg: alg, jwks: { keys: [key.export({ format: "jwk" })] },
});
const client = (id, more) => ({ client_id: id, client_secret: clientSecret, grant_types: ["client_credentials"], redirect_uris: [], response_types: [], ...more });
const assertions = [];
const provider = new Provider(issuer, {
  clients: [
    client("short"),
    client("basic"),
    client("post", { token_endpoint_auth_method: "client_secret_post" }),
    client("jwt", { token_endpoint_auth_method: "private_key_jwt", jwks: { keys: [{ ...publicKey.export({ format: "jwk" }), kid: "k1" }] } }),
    client("PS256", signing("PS256", publicKey)),
    client("ES256", signing("ES256", createPublicKey(shop.key))),
    client("certificate", { token_endpoint_auth_method: "tls_client_auth", tls_client_auth_subject_dn: "CN=shop", client_secret: undefined }),
    client("refresh", { grant_types: ["authorization_code", "refresh_token"], response_types: ["code"], redirect_uris: ["https://app.example/"] }),
  ],
  scopes: ["hooks", "offline_access"],
  clientAuthMethods: ["client_secret_basic", "client_secret_post", "private_key_jwt", "tls_client_auth"],
  assertJwtClientAuthClaimsAndHeader: (_, claims, header) => assertions.push({ ...claims, ...header }),
  features: {
    clientCredentials: { enabled: true },
    devInteractions: { enabled: false },
    mTLS: {
      enabled: true,
      tlsClientAuth: true,
      getCertificate: ({ socket }) => socket.getPeerX509Certificate?.(),
      certificateAuthorized: ({ socket }) => socket.authorized,
      certificateSubjectMatches: ({ socket }, _, subject) => socket.getPeerX509Certificate().subject === subject,
    },
  },
  rotateRefreshToken: true,
  findAccount: (_, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
  ttl: { ClientCredentials: (_, __, { clientId }) => (clientId === "short" ? 3 : 3600), AccessToken: 3600, RefreshToken: 3600, Grant: 3600 },
});
listener.on("request", provider.callback());
secureListener.on("request", provider.callback());
const grants = {};
provider.on("grant.success", ({ oidc }) => (grants[oidc.client.clientId] = (grants[oidc.client.clientId] ?? 0) + 1));

const dir = mkdtempSync(join(tmpdir(), "harepost-oauth-"));
const start = () => startServer(`--data-dir=${dir}`, "--svix-retry-schedule=none");
let server = await start();
after(async () => {
  listener.close().closeAllConnections();
  secureListener.close().closeAllConnections();
  await server.stop();
  rmSync(dir, { recursive: true });
});

const tokenOf = async ({ headers }) => {
  const value = headers.authorization?.replace("Bearer ", "");
  return (await provider.ClientCredentials.find(value)) ?? provider.AccessToken.find(value);
};

/** Creates an application whose endpoint uses a client, and whose receiver refuses invalid tokens. */
async function subscribe(clientId, more, identity) {
  const statuses = [];
  const receiver = await startReceiver(async (request) => {
    const token = await tokenOf(request);
    const status = token?.clientId === clientId && token.scope.includes("hooks") ? 200 : 401;
    statuses.push(status);
    return { status };
  }, identity && own);
  const app = `/api/v1/app/${(await server.api("POST", "/api/v1/app", { name: clientId })).id}`;
  await server.api("POST", `${app}/endpoint`, { url: receiver.url, uid: "e" });
  const origins = [new URL(receiver.url).origin, secureOrigin];
  if (identity) await server.api("PUT", `${app}/endpoint/e/mtls`, { identity: identity.key + identity.cert, ca: own.cert, origins });
  const set = () => server.api("PUT", `${app}/endpoint/e/oauth`, { tokenUrl: `${issuer}/token`, clientId, clientSecret, scopes: ["hooks"], ...more });
  await set();
  const deliver = async () => {
    const { id } = await server.api("POST", `${app}/msg`, { eventType: "a", payload: {} });
    return until("the attempt", async () => (await server.api("GET", `${app}/attempt/msg/${id}`)).data[0]);
  };
  const revoke = async () => (await tokenOf(receiver.requests.at(-1))).destroy();
  return { statuses, set, deliver, revoke };
}

test("tokens of three seconds are renewed, and every message arrives", async () => {
  const { deliver } = await subscribe("short");
  await until("a third token", async () => {
    equal((await deliver()).status, 0);
    return grants.short >= 3;
  });
});

test("concurrent attempts share one token, and a revoked one is replaced within the attempt", async () => {
  const { statuses, deliver, revoke } = await subscribe("basic");
  await Promise.all(Array.from({ length: 20 }, deliver));
  equal([grants.basic, statuses.splice(0)], [1, Array(20).fill(200)]);
  await revoke();
  equal([(await deliver()).status, grants.basic, statuses], [0, 2, [401, 200]]);
});

test("a client authenticates in the body, or with a signed assertion", async () => {
  const jwtParams = { secretBase64: privateKey.export({ type: "pkcs8", format: "der" }).toString("base64"), signingAlgorithm: "RS256", secretId: "k1" };
  equal((await (await subscribe("post", { authMethod: "clientSecretPost" })).deliver()).status, 0);
  equal((await (await subscribe("jwt", { authMethod: "clientSecretJwt", clientSecret: null, jwtParams })).deliver()).status, 0);
});

test("assertions have their algorithm, audience and thumbprints", async () => {
  const deliver = async (clientId, jwtParams) => (await subscribe(clientId, { authMethod: "clientSecretJwt", clientSecret: null, jwtParams })).deliver();
  const secretBase64 = privateKey.export({ type: "pkcs1", format: "pem" });
  equal((await deliver("PS256", { secretBase64, signingAlgorithm: "PS256", audience: issuer })).error, null);
  equal(assertions.at(-1).aud, issuer);
  match((await deliver("PS256", { secretBase64 })).error, /invalid_client/);
  match((await deliver("PS256", { secretBase64, signingAlgorithm: "PS256", audience: "another" })).error, /invalid_client/);

  equal((await deliver("ES256", { secretBase64: shop.key, certificate: shop.cert })).error, null);
  const { fingerprint, fingerprint256 } = new X509Certificate(shop.cert);
  equal([assertions.at(-1).x5t, assertions.at(-1)["x5t#S256"]],
    [fingerprint, fingerprint256].map((hex) => Buffer.from(hex.replaceAll(":", ""), "hex").toString("base64url")));
});

test("a client authenticates with only its certificate", async () => {
  const more = { tokenUrl: `${secureOrigin}/token`, authMethod: "tlsClientAuth", clientSecret: null };
  equal((await (await subscribe("certificate", more, shop)).deliver()).error, null);
  match((await (await subscribe("certificate", more, stranger)).deliver()).error, /invalid_client/);
});

test("a wrong secret fails the attempt with the token server's reason, and nothing is sent", async () => {
  const { statuses, deliver } = await subscribe("basic", { clientSecret: "wrong" });
  const attempt = await deliver();
  equal([attempt.status, attempt.cause, statuses], [2, "oauth_failure", []]);
  match(attempt.error, /the token server http:\/\/127\.0\.0\.1:\d+ responded with 401.*invalid_client/);
});

test("a rotated refresh token outlasts a killed server, and settings that repeat the first one", async () => {
  const grant = new provider.Grant({ accountId: "user", clientId: "refresh" });
  grant.addOIDCScope("hooks offline_access");
  const refreshToken = await new provider.RefreshToken({
    accountId: "user", client: await provider.Client.find("refresh"), grantId: await grant.save(), scope: "hooks offline_access", gty: "authorization_code",
  }).save();
  const { set, deliver, revoke } = await subscribe("refresh", { grantType: "refreshToken", refreshToken });
  equal((await deliver()).error, null);
  await revoke();
  equal((await deliver()).error, null);
  ok((await provider.RefreshToken.find(refreshToken)).consumed, "the first refresh token cannot be used again");
  await server.stop();
  server = await start();
  equal([(await deliver()).error, grants.refresh], [null, 3]);
  await set();
  equal([(await deliver()).error, grants.refresh], [null, 4]);
});
