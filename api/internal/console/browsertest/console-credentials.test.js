// Stored credentials, the account's signature format, and certificates that expire.

import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { test } from "node:test";

import { button, field, follow, link, openConsole, rows, see, unfold } from "./harness/console.js";
import { checkPage, faultAt, makeCertificate, screenshot, startReceiver, startServer } from "./harness/index.js";

const server = await startServer();
const press = (page, name) => button(page, name).click();

test("a credential is created, named by a delivery and a schedule, replaced and deleted", async (t) => {
  const { key, cert } = makeCertificate("acme", 10);
  const { url } = await startReceiver();
  const page = await openConsole(t, server, server.key, "/settings");
  await follow(link(page, "Show credentials"));
  await follow(link(page, "Add credential"));
  await field(page, "Name").fill("erp");
  await field(page, "Origins").fill("https://erp.example.com/hooks");
  await press(page, "Save");
  await faultAt(page, "Send an access token", "Choose OAuth2");
  await field(page, "Send an access token").check();
  await field(page, "Token URL").fill(`${url}/token`);
  await field(page, "Client ID").fill("acme");
  await field(page, "Client authentication").selectOption("Secret in the request body");
  await field(page, "Present a client certificate").check();
  await field(page, "Certificate and private key").fill(key + cert);
  await press(page, "Save");
  await faultAt(page, "Origins", "must have no path");
  await field(page, "Origins").fill("https://erp.example.com");
  await press(page, "Save");
  await faultAt(page, "Client secret", "It is required");
  await checkPage(page, "console-credential-form");
  await field(page, "Client secret").fill("hush");
  await press(page, "Save");
  await see(rows(page, "Certificates"), "CN=acme");
  assert.doesNotMatch(await page.content(), /hush|PRIVATE KEY/);
  await screenshot(page, "console-credential");

  await follow(link(page, "Overview"));
  await see(await unfold(page.locator("[data-kind=certificate_expiring]")), "erp");
  await follow(link(page, "Open credential"));
  await follow(link(page, "Replace"));
  assert.equal(await field(page, "Client authentication").inputValue(), "clientSecretPost");
  await field(page, "Present a client certificate").uncheck();
  await field(page, "Origins").fill(url);
  await field(page, "Client secret").fill("hush");
  await press(page, "Save");
  await see(page, "In a send");
  assert.equal((await server.api("GET", "/v1/credentials/erp")).mtls, null);
  await follow(link(page, "All credentials"));
  await screenshot(page, "console-credentials");
  await follow(link(page, "Add credential"));
  await field(page, "Name").fill("erp");
  await field(page, "Origins").fill(url);
  await press(page, "Save");
  await faultAt(page, "Name", "exists already");

  await server.api("PUT", "/v1/schedules/report", { cron: "0 0 29 2 *", send: { target: url } });
  await link(page, "Schedules").click();
  await press(page, "Discard");
  await follow(link(page, "report"));
  await follow(link(page, "Edit"));
  await field(page, "Credential").fill("no such");
  await press(page, "Save");
  await faultAt(page, "Credential", "name of a stored credential");
  await field(page, "Credential").fill("erp");
  await press(page, "Save");
  await follow(link(page, "erp"));

  await server.api("POST", "/v1/queues", { name: "held", paused: true });
  const { queue_id: id } = await server.api("POST", "/v1/send", { target: url, credential: "erp", queue: "held" });
  await press(page, "Delete");
  await press(page, "Delete credential");
  await see(page, "No credentials yet");
  await server.api("PATCH", "/v1/queues/held", { paused: false });
  await follow(link(page, "Audit"));
  for (const text of ["Credential created", "Credential deleted", "mutual TLS: until"]) await see(rows(page, "Audit trail"), text);
  await page.goto(`/console/deliveries/${id}`);
  await see(page, "Credential unusable");
  await see(page, "or its credential was deleted");
  await follow(link(page, "erp"));
  await see(page, "This account has no credential erp.");
});

test("a signature format starts from a preset, takes own fields, and keeps its secret", async (t) => {
  const receiver = await startReceiver();
  const send = () => server.api("POST", "/v1/send", { target: receiver.url, body: "hello", sign: true }).then(receiver.next);
  const sign = (text, encoding) => createHmac("sha256", "hush").update(text).digest(encoding);
  const page = await openConsole(t, server, server.key, "/settings");
  await follow(link(page, "Set up a format"));
  await field(page, "Format").selectOption("Like Shopify");
  await field(page, "Sends are signed with").selectOption("A new secret");
  await field(page, "Secret").fill("hush");
  await press(page, "Save");
  await see(page, "X-Shopify-Hmac-Sha256: {signature}");
  await screenshot(page, "console-settings-format");
  const first = await send();
  assert.equal(first.headers["x-shopify-hmac-sha256"], sign(first.body, "base64"));

  await follow(link(page, "Change format"));
  await field(page, "Header").fill("X-Acme-Signature");
  await field(page, "Signed text").fill("{time}\\n{body}");
  await field(page, "Encoding").selectOption("Hex");
  await field(page, "Other headers").fill("X-Acme-Time: {timestamp}");
  await press(page, "Save");
  await faultAt(page, "Signed text", "cannot have {time}");
  await checkPage(page, "console-format-form");
  await field(page, "Signed text").fill("{timestamp}\\n{body}");
  await press(page, "Save");
  await see(page, "X-Acme-Signature: {signature}");
  const { headers, body } = await send();
  assert.equal(headers["x-acme-signature"], sign(`${headers["x-acme-time"]}\n${body}`, "hex"));
  await follow(link(page, "Change format"));
  assert.equal(await field(page, "Signed text").inputValue(), "{timestamp}\\n{body}");
  await follow(link(page, "Cancel"));
  await press(page, "Remove the signature format");
  await press(page.getByRole("dialog"), "Remove");
  await see(page, "Set up a format");
});

test("the operator finds an endpoint's expiring certificate, and sees its script before an approval", async (t) => {
  const { key, cert } = makeCertificate("shop", 3);
  const { url } = await startReceiver(undefined, { key, cert });
  const api = (method, path, body) => server.api(method, `/api/v1/app${path}`, body);
  await api("POST", "", { name: "Corner Shop", uid: "shop" });
  await api("POST", "/shop/endpoint", { url, uid: "erp" });
  await api("PUT", "/shop/endpoint/erp/mtls", { identity: key + cert });
  await api("PATCH", "/shop/endpoint/erp", { restricted: true });
  const page = await openConsole(t, server, server.adminToken);
  const condition = await unfold(page.locator("[data-kind=certificate_expiring]").filter({ hasText: "Corner Shop" }));
  await follow(link(condition, "Show certificates"));
  await see(rows(page, "Certificates"), "CN=shop");
  await follow(link(page, "Add script"));
  await press(page, "Teams");
  await press(page, "Preview");
  await see(field(page, "Request body"), "AdaptiveCard");
  await press(page, "Save script");
  await follow(link(page.getByRole("navigation", { name: "Endpoint" }), "Settings"));
  await see(page, "Transformation, Mutual TLS");
  await press(page, "Approve URL");
  await see(field(page.getByRole("dialog"), "Script"), "AdaptiveCard");
  await api("PATCH", "/shop/endpoint/erp/transformation", { variables: { PATH: "/admin" } });
  await press(page, "Approve");
  await see(page, "The script has changed meanwhile");
});
