// The data and the steps that the portal's tests share.

import { createHmac } from "node:crypto";

import { openPage, startReceiver, startServer, until, withDefaults } from "./harness/index.js";

export const order = { id: "ord_1042", total: 12900, currency: "EUR", lines: [{ sku: "TEA-1" }] };

const orderSchema = {
  type: "object",
  required: ["id", "total"],
  properties: {
    id: { type: "string", description: "The order's identifier" },
    total: { type: "integer", description: "The amount in cents, with tax" },
    currency: { type: "string", enum: ["EUR", "USD"] },
    lines: { type: "array", items: { $ref: "#/definitions/Line" } },
  },
  definitions: {
    Line: { properties: { sku: { type: "string" }, part: { $ref: "#/definitions/Line" } } },
  },
  examples: [order],
};

/** Starts a server on which a failed message waits an hour for its retry. */
export function startPortalServer(...flags) {
  return startServer("--portal-egress-allow=127.0.0.1/32", ...withDefaults(["--svix-retry-schedule=1h"], flags));
}

/** Fills the event catalog. */
export function addEventTypes(server) {
  return Promise.all([
    { name: "order.paid", description: "An order was paid", schemas: { 1: orderSchema } },
    { name: "order.shipped", description: "An order left the warehouse" },
    { name: "order.refunded", description: "A payment was returned" },
    { name: "order.updated", description: "Any change to an order", deprecated: true },
    { name: "invoice.created", description: "An invoice is ready" },
    { name: "invoice.overdue", description: "An invoice was not paid in time" },
    { name: "user.created", description: "A user signed up" },
    { name: "user.deleted", description: "A user closed their account" },
    { name: "user.scored", description: "Not released", featureFlag: "beta" },
  ].map((type) => server.api("POST", "/api/v1/event-type", type)));
}

/** Creates an application with a receiver, and returns what the operator's backend does with it. */
export async function newCustomer(server, name = "Corner Shop") {
  const { id } = await server.api("POST", "/api/v1/app", { name });
  const receiver = await startReceiver();
  const api = (method, path, body) => server.api(method, `/api/v1/app/${id}${path}`, body);
  const addEndpoint = (fields) =>
    api("POST", "/endpoint", { url: `${receiver.url}/hooks`, ...fields });

  /** Creates a message, and waits until it has this many attempts. */
  async function send(fields, attempts = 1) {
    const message = await api("POST", "/msg", { eventType: "order.paid", payload: order, ...fields });
    await until("the message's attempts", async () =>
      (await api("GET", `/attempt/msg/${message.id}`)).data.length >= attempts);
    return message;
  }

  /** Returns a portal link, to a route that may have a query. */
  async function link(route = "", access = {}) {
    const { url } = await server.api("POST", `/api/v1/auth/app-portal-access/${id}`, access);
    return url.replace("#", `${route}#`);
  }

  async function open(t, route, access) {
    const page = await openPage(t, server);
    await page.goto(await link(route, access));
    await loaded(page);
    return page;
  }

  return { id, receiver, api, addEndpoint, send, link, open };
}

/** Reports whether a request has a valid signature of the secret. */
export function isSignedBy({ headers, body }, secret) {
  const signature = createHmac("sha256", Buffer.from(secret.replace("whsec_", ""), "base64"))
    .update(`${headers["webhook-id"]}.${headers["webhook-timestamp"]}.${body}`).digest("base64");
  return headers["webhook-signature"].split(" ").includes(`v1,${signature}`);
}

export const loaded = (page) => page.locator("main:not([aria-busy]) h1").waitFor();
export const see = (scope, text) => scope.getByText(text).filter({ visible: true }).first().waitFor();
export const field = (scope, label) => scope.getByLabel(label, { exact: true });
export const button = (scope, name) => scope.getByRole("button", { name, exact: true });
export const press = (scope, name) => button(scope, name).click();
export const rows = (page, name) => page.getByRole("table", { name }).locator("tbody tr");

/** Clicks the first link with a name, and waits for its view. */
export async function follow(page, name) {
  await page.getByRole("link", { name, exact: true }).first().click();
  await loaded(page);
}
